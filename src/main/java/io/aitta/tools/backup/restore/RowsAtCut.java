package io.aitta.tools.backup.restore;

import com.google.protobuf.ByteString;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.kv.space.Turns;
import io.aitta.platform.config.OwnerOnly;
import io.aitta.tools.backup.BackupCreator;
import io.aitta.tools.backup.BackupException;
import io.aitta.tools.backup.BackupFile;
import io.aitta.tools.backup.BackupProgress;
import io.aitta.tools.backup.BackupRepository;
import io.aitta.tools.backup.BackupSource;
import io.aitta.tools.backup.Manifest;
import io.aitta.tools.backup.Manifest.Scope;
import io.aitta.tools.transfer.Checkpoint;
import io.aitta.tools.transfer.Pump;
import io.aitta.tools.transfer.Row;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.LongConsumer;
import java.util.function.Predicate;

/**
 * The rows of a table as of one {@linkplain Turns cut}, as the source of an export. A scan would see the partitions at
 * different times, and so show parts of transactions across partitions. This source makes a full backup of the table in a
 * directory, and then passes on the rows that a restore would write. The directory outlasts an interruption, so a
 * resumed export continues at the same cut.
 */
public final class RowsAtCut implements Pump.Source<Object> {
    /** A checkpoint's cursor is this text, and the number of partitions that are complete. */
    private static final String CURSOR = "partitions of the copy: ";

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
        this.isWanted = isWanted.and(key -> !LeaseKeys.contains(key));
        this.warnings = warnings;
    }

    /** Whether a checkpoint is of this source, and after its first rows. */
    public static boolean hasWritten(Checkpoint.State checkpoint) {
        return cursorOf(checkpoint).startsWith(CURSOR);
    }

    private static String cursorOf(Checkpoint.State checkpoint) {
        return new String(checkpoint.cursor(), StandardCharsets.ISO_8859_1);
    }

    /** @param from at the beginning, or a checkpoint that this source {@linkplain #hasWritten has written} */
    @Override
    public void read(Checkpoint.State from, Pump<Object> pump) throws IOException {
        OwnerOnly.createDirectories(directory);
        int done = hasWritten(from) ? Integer.parseInt(cursorOf(from).substring(CURSOR.length())) : 0;
        try (var repository = BackupRepository.in(directory)) {
            var existing = repository.catalog().manifests().stream().findFirst();
            if (existing.isEmpty() && done > 0) {
                throw new BackupException("it was deleted, and a new copy would be of a later time. Start the export"
                        + " again with --overwrite, and without --resume");
            }
            Manifest backup = existing.isPresent() ? existing.get() : copy(repository, progress -> pump.canStopped());
            var stored = backup.tables().get(0);
            while (done < stored.files().size()) {
                write(
                        repository,
                        new BackupFile(
                                backup.directory(), stored, stored.files().get(done)),
                        pump);
                pump.reached(0, ByteString.copyFromUtf8(CURSOR + ++done));
            }
        }
    }

    /** Makes or completes the copy, for {@link #forEach}. The listener may throw to abort that. */
    public Manifest copy(Consumer<BackupProgress.State> listener) throws IOException {
        OwnerOnly.createDirectories(directory);
        try (var repository = BackupRepository.in(directory)) {
            var existing = repository.catalog().manifests().stream().findFirst();
            return existing.isPresent() ? existing.get() : copy(repository, listener);
        }
    }

    private Manifest copy(BackupRepository repository, Consumer<BackupProgress.State> listener) throws IOException {
        return new BackupCreator(repository, source, Scope.of(table), listener, warnings).run(true);
    }

    /**
     * Passes on the rows of the copy with the expiry times of their keys, which may have passed.
     *
     * @param progress gets numbers that add up to {@link Manifest#bytes}
     */
    public void forEach(Manifest copy, LongConsumer progress, BiConsumer<Row, OptionalLong> receiver)
            throws IOException {
        try (var repository = BackupRepository.in(directory)) {
            var stored = copy.tables().get(0);
            for (var file : stored.files()) {
                rowsOf(repository, new BackupFile(copy.directory(), stored, file), progress)
                        .forEach((key, row) -> {
                            if (isWanted.test(key.name())) {
                                receiver.accept(row, key.expiresAtMillis());
                            }
                        });
            }
        }
    }

    private BackupRows rowsOf(BackupRepository repository, BackupFile file, LongConsumer progress) {
        var part = new ChangeReplay.Part(
                file.file().slots(), Optional.of(file), Optional.empty(), ChangeReplay.Part.ALL_CHANGES);
        return new BackupRows(new ChangeReplay(repository.storage(), directory, part, progress)::run);
    }

    private void write(BackupRepository repository, BackupFile file, Pump<Object> pump) throws IOException {
        long startMillis = source.now().toEpochMilli();
        long startNanos = source.nanoTime();
        var rows = rowsOf(repository, file, bytes -> pump.canStopped());
        // The time is read once for each key, so that a collection cannot expire between two of its rows.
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
                pump.write(
                        new Object(),
                        key.expiresAtMillis().isPresent()
                                ? row.expiringAfter(remaining)
                                        .expiringAt(key.expiresAtMillis().getAsLong())
                                : row);
            }
        });
    }
}
