package io.aitta.node;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.Await;
import io.aitta.cli.Shell;
import io.aitta.config.Directories;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Another program deletes or replaces files of a running node. */
@Tag("slow")
@Timeout(300)
class LostFilesTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    @TempDir
    Path dir;

    private int written;

    private interface Damage {
        void run() throws IOException;
    }

    @Test
    void aSingleNodeRestoresItsFilesAndKeepsEveryAcknowledgedWrite() throws IOException {
        Path data = dir.resolve("data");
        var builder = AittaNode.builder().dataDir(data).set("aitta.store.checkpoint-interval", "10m");
        // From the second start on, no file is created, so all files are pinned when the start returns.
        builder.start().awaitReady(TIMEOUT).close();
        try (var node = builder.start().awaitReady(TIMEOUT)) {
            String identity = Files.readString(data.resolve("node.json"));
            survive(node, () -> Directories.delete(Files.move(data.resolve("journal"), dir.resolve("trash"))));
            assertThat(data.resolve("journal/segments")).isDirectoryNotContaining("glob:**.log");

            var shell = new Shell(node.endpoint());
            assertThat(shell.run("check").out()).contains("lost files at", "delete " + data.resolve("lost-files"));
            assertThat(shell.runLine("wait-healthy --timeout 60s").status()).isZero();
            Files.delete(data.resolve("lost-files"));
            Await.until("the notice is cleared", TIMEOUT, () -> !shell.run("check")
                    .out()
                    .contains("lost files"));

            survive(node, () -> Directories.delete(Files.move(data, dir.resolve("trash"))));
            assertThat(data.resolve("node.json")).hasContent(identity);
            assertThatThrownBy(builder::start).hasMessageContaining("is in use");

            write(node);
            Directories.delete(Files.move(data, dir.resolve("trash")));
        }
        // The node was stopped directly after the last loss.
        try (var node = builder.start().awaitReady(TIMEOUT)) {
            assertHasAllWrites(node);
        }
    }

    @Test
    void aStopThatCannotRestoreTheFilesFails() throws IOException {
        Path data = dir.resolve("data");
        var builder = AittaNode.builder().dataDir(data);
        // The first run renames its segments.
        builder.start().awaitReady(TIMEOUT).close();
        var node = builder.start().awaitReady(TIMEOUT);
        try {
            // The restore needs this name for its temporary file.
            Files.createDirectories(data.resolve("journal/segments/restoring/obstacle"));
            try (var segments = Files.newDirectoryStream(data.resolve("journal/segments"), "*.seg")) {
                Files.delete(segments.iterator().next());
            }
        } finally {
            assertThatThrownBy(node::close).hasStackTraceContaining("has stopped without restoring");
        }
    }

    private void survive(AittaNode node, Damage damage) throws IOException {
        write(node);
        var before = node.current();
        damage.run();
        Await.until("the node restarts", TIMEOUT, () -> node.current() != before);
        assertThat(before.readinessProblem().orElseThrow()).contains("another program has deleted or replaced");
        assertHasAllWrites(node.awaitReady(TIMEOUT));
    }

    private void write(AittaNode node) {
        assertThat(new Shell(node.endpoint()).runLine("redis incr writes").status())
                .isZero();
        written++;
    }

    private void assertHasAllWrites(AittaNode node) {
        assertThat(new Shell(node.endpoint()).runLine("get writes").out().strip())
                .isEqualTo(Integer.toString(written));
    }
}
