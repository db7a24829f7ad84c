package io.aitta.tools.cli.cluster;

import io.aitta.proto.v1.Migration;
import io.aitta.tools.cli.text.Durations;
import io.aitta.tools.cli.text.ProgressDisplay;
import io.aitta.tools.cli.text.TimeLeft;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.LongSupplier;
import java.util.stream.Collectors;

/**
 * Displays the progress of migrations. A terminal gets a table of the running migrations, and a log gets a line for
 * each step of a migration. Both get a line when a migration finishes, and an estimate of the time
 * that is left, which assumes that all replicas are equally large. Not thread-safe.
 */
final class MovesProgress {
    private static final int MAX_ROWS = 16;

    /** The work of one migration, in the units of {@link #timeLeft}. */
    private static final long WORK_OF_MOVE = 1_000_000;

    private final ProgressDisplay display;
    private final LongSupplier nanos;
    private final TimeLeft timeLeft = new TimeLeft();
    /**
     * The last logged step of each migration, by migration id. A step consists of the phase, the progress in tenths,
     * and the message.
     */
    private final Map<Long, String> steps = new HashMap<>();

    /** The ids of the migrations that are known to have finished. */
    private final Set<Long> ended = new HashSet<>();

    /** The finished migrations of the first response are not reported, because they are old. */
    private boolean isFirstResponse = true;

    MovesProgress(ProgressDisplay display) {
        this(display, System::nanoTime);
    }

    MovesProgress(ProgressDisplay display, LongSupplier nanos) {
        this.nanos = nanos;
        this.display = display;
    }

    /**
     * Shows the current state.
     *
     * @param summary one line, without a newline
     * @param migrations the running migrations and the recently finished ones
     * @param planned the number of migrations that have yet to begin
     */
    void update(String summary, List<Migration> migrations, long planned) {
        String results = lines(newlyEnded(migrations));
        List<Migration> running = MovesReport.inProgress(migrations);
        // The progress counts up to 0, because the work that was done before this command began is unknown.
        timeLeft.record(
                -planned * WORK_OF_MOVE
                        - running.stream().mapToLong(MovesProgress::workLeft).sum(),
                nanos.getAsLong());
        String left = timeLeft.until(0)
                .map(time -> "about " + Durations.format(time) + " left\n")
                .orElse("");
        if (display.isTerminal()) {
            display.show(results, summary + "\n" + table(running) + left);
        } else {
            String advanced = lines(running.stream().filter(this::hasAdvanced).toList());
            display.show(results + advanced + (advanced.isEmpty() ? "" : left), summary + "\n");
        }
    }

    /** Counts only the snapshot, which takes nearly all the time of a large replica. */
    private static long workLeft(Migration migration) {
        double received =
                Math.min(1, (double) migration.getReceivedBytes() / Math.max(1, migration.getSnapshotBytes()));
        return switch (migration.getPhase()) {
            case MIGRATION_PHASE_WAITING -> WORK_OF_MOVE;
            case MIGRATION_PHASE_SNAPSHOT -> Math.round(WORK_OF_MOVE * (1 - received));
            default -> 0;
        };
    }

    private List<Migration> newlyEnded(List<Migration> migrations) {
        boolean first = isFirstResponse;
        isFirstResponse = false;
        return MovesReport.ended(migrations).stream()
                .filter(migration -> ended.add(migration.getId()) && !first)
                .toList();
    }

    private boolean hasAdvanced(Migration migration) {
        String step = migration.getPhase() + " " + migration.getPercent() / 10 + migration.getMessage();
        return !step.equals(steps.put(migration.getId(), step));
    }

    private static String lines(List<Migration> migrations) {
        return migrations.stream().map(one -> MovesReport.line(one) + "\n").collect(Collectors.joining());
    }

    private static String table(List<Migration> running) {
        if (running.size() > MAX_ROWS) {
            return table(running.subList(0, MAX_ROWS)) + "and " + (running.size() - MAX_ROWS) + " more\n";
        }
        return running.isEmpty() ? "" : MovesReport.progress(running);
    }
}
