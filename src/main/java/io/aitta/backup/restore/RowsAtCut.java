package io.aitta.backup.restore;

import com.google.protobuf.ByteString;
import io.aitta.backup.BackupCreator;
import io.aitta.backup.BackupException;
import io.aitta.backup.BackupFile;
import io.aitta.backup.BackupRepository;
import io.aitta.backup.BackupSource;
import io.aitta.backup.Manifest;
import io.aitta.backup.Manifest.Scope;
import io.aitta.transfer.Checkpoint;
import io.aitta.transfer.Pump;
import io.aitta.transfer.Turns;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Predicate;

/**
 * The rows of a table as of one {@linkplain Turns cut}, as the source of an export. A scan would see the partitions at
 * different times, and so show parts of transactions across partitions. This source makes a full backup of the table in a
 * directory, and then passes on the rows that a restore would write. The directory outlasts an interruption, so a
 * resumed export continues at the same cut.
 */
public final class RowsAtCut implements Pump.Source<Object> {
    private final BackupSource source;
    private final String table;
    private final Path directory;
    private final Predicate<ByteString> isWanted;
    private final Consumer<String> warnings;

    /**
     * @param directory is created if it is missing. The caller deletes it
     * @param isWanted selects the keys
     * @param warnings may be called from any thread
     */
    public RowsAtCut(
            BackupSource source,
            String table,
            Path directory,
            Predicate<ByteString> isWanted,
            Consumer<String> warnings) {
        this.source = source;
        this.table = table;
        this.directory = directory;
        this.isWanted = isWanted;
        this.warnings = warnings;
    }

    /** The checkpoint's cursor is the number of partitions that are complete, in decimal. */
    @Override
    public void read(Checkpoint.State from, Pump<Object> pump) throws IOException {
        Files.createDirectories(directory);
        int done = from.cursor().length == 0
                ? 0
                : Integer.parseInt(ByteString.copyFrom(from.cursor()).toStringUtf8());
        try (var repository = BackupRepository.in(directory)) {
            var existing = repository.catalog().manifests().stream().findFirst();
            if (existing.isEmpty() && done > 0) {
                throw new BackupException("'" + directory + "' no longer has the copy of the table");
            }
            Manifest backup = existing.isPresent() ? existing.get() : copy(repository, pump);
            var stored = backup.tables().get(0);
            while (done < stored.files().size()) {
                write(
                        repository,
                        new BackupFile(
                                backup.directory(), stored, stored.files().get(done)),
                        pump);
                pump.reached(0, ByteString.copyFromUtf8(Integer.toString(++done)));
            }
        }
    }

    private Manifest copy(BackupRepository repository, Pump<Object> pump) throws IOException {
        return new BackupCreator(repository, source, Scope.of(table), progress -> pump.checkStopped(), warnings)
                .run(true);
    }

    private void write(BackupRepository repository, BackupFile file, Pump<Object> pump) throws IOException {
        var part = new ChangeReplay.Part(
                file.file().slots(), Optional.of(file), Optional.empty(), ChangeReplay.Part.ALL_CHANGES);
        long startMillis = source.now().toEpochMilli();
        long startNanos = source.nanoTime();
        var replay = new ChangeReplay(repository.storage(), directory, part, bytes -> pump.checkStopped());
        // The time is read once for each key, so that a collection cannot expire between two of its rows.
        var rows = new BackupRows(replay::run);
        var current = new Object() {
            ByteString key = ByteString.EMPTY;
            long nowMillis;
        };
        rows.forEach((key, row) -> {
            if (!key.name().equals(current.key)) {
                current.key = key.name();
                current.nowMillis = startMillis
                        + Duration.ofNanos(source.nanoTime() - startNanos).toMillis();
            }
            long remaining = key.expiresAtMillis().orElse(Long.MAX_VALUE) - current.nowMillis;
            if (remaining > 0 && isWanted.test(key.name())) {
                pump.write(new Object(), key.expiresAtMillis().isPresent() ? row.expiringAfter(remaining) : row);
            }
        });
    }
}
