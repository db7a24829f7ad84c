package io.aitta.tools.cli.command;

import io.aitta.tools.cli.text.Durations;
import io.aitta.tools.cli.text.ProgressDisplay;
import io.aitta.tools.cli.text.TimeLeft;
import java.time.Duration;
import java.util.Locale;
import java.util.function.Supplier;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;
import picocli.CommandLine.Spec.Target;

/**
 * Shows the progress of a long-running command, such as a backup, and the time that is left. A terminal always shows
 * the progress. Otherwise a line is printed every minute, or every second with --progress. Must not be used
 * concurrently.
 */
public final class ProgressMixin {
    private static final int BAR_WIDTH = 24;
    private static final double MIB = 1 << 20;
    private static final long LOG_INTERVAL_NANOS = Duration.ofMinutes(1).toNanos();

    @Spec(Target.MIXEE)
    private CommandSpec spec;

    @Option(names = "--progress", description = "Show the progress on stderr every second, even if it is no terminal.")
    private boolean requested;

    private final TimeLeft timeLeft = new TimeLeft();
    private long startNanos;
    private long loggedNanos;

    /** Starts the clock for {@link #elapsed} and for the rates. */
    public void start() {
        startNanos = System.nanoTime();
        loggedNanos = startNanos;
    }

    /** Shows the progress as if --progress were given. */
    public void enable() {
        requested = true;
    }

    public Duration elapsed() {
        return Duration.ofNanos(System.nanoTime() - startNanos);
    }

    public boolean isEnabled() {
        return requested || command().io().terminal();
    }

    /**
     * Shows the rows and bytes that were transferred so far, and their rates. Can be called for every row.
     *
     * @param done the part of {@code total} that is done, in any unit
     * @param total 0 if unknown, which shows no bar
     */
    public void update(long rows, long bytes, long done, long total) {
        update(done, total, () -> totals(rows, bytes));
    }

    /** Like {@link #update(long, long, long, long)}, with any line of text after the bar. */
    public void update(long done, long total, Supplier<String> text) {
        long now = System.nanoTime();
        timeLeft.record(done, now);
        if (isEnabled()) {
            command().progress().showThrottled(() -> line(done, total, text.get()));
        } else if (now - loggedNanos >= LOG_INTERVAL_NANOS) {
            loggedNanos = now;
            command().progress().show(line(done, total, text.get()));
        }
    }

    private String line(long done, long total, String text) {
        String left = timeLeft.until(total)
                .map(time -> Durations.format(time) + " left  ")
                .orElse("");
        return bar(done, total) + left + text + "\n";
    }

    /** Shows the final totals. */
    public void finish(long rows, long bytes) {
        if (isEnabled()) {
            command().progress().show(totals(rows, bytes) + "\n");
        }
    }

    private static String bar(long done, long total) {
        return total == 0 ? "" : ProgressDisplay.bar(done * 100 / total, BAR_WIDTH) + " ";
    }

    private String totals(long rows, long bytes) {
        double seconds = Math.max(1e-3, elapsed().toNanos() / 1e9);
        return String.format(
                Locale.ROOT,
                "%,d rows  %,.1f MiB  %,.0f rows/s  %,.1f MiB/s",
                rows,
                bytes / MIB,
                rows / seconds,
                bytes / MIB / seconds);
    }

    private CliCommand command() {
        return (CliCommand) spec.userObject();
    }
}
