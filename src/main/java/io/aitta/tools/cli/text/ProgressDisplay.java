package io.aitta.tools.cli.text;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.common.OutsideText;
import java.io.PrintStream;
import java.time.Duration;
import java.util.function.Supplier;

/**
 * Shows a status that changes. On a terminal, each status replaces the previous one. Elsewhere a status is printed only
 * if it has changed, so that a log has the history. Thread-safe.
 */
public final class ProgressDisplay {
    private static final String ERASE_BELOW = "\u001b[J";
    /** Disables line wrapping, so that each line takes one terminal row. */
    private static final String NO_WRAP = "\u001b[?7l";

    private static final String WRAP = "\u001b[?7h";

    private static final Duration TERMINAL_INTERVAL = Duration.ofMillis(200);
    private static final Duration LOG_INTERVAL = Duration.ofSeconds(1);

    private final PrintStream out;
    private final boolean terminal;

    @GuardedBy("this")
    private String status = "";
    /** The number of rows above the cursor that the next status replaces. */
    @GuardedBy("this")
    private long rows;

    @GuardedBy("this")
    private long updatedNanos = System.nanoTime();

    public ProgressDisplay(PrintStream out, boolean terminal) {
        this.out = out;
        this.terminal = terminal;
    }

    /** Returns a progress bar of this width, followed by the percentage. */
    public static String bar(long percent, int width) {
        int shown = (int) Math.min(100, percent);
        int filled = shown * width / 100;
        return "[" + "=".repeat(filled) + " ".repeat(width - filled) + "] " + shown + " %";
    }

    public boolean isTerminal() {
        return terminal;
    }

    /** @param status lines that each end with a newline */
    public void show(String status) {
        show("", status);
    }

    /** @param events lines that are printed before the status and are never replaced */
    public synchronized void show(String events, String status) {
        boolean changed = !status.equals(this.status);
        if (!terminal) {
            out.print(OutsideText.lines(changed ? events + status : events));
        } else if (changed || !events.isEmpty()) {
            String up = rows > 0 ? "\u001b[" + rows + "A" : "";
            out.print(up + "\r" + ERASE_BELOW + NO_WRAP + OutsideText.lines(events + status) + WRAP);
            rows = status.lines().count();
        }
        this.status = status;
        out.flush();
    }

    /** Shows a status at most five times per second on a terminal, and once per second elsewhere. */
    public synchronized void showThrottled(Supplier<String> status) {
        long now = System.nanoTime();
        if (now - updatedNanos >= (terminal ? TERMINAL_INTERVAL : LOG_INTERVAL).toNanos()) {
            updatedNanos = now;
            show(status.get());
        }
    }

    /** Prints a message in one line below the status. The next status starts below the message, and so does not erase it. */
    public synchronized void println(String message) {
        out.println(OutsideText.line(message));
        rows = 0;
    }
}
