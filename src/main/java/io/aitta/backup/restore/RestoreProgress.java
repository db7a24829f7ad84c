package io.aitta.backup.restore;

import io.aitta.backup.BackupException;
import io.aitta.transfer.Row;
import io.aitta.transfer.Sidecar;
import io.aitta.transfer.Totals;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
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
     * The state that a restore has chosen. A continuous backup may have gone on before the restore is resumed.
     *
     * @param what the location and the options that the user gave, in words
     * @param backup the number of the full backup
     * @param lastBatch the last batch of the log that is applied; null if no log is used
     */
    record Choice(String what, int backup, @Nullable Long lastBatch, boolean overwrite) {}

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

    /** The position from which this run has started. */
    private final Position resumed;

    private final List<String> tables;
    private long keys;
    private long hash;
    private long unsavedBytes;
    private boolean isResumable;
    private boolean hasWarned;

    /** @param warnings receives a message if the file cannot be written, which does not fail the restore */
    RestoreProgress(Sidecar<Saved> file, Saved start, long saveEveryBytes, Consumer<String> warnings) {
        this.file = file;
        this.saveEveryBytes = saveEveryBytes;
        this.warnings = warnings;
        this.choice = start.choice();
        this.resumed = start.position();
        this.tables = new ArrayList<>(resumed.tables());
    }

    /** There is one file for each target, so a new restore makes the progress of an older one void. */
    static Sidecar<Saved> fileOf(Path directory, String clusterId, Optional<String> table) {
        String name =
                "aitta-restore-" + clusterId + table.map(only -> "-" + only).orElse("") + ".progress";
        return new Sidecar<>(directory.resolve(name), Saved.class);
    }

    /** @throws BackupException if no restore with the description {@code what} was interrupted */
    static Saved read(Sidecar<Saved> file, String what) throws IOException {
        var saved = file.read()
                .orElseThrow(() -> new BackupException("there is no restore to resume: '" + file.file()
                        + "' does not exist. Use the --table, --as and --temp-dir of the interrupted restore, or"
                        + " start again with --overwrite instead of --resume"));
        if (!saved.choice().what().equals(what)) {
            throw new BackupException("the interrupted restore was that of "
                    + saved.choice().what() + ", and this one is that of " + what
                    + ". Use the same options, or start again with --overwrite instead of --resume");
        }
        return saved;
    }

    /** Whether the restore was started with {@code --overwrite}. */
    boolean overwrites() {
        return choice.overwrite();
    }

    /** Whether the file has a position of this restore. */
    boolean isResumable() {
        return isResumable;
    }

    boolean hasBegun(String table) {
        return tables.contains(table);
    }

    /** Records that a table is empty, and is written next. All earlier writes must have been acknowledged. */
    void begin(String table, Totals totals) {
        tables.add(table);
        saveNow(totals);
    }

    /** Saves the position after the last row. All writes must have been acknowledged. */
    void saveNow(Totals totals) {
        if (keys < resumed.keys()) {
            throw otherKeys();
        }
        save(position(), totals);
    }

    /**
     * Returns the position before a row, if it is time to save one. The caller saves the position when the writes of
     * the earlier rows have been acknowledged. A position never lies within a key, because a key's first row replaces
     * the key.
     */
    Optional<Position> dueBefore(Row row) {
        if (row.offset() > 0 || unsavedBytes < saveEveryBytes) {
            return Optional.empty();
        }
        unsavedBytes = 0;
        return Optional.of(position());
    }

    /** Counts the next row. Returns whether the row must be written, which is false if an earlier run has written it. */
    boolean take(Row row) {
        if (row.offset() == 0) {
            keys++;
            hash = hash * 0x9E3779B97F4A7C15L + row.key().hashCode();
            if (keys == resumed.keys() && hash != resumed.hash()) {
                throw otherKeys();
            }
        }
        if (keys <= resumed.keys()) {
            return false;
        }
        unsavedBytes += row.contentBytes() + ROW_OVERHEAD_BYTES;
        return true;
    }

    void save(Position position, Totals totals) {
        try {
            file.write(new Saved(choice, position, totals));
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
        return new BackupException("the backup no longer yields the keys that the interrupted restore has written;"
                + " start again with --overwrite instead of --resume");
    }

    private void warnOnce(String warning) {
        if (!hasWarned) {
            warnings.accept(warning);
        }
        hasWarned = true;
    }
}
