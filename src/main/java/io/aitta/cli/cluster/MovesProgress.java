package io.aitta.cli.cluster;

import io.aitta.cli.text.ProgressLines;
import io.aitta.proto.v1.ListMigrationsResponse;
import io.aitta.proto.v1.Migration;
import java.io.PrintStream;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * Shows the progress of migrations. On a terminal, the running migrations are a block of lines that is updated in
 * place. When a migration ends, a line about it is added above the block. Without a terminal, every change is a new
 * line. Not thread-safe.
 */
final class MovesProgress {
    private static final int MAX_ROWS = 16;

    private final PrintStream to;
    private final boolean terminal;
    /** The last printed line of each running migration. */
    private final Map<Long, String> printed = new HashMap<>();

    /** The migrations that are known to have ended. Null before the first response. */
    private Set<Long> ended;

    private String headline = "";
    private int painted;

    MovesProgress(PrintStream to, boolean terminal) {
        this.to = to;
        this.terminal = terminal;
    }

    /**
     * Shows the current state.
     *
     * @param now a summary in one line
     * @param response the migrations, including those that have ended
     */
    void update(String now, ListMigrationsResponse response) {
        List<Migration> over = newlyEnded(response);
        List<Migration> inProgress = MovesReport.inProgress(response);
        if (terminal) {
            repaint(now, over, inProgress);
        } else {
            over.forEach(migration -> to.println(MovesReport.line(migration)));
            inProgress.forEach(this::printIfNew);
            if (!now.equals(headline)) {
                headline = now;
                to.println(now);
            }
        }
        to.flush();
    }

    private List<Migration> newlyEnded(ListMigrationsResponse response) {
        List<Migration> over = MovesReport.ended(response);
        boolean first = ended == null;
        ended = first ? new HashSet<>() : ended;
        return over.stream()
                .filter(migration -> ended.add(migration.getId()) && !first)
                .toList();
    }

    private void printIfNew(Migration migration) {
        String state = MovesReport.phase(migration) + migration.getPercent() / 10 + migration.getMessage();
        if (!state.equals(printed.put(migration.getId(), state))) {
            to.println(MovesReport.line(migration));
        }
    }

    private void repaint(String now, List<Migration> over, List<Migration> inProgress) {
        var text = new StringBuilder();
        over.forEach(migration -> text.append(MovesReport.line(migration)).append('\n'));
        var block = new StringBuilder(now).append('\n');
        if (!inProgress.isEmpty()) {
            block.append(MovesReport.progress(inProgress.subList(0, Math.min(MAX_ROWS, inProgress.size()))));
        }
        if (inProgress.size() > MAX_ROWS) {
            block.append("and ").append(inProgress.size() - MAX_ROWS).append(" more\n");
        }
        to.print(ProgressLines.over(painted, text.append(block).toString()));
        painted = ProgressLines.lines(block.toString());
    }
}
