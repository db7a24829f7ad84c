package io.aitta.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.cli.command.IoStreams;
import io.aitta.cli.command.ShellWords;
import io.aitta.client.FakeCluster;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/**
 * Checks commands whose standard output cannot be written, for example because the disk is full. The command must fail,
 * so that a script does not use an incomplete file.
 */
@Timeout(60)
class BrokenOutputTest {
    private final FakeCluster cluster = new FakeCluster(1);

    @BeforeEach
    void fill() {
        var shell = new Shell(cluster.endpoints());
        shell.run("set", "small", "1");
        shell.run("set", "large", "x".repeat(100_000));
    }

    @AfterEach
    void stop() {
        cluster.close();
    }

    @Test
    void aFullDiskIsToldOnceAndNoSuccess() {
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
    void aReaderThatHasSeenEnoughEndsTheCommandInSilence() {
        for (String line : new String[] {"scan", "export - --format jsonl"}) {
            var result = run(new Broken("Broken pipe"), line);
            assertThat(result.err()).as(line).isEmpty();
            assertThat(result.status()).as(line).isEqualTo(141);
        }
    }

    @Test
    void aWatchEndsWithItsReader() {
        var shell = new Shell(cluster.endpoints());
        var broken = new Broken("Broken pipe");
        var writer = new Thread(() -> {
            while (!broken.wasTried) {
                shell.run("set", "news", "1");
            }
        });
        writer.start();
        var result = run(broken, "watch");
        assertThat(result.status()).as(result.err()).isEqualTo(141);
    }

    private Shell.Result run(OutputStream out, String line) {
        var err = new ByteArrayOutputStream();
        var io = new IoStreams(
                new ByteArrayInputStream(new byte[0]),
                IoStreams.answersTo(out),
                new PrintStream(err, true, StandardCharsets.UTF_8),
                Map.of("AITTA_ENDPOINTS", cluster.endpoints()),
                false);
        int status;
        try (var cli = new Cli(io)) {
            status = cli.run(ShellWords.of(line).toArray(String[]::new));
        }
        return new Shell.Result(status, new byte[0], err.toString(StandardCharsets.UTF_8));
    }

    private static final class Broken extends OutputStream {
        private final String why;
        volatile boolean wasTried;

        Broken(String why) {
            this.why = why;
        }

        @Override
        public void write(int b) throws IOException {
            wasTried = true;
            throw new IOException(why);
        }
    }
}
