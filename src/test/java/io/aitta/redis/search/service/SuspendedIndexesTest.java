package io.aitta.redis.search.service;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.node.AittaNode;
import io.aitta.redis.port.RespClient;
import io.aitta.redis.search.indexer.CrashLoopGuard;
import io.aitta.redis.search.indexer.CrashLoopGuard.Exits;
import java.io.File;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** A real node finds the file that a series of exits has left. */
@Tag("slow")
@Timeout(240)
class SuspendedIndexesTest {

    @TempDir
    Path data;

    private AittaNode start() {
        return AittaNode.builder().dataDir(data).start().awaitReady(Duration.ofSeconds(60));
    }

    private ExitsFile exitsFile() {
        return new ExitsFile(
                data.resolve("search").toFile().listFiles(File::isDirectory)[0].toPath());
    }

    private static void awaitReply(RespClient redis, String command, String part) {
        Await.until(
                command + " replies " + part,
                () -> String.valueOf(redis.call(command.split(" "))).contains(part));
    }

    @Test
    void aNodeServesItsKeysWithoutSuspendedIndexesAndDroppingOneResumesTheOthers() {
        long revision;
        try (var node = start();
                var redis = new RespClient(node.redisAddress())) {
            awaitReply(redis, "SET ready 1", "OK");
            for (String name : List.of("good", "bad")) {
                assertThat(redis.call("FT.CREATE", name, "SCHEMA", "t", "TAG")).isEqualTo("OK");
            }
            awaitReply(redis, "FT.SEARCH bad *", "[0]");
            revision = exitsFile().read().indexesRevision();
        }
        assertThat(exitsFile().read()).as("after a graceful stop").isEqualTo(Exits.NONE);

        exitsFile().write(new Exits(CrashLoopGuard.MAX_EXITS, revision));
        var notInStore = data.resolve("search/unflushed@9#0");
        new ExitsFile(notInStore).write(new Exits(1, 1));
        try (var node = start();
                var redis = new RespClient(node.redisAddress())) {
            awaitReply(redis, "FT.SEARCH good *", "are suspended");
            assertThat(redis.call("HSET", "k", "t", "x")).isEqualTo(1L);
            assertThat(redis.call("FT.DROPINDEX", "bad")).isEqualTo("OK");
            awaitReply(redis, "FT.SEARCH good @t:{x} NOCONTENT", "[1, k]");
            Await.until("unused indexes are deleted", () -> !notInStore.toFile().exists());
        }
        assertThat(new ExitsFile(notInStore).read()).isEqualTo(new Exits(1, 1));
    }
}
