package io.aitta.tools.cli.cluster;

import io.aitta.common.PartitionId;
import io.aitta.proto.v1.ListMigrationsResponse;
import io.aitta.proto.v1.Migration;
import io.aitta.proto.v1.PlannedMove;
import io.aitta.proto.v1.RebalanceResponse;
import io.aitta.tools.cli.text.ByteSizes;
import io.aitta.tools.cli.text.Durations;
import io.aitta.tools.cli.text.ProgressDisplay;
import io.aitta.tools.cli.text.Text;
import io.aitta.tools.cli.text.TextTable;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.List;
import java.util.Locale;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Formats migrations as text tables. */
final class MovesReport {
    private static final int BAR = 16;
    private static final DateTimeFormatter TIME =
            DateTimeFormatter.ofPattern("yyyy-MM-dd HH:mm:ss", Locale.ROOT).withZone(ZoneOffset.UTC);

    private MovesReport() {}

    static boolean hasEnded(Migration migration) {
        return switch (migration.getPhase()) {
            case MIGRATION_PHASE_DONE, MIGRATION_PHASE_CANCELLED, MIGRATION_PHASE_FAILED -> true;
            default -> false;
        };
    }

    static List<Migration> inProgress(List<Migration> migrations) {
        return migrations.stream().filter(m -> !hasEnded(m)).toList();
    }

    static List<Migration> ended(List<Migration> migrations) {
        return migrations.stream().filter(MovesReport::hasEnded).toList();
    }

    /** Returns whether no migration is running or waiting. False if the orchestrator did not respond. */
    static boolean isIdle(ListMigrationsResponse response) {
        return inProgress(response.getMigrationsList()).isEmpty()
                && response.hasPlanned()
                && response.getPlanned() == 0;
    }

    /** Returns the number of migrations, in one line. */
    static String summary(ListMigrationsResponse response) {
        int inProgress = inProgress(response.getMigrationsList()).size();
        return (inProgress == 0 ? "nothing is being moved" : Text.count(inProgress, "move") + " in progress")
                + (response.getPlanned() > 0 ? ", " + response.getPlanned() + " more planned" : "")
                + (response.hasPlanned() ? "" : ", and planned moves are unknown")
                + (response.getBalancingPaused() ? "; balancing is paused" : "")
                + spaceShortages(response);
    }

    /** Returns the shortages of disk space that keep moves from being planned, each preceded by a semicolon. */
    static String spaceShortages(ListMigrationsResponse response) {
        return response.getSpaceShortagesList().stream().map(why -> "; " + why).collect(Collectors.joining());
    }

    /** Returns the table of running migrations, with their progress. */
    static String progress(List<Migration> migrations) {
        return commonColumns()
                        .column("PHASE", Migration::getPhase)
                        .column("DONE", MovesReport::bar)
                        .column("LAG", Migration::getLag)
                        .column("COPIED", MovesReport::copied)
                        .of(migrations)
                + messages(migrations);
    }

    /** Returns the table of finished migrations. */
    static String results(List<Migration> migrations) {
        return commonColumns()
                        .column("RESULT", Migration::getPhase)
                        .column("STARTED (UTC)", migration -> formatTime(migration.getStartedMillis()))
                        .column("TOOK", MovesReport::took)
                        .of(migrations)
                + messages(migrations);
    }

    private static TextTable<Migration> commonColumns() {
        return new TextTable<Migration>()
                .column("ID", Migration::getId)
                .column("PARTITION", MovesReport::partition)
                .column("MOVE", MovesReport::move)
                .column("CAUSE", Migration::getCause);
    }

    private static String messages(List<Migration> migrations) {
        return migrations.stream()
                .filter(migration -> !migration.getMessage().isEmpty())
                .map(migration -> migration.getId() + ": " + migration.getMessage() + "\n")
                .collect(Collectors.joining());
    }

    /** Returns the current state of one migration in one line. */
    static String line(Migration migration) {
        var line = new StringBuilder("move " + migration.getId() + ": " + partition(migration) + " " + move(migration)
                + " (" + Text.label(migration.getCause()) + ") " + Text.label(migration.getPhase()));
        if (hasEnded(migration)) {
            line.append(" after ").append(took(migration));
        } else {
            line.append(", ").append(migration.getPercent()).append(" %");
            if (migration.getLag() > 0) {
                line.append(", lag ").append(migration.getLag());
            }
            if (migration.getSnapshotBytes() > 0) {
                line.append(", ").append(copied(migration));
            }
        }
        return migration.getMessage().isEmpty()
                ? line.toString()
                : line.append(": ").append(migration.getMessage()).toString();
    }

    static String partition(Migration migration) {
        return PartitionId.label(migration.getTable(), migration.getPartition());
    }

    static String move(Migration migration) {
        return move(migration.getFrom(), migration.getTo(), migration.getLearner());
    }

    /** Returns the change of replicas, such as {@code n1 -> n4}, {@code +n4} or {@code -n1}. */
    private static String move(String from, String to, boolean learner) {
        String target = to + (learner && !to.isEmpty() ? " (learner)" : "");
        if (from.isEmpty()) {
            return "+" + target;
        }
        return to.isEmpty() ? "-" + from : from + " -> " + target;
    }

    private static String bar(Migration migration) {
        return ProgressDisplay.bar(migration.getPercent(), BAR);
    }

    private static String copied(Migration migration) {
        return migration.getSnapshotBytes() == 0
                ? ""
                : ByteSizes.approximate(migration.getReceivedBytes()) + " of "
                        + ByteSizes.approximate(migration.getSnapshotBytes());
    }

    static String formatTime(long millis) {
        return TIME.format(Instant.ofEpochMilli(millis));
    }

    private static String took(Migration migration) {
        long millis = Math.max(0, migration.getEndedMillis() - migration.getStartedMillis());
        // Times of ten seconds or more are shown without milliseconds.
        return Durations.format(Duration.ofMillis(millis < 10_000 ? millis : millis / 1_000 * 1_000));
    }

    /** Returns the table of planned transfers and moves, and the state of the balance; empty if there are neither. */
    static String plan(RebalanceResponse plan) {
        var changes = Stream.concat(
                        plan.getTransfersList().stream()
                                .map(transfer -> transfer.toBuilder()
                                        .setFrom("primary " + transfer.getFrom())
                                        .build()),
                        plan.getMovesList().stream())
                .toList();
        String table = changes.isEmpty()
                ? ""
                : new TextTable<PlannedMove>()
                        .column("PARTITION", move -> PartitionId.label(move.getTable(), move.getPartition()))
                        .column("MOVE", move -> move(move.getFrom(), move.getTo(), move.getLearner()))
                        .column("CAUSE", move -> move.hasReason() ? move.getReason() : Text.label(move.getCause()))
                        .of(changes);
        return plan.hasBalance() ? table + plan.getBalance() + "\n" : table;
    }
}
