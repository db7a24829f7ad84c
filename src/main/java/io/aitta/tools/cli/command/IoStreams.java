package io.aitta.tools.cli.command;

import io.aitta.platform.config.OwnerOnly;
import java.io.BufferedOutputStream;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.Map;

/**
 * The streams and the environment of a command.
 *
 * @param in standard input, as bytes
 * @param out results, and nothing else; as bytes, text in UTF-8
 * @param err errors and progress
 * @param environment the environment variables
 * @param terminal whether both input and output are a terminal
 */
public record IoStreams(
        InputStream in, PrintStream out, PrintStream err, Map<String, String> environment, boolean terminal) {
    private static final PrintStream STANDARD_OUTPUT = resultsTo(new FileOutputStream(FileDescriptor.out));

    /** Call this before printing a token or a table: a shell creates the file of {@code > FILE} readable by all. */
    public void keepOutputPrivate() {
        if (out == STANDARD_OUTPUT) {
            keepPrivate(Path.of("/dev/stdout"));
        }
    }

    /** Under sudo, the file belongs to another user. The log goes to standard output, so a warning there would corrupt the result. */
    void keepPrivate(Path output) {
        try {
            OwnerOnly.restrict(output);
        } catch (IOException notOwned) {
            err.println(
                    "aitta: other users may be able to read the output's file; as its owner, run 'chmod go=' on it");
        }
    }

    /** Returns whether output may have colours: at a terminal, unless NO_COLOR is set (no-color.org). */
    public boolean colours() {
        return terminal && environment.getOrDefault("NO_COLOR", "").isEmpty();
    }

    @SuppressWarnings("SystemConsoleNull") // null again since JDK 25, unless jdk.console names another provider
    public static IoStreams ofProcess() {
        var err = new PrintStream(new FileOutputStream(FileDescriptor.err), true, StandardCharsets.UTF_8);
        var console = System.console();
        return new IoStreams(System.in, STANDARD_OUTPUT, err, System.getenv(), console != null && console.isTerminal());
    }

    /**
     * Returns a buffered stream for results, with text in UTF-8. System.out would use the locale's encoding, and write
     * bytes one by one.
     *
     * @return a stream that throws {@link ResultStream.Failure} once {@code stream} cannot be written
     */
    public static PrintStream resultsTo(OutputStream stream) {
        return new PrintStream(new BufferedOutputStream(new ResultStream(stream)), false, StandardCharsets.UTF_8);
    }
}
