package io.aitta.backup.restore;

import io.aitta.backup.BackupException;
import io.aitta.backup.ClockPeriod;
import io.aitta.transfer.Pump;
import io.aitta.transfer.Row;
import io.aitta.transfer.Sidecar;
import io.aitta.transfer.Totals;
import io.aitta.transfer.WriteWindow;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * The file by which an interrupted restore is resumed. The same full backup and the same end of the log always yield the
 * same keys in the same order, so a position is a number of keys. A resumed restore computes those keys again, and does
 * not write them. A hash of their names shows that they are the same keys, and {@link ReadBack} still compares all keys,
 * so a wrong file cannot lead to success. For one restore, on one thread.
 */
final class RestoreProgress {
    /** What a row counts besides its size, so that small keys are saved as often by time as large ones. */
    private static final int ROW_OVERHEAD_BYTES = 256;

    /**
     * What identifies a restore, and how often it saves its progress.
     *
     * @param location that of the backups
     * @param clusterId that of the target
     */
    record Setup(String location, String clusterId, Restore.Options options, long saveEveryBytes) {
        /** There is one file for each target, so a new restore makes the progress of an older one void. */
        Sidecar<Saved> file() {
            String table = options.as()
                    .or(options.scope()::table)
                    .map(only -> "-" + only)
                    .orElse("");
            return new Sidecar<>(
                    options.temporary().resolve("aitta-restore-" + clusterId + table + ".progress"), Saved.class);
        }

        /** The location and the options that decide what is restored. */
        String description() {
            var text = new StringBuilder("'" + location + "'");
            options.scope().table().ifPresent(table -> text.append(" --table ").append(table));
            text.append(options.scope().tablesOnly() && options.scope().table().isEmpty() ? " --tables-only" : "");
            options.number().ifPresent(number -> text.append(" --until ").append(number));
            options.untilMillis().ifPresent(millis -> text.append(" --until ").append(Instant.ofEpochMilli(millis)));
            options.batch().ifPresent(batch -> text.append(options.untilMillis().isPresent() ? "@" : " --until batch:")
                    .append(batch));
            return text.toString();
        }
    }

    /**
     * The state that a restore has chosen. A continuous backup may have gone on before the restore is resumed.
     *
     * @param what see {@link Setup#description}
     * @param backup the number of the full backup
     * @param lastBatch the last batch of the log that is read; null if no log is used
     * @param period the part of the log in which a wanted time was found; null if no time is wanted. Later batches must
     *     not be read even then: they may complete a transaction from before that time, which the restore has left out
     */
    record Choice(String what, int backup, @Nullable Long lastBatch, @Nullable ClockPeriod period, boolean overwrite) {}

    /**
     * @param tables the target tables that the restore has begun to write. They have no keys from before the restore
     * @param keys the number of keys, over all tables, whose writes have all been acknowledged
     * @param hash a hash of the names of those keys, in their order
     */
    record Position(List<String> tables, long keys, long hash) {
        static final Position START = new Position(List.of(), 0, 0);
    }

    /** The content of the file. */
    record Saved(Choice choice, Position position, Totals totals) {}

    private final Sidecar<Saved> file;
    private final long saveEveryBytes;
    private final Consumer<String> warnings;
    private final Choice choice;
    private final boolean overwrites;

    /** The position from which this run has started. */
    private final Position resumed;

    private final List<String> tables;

    /** The totals of the earlier runs, and of the tables that this run has written completely. */
    private Totals totals;

    private long keys;
    private long hash;
    private long unsavedBytes;
    private boolean isResumable;
    private boolean hasWarned;

    private RestoreProgress(Setup setup, Saved start, Consumer<String> warnings) {
        this.file = setup.file();
        this.saveEveryBytes = setup.saveEveryBytes();
        this.warnings = warnings;
        this.choice = start.choice();
        this.overwrites = choice.overwrite() || setup.options().overwrite();
        this.resumed = start.position();
        this.tables = new ArrayList<>(resumed.tables());
        this.totals = start.totals();
    }

