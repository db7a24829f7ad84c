package io.aitta.node;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.Await;
import io.aitta.storage.journal.PostgresServer;
import io.aitta.tools.cli.Shell;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** The PostgreSQL with a node's binlogs returns without its last commits, as after a failover to an asynchronous standby. */
@Tag("slow")
@Timeout(400)
class DatabaseFailoverTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(90);

    @TempDir
    Path dir;

    @Test
    void aNodeIsRebuiltFromItsPeers() throws Exception {
        try (var postgres = PostgresServer.create();
                var first = builder("n1").start().awaitReady(TIMEOUT);
                var second = builder("n2").seeds(first.clusterAddress()).start().awaitReady(TIMEOUT);
                var third = builder("n3", postgres)
                        .seeds(first.clusterAddress(), second.clusterAddress())
                        .start()
                        .awaitReady(TIMEOUT)) {
            await(
                    "each partition has three voters",
                    third,
                    () -> third.current().link().view().current().partitions().stream()
                            .allMatch(partition -> partition.voters().size() == 3));
            postgres.copyToStandby();
            succeeds(first, "set key acknowledged");
            awaitLocalValue(third, "acknowledged");

            postgres.failOver();
            succeeds(first, "set other write");

            await("the node discards its replicas", third, () -> Files.exists(Rebuild.lastFileIn(third.dataDir())));
            awaitLocalValue(third.awaitReady(TIMEOUT), "acknowledged");
        }
    }

    @Test
    void aSingleNodeStartsOnlyWhenTheOperatorAcceptsTheLoss() throws Exception {
        try (var postgres = PostgresServer.create()) {
            try (var node = builder("n1", postgres).start().awaitReady(TIMEOUT)) {
                postgres.copyToStandby();
                succeeds(node, "set key stored");
            }
            postgres.failOver();

            Path file = dir.resolve("n1/journal/postgres-commits");
            assertThatThrownBy(() -> builder("n1", postgres).start().close())
                    .hasMessageContainingAll("has lost commits", "delete " + file, "--force-new-cluster");

            Files.delete(file);
            var forced = builder("n1", postgres).set("aitta.node.force-new-cluster", "on");
            try (var node = forced.start().awaitReady(TIMEOUT)) {
                assertThat(succeeds(node, "get key")).isEqualToIgnoringNewLines("stored");
                succeeds(node, "set key next");
            }
        }
    }

    private AittaNode.Builder builder(String id) {
        return AittaNode.builder().dataDir(dir.resolve(id)).set("aitta.node.id", id);
    }

    private AittaNode.Builder builder(String id, PostgresServer postgres) {
        return builder(id).set("aitta.journal.backend", "postgres").set("aitta.journal.postgres.url", postgres.url());
    }

    private static void awaitLocalValue(AittaNode node, String value) {
        await(
                "the node's own replica has the value",
                node,
                () -> new Shell(node.endpoint())
                        .runLine("get key --consistency eventual")
                        .out()
                        .contains(value));
    }

    private static void await(String what, AittaNode node, BooleanSupplier condition) {
        Await.pollingSlowly(() -> what + "; " + node.readinessProblem().orElse("it is ready"), TIMEOUT, condition);
    }

    private static String succeeds(AittaNode node, String line) {
        var result = new Shell(node.endpoint()).runLine("--timeout 60s " + line);
        assertThat(result.status()).as(result.out() + result.err()).isZero();
        return result.out();
    }
}
