package io.aitta.tools.cli;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import io.aitta.tools.cli.command.CliSettings;
import io.aitta.tools.cli.command.IoStreams;
import io.aitta.tools.cli.command.ShellWords;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;

/** Runs command lines in this process and keeps what they print. */
public final class Shell {
    /** Result of one command line. */
    public record Result(int status, byte[] outBytes, String err) {
        public String out() {
            return new String(outBytes, StandardCharsets.UTF_8);
        }

        /** Parses the output of a command that was run with {@code -o json}. */
        public JsonNode json() {
            try {
                return new ObjectMapper().readTree(outBytes);
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }

        public void prints(String out) {
            prints(0, out);
        }

        public void prints(int status, String out) {
            assertThat(out()).as(err).isEqualTo(out);
            assertThat(status()).as(err).isEqualTo(status);
        }

        /** @param template the expected output, with one # in the place of a number between min and max */
        public void printsWithNumber(String template, long min, long max) {
            String[] around = template.split("#");
            assertThat(out()).as(err).startsWith(around[0]).endsWith(around[1]);
            assertThat(Long.parseLong(out().substring(around[0].length(), out().length() - around[1].length())))
                    .isBetween(min, max);
            assertThat(status()).as(err).isZero();
        }

        /** @param errors the expected end of standard error */
        public void fails(int status, String errors) {
            assertThat(err).endsWith(errors);
            assertThat(status()).isEqualTo(status);
        }
    }

    private byte[] input = new byte[0];
    private boolean terminal;
    private final Map<String, String> environment = new HashMap<>();

    /** @param endpoints the value of AITTA_ENDPOINTS */
    public Shell(String endpoints) {
        environment.put("AITTA_ENDPOINTS", endpoints);
    }

    /** Returns a shell with further environment variables. */
    public Shell withEnvironment(Map<String, String> variables) {
        var shell = withInput(input);
        shell.environment.putAll(variables);
        return shell;
    }

    public Shell withInput(String text) {
        return withInput(text.getBytes(StandardCharsets.UTF_8));
    }

    public Shell withInput(byte[] bytes) {
        var shell = new Shell(environment.get("AITTA_ENDPOINTS"));
        shell.environment.putAll(environment);
        shell.input = bytes;
        return shell;
    }

    /** Returns a shell with a terminal, where a user types these lines. */
    public Shell atTerminal(String... lines) {
        var shell = withInput(String.join("\n", lines) + "\n");
        shell.terminal = true;
        return shell;
    }

    public Result run(String... words) {
        return inside((cli, io) -> cli.run(words));
    }

    /** Runs the lines of the input in the interactive prompt, without a terminal. */
    public Result prompt() {
        return inside((cli, io) -> {
            try (var inner = Cli.forPrompt(io, CliSettings.defaults(io.environment()))) {
                return new ReplLoop(inner, io).run();
            }
        });
    }

    /** Splits a line into words as the prompt does, and runs it. */
    public Result runLine(String line) {
        return run(ShellWords.split(line).toArray(String[]::new));
    }

    private interface Body {
        int run(Cli cli, IoStreams io);
    }

    private Result inside(Body body) {
        var out = new ByteArrayOutputStream();
        var err = new ByteArrayOutputStream();
        var io = new IoStreams(
                new ByteArrayInputStream(input),
                new PrintStream(out, false, StandardCharsets.UTF_8),
                new PrintStream(err, true, StandardCharsets.UTF_8),
                environment,
                terminal);
        int status;
        try (var cli = new Cli(io)) {
            status = body.run(cli, io);
        }
        return new Result(status, out.toByteArray(), err.toString(StandardCharsets.UTF_8));
    }
}
