package io.aitta.cli.cluster;

import io.aitta.cli.text.ProgressDisplay;
import io.aitta.proto.v1.Migration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Displays the progress of migrations. A terminal gets a table of the running migrations, and a log gets a line for
 * each step of a migration. Both get a line when a migration finishes. Not thread-safe.
 */
final class MovesProgress {
    private static final int MAX_ROWS = 16;

    private final ProgressDisplay display;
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
        this.display = display;
    }

    /**
     * Shows the current state.
     *
     * @param summary one line, without a newline
     * @param migrations the running migrations and the recently finished ones
     */
    void update(String summary, List<Migration> migrations) {
        String results = lines(newlyEnded(migrations));
        List<Migration> running = MovesReport.inProgress(migrations);
        if (display.isTerminal()) {
            display.show(results, summary + "\n" + table(running));
        } else {
            display.show(
                    results + lines(running.stream().filter(this::hasAdvanced).toList()), summary + "\n");
        }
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
