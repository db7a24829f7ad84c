package io.aitta.tools.backup.restore;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.ObjectMapper;
import io.aitta.proto.v1.ListTablesResponse;
import io.aitta.proto.v1.Table;
import io.aitta.tools.backup.BackupException;
import io.aitta.tools.backup.ClockPeriod;
import io.aitta.tools.backup.Manifest;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The state that a restore has chosen, which a resumed restore keeps although a continuous backup has gone on. It is stored only in
 * the cluster: as the source of each load, and after the switch in the table.
 *
 * @param run distinguishes this restore from an earlier one of the same state
 * @param options the options that decide what is restored, as they are written on the command line
 * @param backup the number of the full backup
 * @param backupId identifies that backup in any copy of its location
 * @param lastBatch the last batch of the log that is read; null if no log is used
 * @param period the part of the log in which a wanted time was found; null if no time is wanted. Later batches must
 *     not be read even then: they may complete a transaction from before that time, which the restore has left out
 */
record RestoreChoice(
        String run,
        String options,
        int backup,
        String backupId,
        @Nullable Long lastBatch,
        @Nullable ClockPeriod period,
        boolean overwrite) {
    private static final String PREFIX = "restore ";
    private static final ObjectMapper MAPPER = new ObjectMapper();

    static RestoreChoice of(Restore.Options options, RestorePlanner.Plan plan) {
        LogEnd end = plan.end();
        return new RestoreChoice(
                UUID.randomUUID().toString(),
                describe(options),
                plan.backup().number(),
                idOf(plan.backup()),
                end == null ? null : end.lastBatch(),
                end instanceof LogEnd.AtTime time ? withoutTables(time.period()) : null,
                options.overwrite());
    }

    /**
     * Drops the list of lagging tables, so that the period fits into the 1,024 characters of a load's source. The list
     * is needed only to choose the period.
     */
    private static ClockPeriod withoutTables(ClockPeriod period) {
        return new ClockPeriod(
                period.firstBatch(), period.lastBatch(), period.fromMillis(), period.toMillis(), Map.of());
    }

    private static String idOf(Manifest backup) {
        return backup.directory() + "@" + backup.startedMillis();
    }

    private static String describe(Restore.Options options) {
        var text = new StringBuilder("LOCATION");
        options.scope().table().ifPresent(table -> text.append(" --table ").append(table));
        options.as().ifPresent(name -> text.append(" --as ").append(name));
        text.append(options.scope().tablesOnly() && options.scope().table().isEmpty() ? " --tables-only" : "");
        options.partitions().ifPresent(count -> text.append(" --partitions ").append(count));
        options.number().ifPresent(number -> text.append(" --until ").append(number));
        options.untilMillis().ifPresent(millis -> text.append(" --until ").append(Instant.ofEpochMilli(millis)));
        options.batch()
                .ifPresent(batch -> text.append(options.untilMillis().isPresent() ? "@" : " --until batch:")
                        .append(batch));
        return text.toString();
    }

    /**
     * Finds the restore to resume: the newest with these options that has unfinished loads. If no restore has any, it is the
     * newest that has replaced a table.
     *
     * @throws BackupException if there is none
     */
    static RestoreChoice find(Restore.Options options, ListTablesResponse listing) {
        var unfinished = newestFirst(options, listing.getLoadsList().stream());
        var candidates = unfinished.isEmpty() ? newestFirst(options, listing.getTablesList().stream()) : unfinished;
        return candidates.stream()
                .filter(choice ->
                        choice.options.equals(describe(options)) && (choice.overwrite || !options.overwrite()))
                .findFirst()
                .orElseThrow(
                        () -> new BackupException(
                                unfinished.isEmpty()
                                        ? "there is no restore to resume. Use the --table and --as of the interrupted restore, or start again without --resume"
                                        : "the interrupted restore was '"
                                                + unfinished.get(0).command()
                                                + "'. Use the same options, or start again with --overwrite instead of --resume"));
    }

    private static List<RestoreChoice> newestFirst(Restore.Options options, Stream<Table> generations) {
        var only = options.as().or(options.scope()::table);
        return generations
                .filter(table -> only.map(table.getName()::equals).orElse(true))
                .sorted(Comparator.comparingLong(Table::getCreatedEpoch).reversed())
                .flatMap(table -> thatMade(table).stream())
                .toList();
    }

    /** The restore that has made a generation of a table; empty if something else has made it. */
    static Optional<RestoreChoice> thatMade(Table generation) {
        String source = generation.getLoadSource();
        try {
            return source.startsWith(PREFIX)
                    ? Optional.ofNullable(MAPPER.readValue(source.substring(PREFIX.length()), RestoreChoice.class))
                    : Optional.empty();
        } catch (JsonProcessingException ofAnotherRelease) {
            return Optional.empty();
        }
    }

    boolean made(Table generation) {
        return thatMade(generation).equals(Optional.of(this));
    }

    String source() {
        return PREFIX + MAPPER.valueToTree(this);
    }

    String command() {
        return "aitta restore " + options + (overwrite ? " --overwrite" : "");
    }

    void requireSameBackup(Manifest found) {
        if (!idOf(found).equals(backupId)) {
            throw new BackupException(
                    "backup " + backup + " of this location is not the one that the interrupted restore was"
                            + " reading. Use the same location, or start again with --overwrite instead of --resume");
        }
    }
}
