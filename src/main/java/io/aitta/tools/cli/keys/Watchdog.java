package io.aitta.tools.cli.keys;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.common.io.Resources;
import java.io.IOException;
import java.io.OutputStream;
import java.lang.ProcessBuilder.Redirect;
import java.math.BigDecimal;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.stream.Collectors;

/**
 * A process that kills a command and its descendants if this JVM exits or freezes, which no thread of the JVM could do.
 * It is a shell script in a session of its own, so a signal to this process group, or to all Java processes, does not reach it.
 * Not thread-safe.
 */
final class Watchdog implements AutoCloseable {
    private final String marker = "AITTA_LOCK_" + UUID.randomUUID().toString().replace("-", "");
    private final Process process;

    Watchdog() throws IOException {
        // Not every system has setsid. The script is not an argument, because ps would show all of it.
        var shell = new ProcessBuilder(
                        "/bin/sh",
                        "-c",
                        "exec $(command -v setsid) /bin/sh -c 'eval \"$WATCHDOG\"' lock-watchdog " + marker)
                .redirectOutput(Redirect.DISCARD)
                .redirectError(Redirect.DISCARD);
        shell.environment()
                .put("WATCHDOG", Resources.toString(Resources.getResource(Watchdog.class, "watchdog.sh"), UTF_8));
        process = shell.start();
    }

    /** Adds a variable to a command's environment, by which its descendants are found after their parents have exited. */
    void mark(Map<String, String> environment) {
        environment.put(marker, "1");
    }

    /**
     * Replaces the earlier time limit and processes.
     *
     * @throws IOException if the watchdog has been killed, or has exited at its time limit
     */
    void killAfter(Duration limit, List<ProcessHandle> processes) throws IOException {
        send(BigDecimal.valueOf(limit.toMillis(), 3).toPlainString()
                + processes.stream()
                        .filter(ProcessHandle::isAlive)
                        .map(alive -> " " + alive.pid())
                        .collect(Collectors.joining()));
    }

    /** Lets the watchdog exit without killing anything. */
    void dismiss() throws IOException {
        send("done");
    }

    private void send(String line) throws IOException {
        OutputStream input = process.getOutputStream();
        input.write((line + "\n").getBytes(UTF_8));
        input.flush();
    }

    /** Returns when the watchdog has killed what is left of the command, unless it was dismissed. */
    @Override
    public void close() throws IOException {
        process.getOutputStream().close();
        process.onExit().join();
    }
}
