package io.aitta.backup.restore;

import com.google.common.collect.Lists;
import com.google.common.hash.Hasher;
import com.google.common.hash.Hashing;
import com.google.protobuf.ByteString;
import io.aitta.backup.BackupException;
import io.aitta.backup.BackupFile;
import io.aitta.backup.BackupLog.Head;
import io.aitta.backup.BackupRepository;
import io.aitta.backup.LogBatch.Header;
import io.aitta.backup.Manifest;
import io.aitta.backup.Manifest.PartitionFile;
import io.aitta.backup.Manifest.TableBackup;
import io.aitta.backup.RestorableRanges;
import io.aitta.backup.restore.ChangeReplay.Part;
import io.aitta.transfer.Row;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Proves without a cluster that a continuous backup restores what the cluster had. It rolls the previous backup forward
 * with the log, as a restore does, to the log index at which the newest full backup has read each partition. Both must
 * then have the same digest. The full backup comes from the store and the log from the binlog, so a fault on either
 * path shows. For one use by one thread.
 */
public final class RestoreDrill {
    /**
     * @param base the number of the backup that was rolled forward
     * @param full the number of the full backup that it was compared with
     * @param partitions how many partitions were compared
     * @param keys the number of keys in those partitions
     * @param problems a sentence for each partition that differs
     * @param skipped a sentence for each table that could not be compared
     */
    public record Report(int base, int full, int partitions, long keys, List<String> problems, List<String> skipped) {}

    /** What a restore would write. It does not depend on the order of the keys, or on how they are stored. */
    private static final class Digest {
        private long keys;
        private long sum;

        /** The hash of the key whose rows are arriving; null if there is none. */
        private @Nullable Hasher hasher;

        void add(BackupRows.Key key, Row row) {
            if (hasher == null || row.offset() == 0) {
                endKey();
                hasher = Hashing.murmur3_128().newHasher();
                put(hasher, key.name());
                hasher.putInt(row.type().getNumber())
                        .putLong(key.expiresAtMillis().orElse(0));
            }
            for (var element : row.elements()) {
                hasher.putInt(element.items().size());
                for (ByteString item : element.items()) {
                    put(hasher, item);
                }
            }
        }

        private static void put(Hasher hasher, ByteString bytes) {
            hasher.putInt(bytes.size()).putBytes(bytes.asReadOnlyByteBuffer());
        }

        void endKey() {
            if (hasher != null) {
                keys++;
                sum += hasher.hash().asLong();
                hasher = null;
            }
        }
    }

    private final BackupRepository repository;
    private final Path temporary;
    private final LongConsumer progress;
    private final List<String> problems = new ArrayList<>();
    private final List<String> skipped = new ArrayList<>();
    private int partitions;
    private long keys;

    /**
     * @param temporary the directory for the staged log and the temporary database
     * @param progress receives the number of bytes after each read of a backup's file
     */
    public RestoreDrill(BackupRepository repository, Path temporary, LongConsumer progress) {
        this.repository = repository;
        this.temporary = temporary;
        this.progress = progress;
    }

    /**
     * Returns empty if the repository lacks a log, or a full backup that follows another backup.
     *
     * @throws BackupException if a file is corrupt, or the temporary directory fails
     */
    public Optional<Report> run() throws IOException {
        var catalog = repository.catalog();
        var log = repository.log();
        Head head = log.head(log.list()).orElse(null);
        if (head == null) {
            return Optional.empty();
        }
        var newestFirst = Lists.reverse(RestorableRanges.basesOf(head, catalog)).stream()
                .dropWhile(backup -> !backup.holdsAllData())
                .toList();
        if (newestFirst.size() < 2) {
            return Optional.empty();
        }
        Manifest full = newestFirst.get(0);
        Manifest base = newestFirst.get(1);
        var end = new LogEnd.AtBatch(head.listing().last());
        try (var staged = new StagedLog(base, base.scope(), end, temporary)) {
            staged.read(log, head, (done, total) -> progress.accept(0), header -> isEnough(staged, full, header));
            for (TableBackup table : full.tables()) {
                compare(staged, base, full, table);
            }
        } catch (BackupException.Forked fork) {
            skipped.add(fork.getMessage());
        }
        return Optional.of(
                new Report(base.number(), full.number(), partitions, keys, List.copyOf(problems), List.copyOf(skipped)));
    }

    private static boolean isEnough(StagedLog staged, Manifest full, Header header) {
        boolean hasCaughtUp = header.behind().isEmpty()
                && full.log()
                        .filter(span -> header.sequence() > span.end().batch() + 1)
                        .isPresent();
        return hasCaughtUp
                || full.tables().stream().allMatch(table -> staged.table(table)
                        .filter(logged -> logged.reaches(table))
                        .isPresent());
    }

    private void compare(StagedLog staged, Manifest base, Manifest full, TableBackup table)
            throws IOException {
        var logged = staged.table(table).filter(found -> found.reaches(table));
        if (logged.isEmpty()) {
            skipped.add("table '" + table.name() + "' is not compared, because the log does not lead from backup "
                    + base.number() + " to backup " + full.number() + ": it has a gap, or has not caught up yet");
            return;
        }
        var parts = logged.get().parts();
        for (PartitionFile file : table.files()) {
            var stored = Optional.of(new BackupFile(full.directory(), table, file));
            Digest expected = digestOf(List.of(new Part(file.slots(), stored, Optional.empty(), Part.ALL_CHANGES)));
            Digest replayed = digestOf(parts.stream()
                    .flatMap(part -> part.slots().intersection(file.slots()).stream()
                            .map(slots -> new Part(slots, part.full(), part.logged(), file.index())))
                    .toList());
            partitions++;
            keys += expected.keys;
            if (replayed.keys != expected.keys || replayed.sum != expected.sum) {
                problems.add("partition " + file.partition() + " of table '" + table.name() + "' differs: backup "
                        + full.number() + " has " + expected.keys + " keys, and backup " + base.number()
                        + " with the log gives " + replayed.keys + ", with another digest. Do not rely on the times"
                        + " between these backups; --until " + full.number() + " restores the later one");
            }
        }
    }

    private Digest digestOf(List<Part> parts) throws IOException {
        var digest = new Digest();
        new BackupRows(events -> {
                    for (Part part : parts) {
                        new ChangeReplay(repository.storage(), temporary, part, progress).run(events);
                    }
                })
                .forEach(digest::add);
        digest.endKey();
        return digest;
    }
}
