package io.aitta.tools.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.SingleNodeFixture;
import io.aitta.api.Eventually;
import io.aitta.tools.cli.command.IoStreams;
import io.aitta.tools.cli.command.ShellWords;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/**
 * Checks commands whose standard output cannot be written, for example because the disk is full. The command must fail,
 * so that a script does not use an incomplete file.
 */
@Timeout(60)
@Tag("slow")
class BrokenOutputTest extends SingleNodeFixture {
    @BeforeEach
    void fill() {
        aitta.client()
                .table("default")
                .multiSet(Map.of("small", "1", "large", "x".repeat(100_000)))
                .await();
    }

    @Test
    void aFullDiskIsReportedOnceAndFailsTheCommand() {
        for (String line : new String[] {
            "get small",
            "get large",
            "get nosuch -o json",
            "incr count",
            "scan",
            "export - --format jsonl",
            "help set",
            "set --help"
        }) {
            var result = run(new Broken("No space left on device"), line);
            assertThat(result.err())
                    .as(line)
                    .endsWith("aitta: the output could not be written, or not all of it: No space left on device\n");
            assertThat(result.err().split("No space left", -1)).as(line).hasSize(2);
            assertThat(result.status()).as(line).isEqualTo(4);
        }
    }

    @Test
    void aBrokenPipeStopsTheCommandSilently() {
        for (String line : new String[] {"scan", "export - --format jsonl"}) {
            var result = run(new Broken("Broken pipe"), line);
            assertThat(result.err()).as(line).isEmpty();
            assertThat(result.status()).as(line).isEqualTo(141);
        }
    }

    @Test
    void aWatchPrintsSteadyChangesAtOnceAndExitsWithItsReader() {
        var broken = new Broken("Broken pipe");
        var table = aitta.client().table("default");
        var watch = CompletableFuture.supplyAsync(() -> run(broken, "watch"));
        // Writes every few milliseconds, so the watch is never idle for long.
        Eventually.holds(() -> {
            table.set("news", "1").await();
            assertThat(watch).isDone();
        });
        assertThat(watch.join().status()).as(watch.join().err()).isEqualTo(141);
        assertThat(broken.firstWriteBytes)
                .as("far less than the buffer of 8 KiB")
                .isBetween(1, 4_000);
    }

    private Shell.Result run(OutputStream out, String line) {
        var err = new ByteArrayOutputStream();
        var io = new IoStreams(
                new ByteArrayInputStream(new byte[0]),
                IoStreams.resultsTo(out),
                new PrintStream(err, true, StandardCharsets.UTF_8),
                Map.of("AITTA_ENDPOINTS", endpoints()),
                false);
        int status;
        try (var cli = new Cli(io)) {
            status = cli.run(ShellWords.split(line).toArray(String[]::new));
        }
        return new Shell.Result(status, new byte[0], err.toString(StandardCharsets.UTF_8));
    }

    private static final class Broken extends OutputStream {
        private final String why;
        volatile int firstWriteBytes;

        Broken(String why) {
            this.why = why;
        }

        @Override
        public void write(int b) throws IOException {
            write(new byte[] {(byte) b}, 0, 1);
        }

        @Override
        public void write(byte[] bytes, int offset, int length) throws IOException {
            if (firstWriteBytes == 0) {
                firstWriteBytes = length;
            }
            throw new IOException(why);
        }
    }
}
