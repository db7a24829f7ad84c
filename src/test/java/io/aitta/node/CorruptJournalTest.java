package io.aitta.node;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.Await;
import io.aitta.client.AittaClient;
import io.aitta.storage.journal.OfflineJournal;
import io.aitta.tools.cli.Shell;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** A single node with a corrupt journal continues, or gives advice that works. */
@Tag("slow")
@Timeout(180)
class CorruptJournalTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    @TempDir
    Path dir;

    @Test
    void theNodeKeepsAllDataAndABackupThatNeedsTheLostHistoryBecomesFull() throws IOException {
        Path data = dir.resolve("data");
        String backups = dir.resolve("backups").toString();
        Path segment = data.resolve("journal/segments/0000000000000001.seg");
        var builder = AittaNode.builder().dataDir(data).set("aitta.store.checkpoint-interval", "100ms");
        try (var node = builder.start().awaitReady(TIMEOUT);
                var client = AittaClient.builder().endpoints(node.endpoint()).build()) {
            var table = client.table("default");
            table.set("before", "1").await();
            assertThat(new Shell(node.endpoint())
                            .run("backup", "create", backups)
                            .status())
                    .isZero();
            table.set("old", "rotten ".repeat(5)).await();
            table.set("after", "2").await();
            Await.until(
                    "a checkpoint has all writes",
                    TIMEOUT,
                    () -> OfflineJournal.isCheckpointed(data.resolve("journal")));
        }
        byte[] bytes = Files.readAllBytes(segment);
        bytes[new String(bytes, ISO_8859_1).indexOf("rotten")] ^= 1;
        Files.write(segment, bytes);

        try (var node = builder.start().awaitReady(TIMEOUT);
                var client = AittaClient.builder().endpoints(node.endpoint()).build()) {
            var shell = new Shell(node.endpoint());
            client.table("default").set("new", "3").await();
            var backup = shell.run("backup", "create", backups);
            assertThat(backup.status()).as(backup.err()).isZero();
            assertThat(shell.run("restore", backups, "--table", "default", "--as", "copy")
                            .out())
                    .contains("restored 4 keys");
            assertThat(client.table("copy").get("old").await().orElseThrow().utf8())
                    .isEqualTo("rotten ".repeat(5));
        }
        var inspection = new Shell("127.0.0.1:1").run("inspect", "binlog", data.toString());
        assertThat(inspection.status()).as(inspection.out()).isZero();
    }

    @Test
    void aNodeThatCannotStartIsSalvagedAsItAdvises() throws IOException {
        Path data = dir.resolve("data");
        String backups = dir.resolve("backups").toString();
        var builder = AittaNode.builder().dataDir(data);
        var offline = new Shell("127.0.0.1:1");
        String before;
        try (var node = builder.start().awaitReady(TIMEOUT)) {
            var shell = new Shell(node.endpoint());
            assertThat(shell.runLine("table create shop --partitions 2").status())
                    .isZero();
            for (String command : List.of("set a 1", "set b 2", "hset user name ann", "rpush queue x y")) {
                assertThat(shell.runLine("-t shop redis " + command).status()).isZero();
            }
            before = shell.runLine("-t shop export - --format jsonl").out();
            assertThat(offline.run("backup", "salvage", data.toString(), backups)
                            .err())
                    .contains("in use by a running node");
        }
        Files.write(data.resolve("journal/segments/0000000000000001.seg"), new byte[4096]);
        assertThatThrownBy(builder::start).hasMessageContainingAll("is corrupt", "'aitta backup salvage'");

        var salvage = offline.run("backup", "salvage", data.toString(), backups);
        assertThat(salvage.out()).as(salvage.err()).startsWith("salvaged 2 tables");
        assertThat(salvage.status()).isZero();
        assertThat(offline.run("backup", "salvage", data.toString(), backups).err())
                .contains("has backups");
        try (var node = AittaNode.builder().start().awaitReady(TIMEOUT)) {
            var shell = new Shell(node.endpoint());
            assertThat(shell.run("restore", backups).status()).isZero();
            assertThat(shell.runLine("-t shop export - --format jsonl").out())
                    .hasLineCount(4)
                    .isEqualTo(before);
        }
    }
}