    /**
     * The progress of a new restore. The file is not written before {@link #saveStart}.
     *
     * @param warnings receives a message if the file cannot be written, which does not fail the restore
     */
    static RestoreProgress of(Setup setup, RestorePlanner.Plan plan, Consumer<String> warnings) {
        LogEnd end = plan.end();
        var choice = new Choice(
                setup.description(),
                plan.backup().number(),
                end == null ? null : end.lastBatch(),
                end instanceof LogEnd.AtTime time ? time.period() : null,
                setup.options().overwrite());
        return new RestoreProgress(setup, new Saved(choice, Position.START, Totals.NONE), warnings);
    }

    /**
     * The progress of an interrupted restore.
     *
     * @throws BackupException if no restore with this setup was interrupted
     */
    static RestoreProgress read(Setup setup, Consumer<String> warnings) throws IOException {
        var file = setup.file();
        var saved = file.read()
                .orElseThrow(() -> new BackupException("there is no restore to resume: '" + file.file()
                        + "' does not exist. Use the --table, --as and --temp-dir of the interrupted restore, or"
                        + " start again with --overwrite instead of --resume"));
        if (!saved.choice().what().equals(setup.description())) {
            throw new BackupException("the interrupted restore was that of "
                    + saved.choice().what() + ", and this one is that of " + setup.description()
                    + ". Use the same options, or start again with --overwrite instead of --resume");
        }
        return new RestoreProgress(setup, saved, warnings);
    }

    Choice choice() {
        return choice;
    }

    /** The totals of the earlier runs, and of the tables that this run has written completely. */
    Totals totals() {
        return totals;
    }

    /** Whether this run or the first one has {@code --overwrite}. */
    boolean overwrites() {
        return overwrites;
    }

    /** What the user should do after a failure, as a sentence. */
    String advice() {
        return isResumable ? "Repeat the command with --resume" : "Start again with --overwrite";
    }

    boolean hasBegun(String table) {
        return tables.contains(table);
    }

    /** Replaces the file of any older restore. Must precede the first change of a key. */
    void saveStart() {
        save(resumed, totals);
    }

    /** Records that a table is empty, and is written next. All earlier writes must have been acknowledged. */
    void beginTable(String table) {
        tables.add(table);
        saveNow();
    }

    /** Records that all rows of a table have been acknowledged. */
    void endTable(Totals written) {
        totals = totals.plus(written);
    }

    /** Saves the position after the last row. All writes must have been acknowledged. */
    void saveNow() {
        if (keys < resumed.keys()) {
            throw otherKeys();
        }
        save(position(), totals);
    }

    /**
     * Passes the next row to the pump, unless an earlier run has written it. From time to time, the position before a row
     * is saved as soon as the earlier rows have been acknowledged. A position never lies within a key, because a key's
     * first row replaces the key.
     *
     * @param window that of the pump
     */
    void write(BackupRows.Key key, Row row, Pump<BackupRows.Key> pump, WriteWindow<?> window) {
        if (row.offset() == 0) {
            if (unsavedBytes >= saveEveryBytes) {
                unsavedBytes = 0;
                var position = position();
                window.afterPending(() -> save(position, totals.plus(pump.totals())));
            }
            keys++;
            hash = hash * 0x9E3779B97F4A7C15L + row.key().hashCode();
            if (keys == resumed.keys() && hash != resumed.hash()) {
                throw otherKeys();
            }
        }
        if (keys > resumed.keys()) {
            unsavedBytes += row.contentBytes() + ROW_OVERHEAD_BYTES;
            pump.write(key, row);
        }
    }

    private void save(Position position, Totals totalsThen) {
        try {
            file.write(new Saved(choice, position, totalsThen));
            isResumable = true;
        } catch (IOException e) {
            warnOnce("the progress cannot be saved in '" + file.file() + "', so --resume may not work: " + e);
        }
    }

    /** Deletes the file, when nothing is left that a resumed restore could do. */
    void end() {
        isResumable = false;
        try {
            file.delete();
        } catch (IOException e) {
            warnOnce("'" + file.file() + "' is no longer needed, but cannot be deleted: " + e);
        }
    }

    private Position position() {
        return new Position(List.copyOf(tables), keys, hash);
    }

    private BackupException otherKeys() {
        end();
        return new MustStartAgain(
                "the backup no longer yields the keys that the interrupted restore has written",
                "Start again with --overwrite instead of --resume");
    }

    private void warnOnce(String warning) {
        if (!hasWarned) {
            warnings.accept(warning);
        }
        hasWarned = true;
    }
}
