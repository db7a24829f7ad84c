package io.aitta.tools.backup;

import static java.util.Objects.requireNonNull;

import io.aitta.tools.backup.BackupException.Corrupt;
import io.aitta.tools.backup.BackupException.UploadLost;
import io.aitta.tools.backup.LogBatch.Gap;
import io.aitta.tools.backup.LogBatch.Header;
import java.io.BufferedInputStream;
import java.io.Closeable;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.NoSuchFileException;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.NavigableMap;
import java.util.NavigableSet;
import java.util.Optional;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.BiConsumer;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * The files of a continuous backup's log: a sequence of {@link LogBatch}es with consecutive numbers. Thread-safe.
 *
 * <pre>
 *   log/tail/000000000301                                 one of the newest batches
 *   log/merged/000000000001-000000000300-1798565000000    a group of batches, and when the first of them was read
 * </pre>
 *
 * <p>A batch every 2 s would be 16 million objects in a year, and a restore would need 43,200 requests for each day. So
 * consecutive batches form a <i>group</i>, which is concatenated into one merged file when the next group has begun.
 * Its batches are then deleted from the tail.
 *
 * <p>There is no manifest: a batch counts once its file exists. Only one writer can create the file with the next
 * number, unless the storage ignores conditional writes. So each batch also names the batch that it continues, and a
 * {@link Reader} reports a batch that does not continue the {@link LogChain}.
 */
public final class BackupLog {
    static final String DIRECTORY = "log";

    /** The lock of the process that writes the log. */
    static final String LOCK = "follow.lock";

    /** A search by time begins this much earlier, because times may come from different nodes. */
    static final long CLOCK_SKEW_MILLIS = 60_000;

    private static final String TAIL = DIRECTORY + "/tail";
    private static final String MERGED = DIRECTORY + "/merged";
    private static final Pattern TAIL_NAME = Pattern.compile("\\d{12}");
    private static final Pattern MERGED_NAME = Pattern.compile("(\\d{12})-(\\d{12})-(\\d{1,18})");

    /**
     * A merged file, with the batches from {@code first} to {@code last}, both included. {@code fromMillis} is when the
     * first batch was read from the cluster.
     */
    record Merged(long first, long last, long fromMillis) {
        String name() {
            return String.format(Locale.ROOT, "%s/%012d-%012d-%d", MERGED, first, last, fromMillis);
        }
    }

    /**
     * The files of the log at one point in time. A batch may be both in the tail and in a merged file.
     *
     * @param merged the merged files, by the number of their first batch
     */
    public record Listing(NavigableSet<Long> tail, NavigableMap<Long, Merged> merged) {
        /** The number of the oldest batch; {@link Long#MAX_VALUE} if there is none. */
        public long first() {
            return firstAfter(0);
        }

        /** The number of the newest batch; 0 if there is none. */
        public long last() {
            return lastBefore(Long.MAX_VALUE);
        }

        /**
         * Whether the log had a batch after {@link #last}. A group is merged only after the next group has begun, so an
         * intact log never ends with a merged file. The loss of other batches at the end leaves no trace here.
         */
        public boolean hasLostItsEnd() {
            return mergedWith(last()).isPresent();
        }

        /**
         * The number of the first batch after the file that holds batch {@code sequence}; {@link Long#MAX_VALUE} if
         * there is none.
         */
        private long firstAfter(long sequence) {
            long end = mergedWith(sequence).map(Merged::last).orElse(sequence);
            return Math.min(
                    Optional.ofNullable(tail.higher(end)).orElse(Long.MAX_VALUE),
                    Optional.ofNullable(merged.higherKey(end)).orElse(Long.MAX_VALUE));
        }

        /** The number of the last batch before the file that holds batch {@code sequence}; 0 if there is none. */
        private long lastBefore(long sequence) {
            long start = mergedWith(sequence).map(Merged::first).orElse(sequence);
            return Math.max(
                    Optional.ofNullable(tail.lower(start)).orElse(0L),
                    Optional.ofNullable(merged.lowerEntry(start))
                            .map(file -> file.getValue().last())
                            .orElse(0L));
        }

        private Optional<Merged> mergedWith(long sequence) {
            return Optional.ofNullable(merged.floorEntry(sequence))
                    .map(Map.Entry::getValue)
                    .filter(file -> sequence <= file.last());
        }

        private String fileWith(long sequence) {
            return mergedWith(sequence).map(Merged::name).orElseGet(() -> tailName(sequence));
        }

        /**
         * The number of the batch at which to start reading, to see all changes since {@code millis}. This is the first
         * batch of the newest group that began early enough, allowing for clock skew, or else the oldest batch.
         *
         * @param newest the header of a batch in the newest group
         */
        long startOf(long millis, Header newest) {
            long latest = millis - CLOCK_SKEW_MILLIS;
            long start = first();
            for (Merged file : merged.values()) {
                if (file.fromMillis() > latest) {
                    return start;
                }
                start = file.first();
            }
            return newest.groupMillis() <= latest ? newest.group() : start;
        }

        /** The first batch of the group in which a backup began. For a backup of release 0.2.0, its time must do. */
        long startOf(Manifest backup, Header newest) {
            return backup.log()
                    .map(span -> span.start().group())
                    .orElseGet(() -> startOf(backup.startedMillis(), newest));
        }
    }

    /**
     * The end of the log.
     *
     * @param newest the header of the newest batch that can be read
     * @param ofGroup the header of the first batch of that batch's group, which has the checkpoint
     */
    public record Head(Listing listing, Header ofGroup, Header newest) {
        public LogBatch.Checkpoint checkpoint() {
            return ofGroup.checkpoint().orElseThrow();
        }

        /** When the oldest batch of the log was read from the cluster, in Unix milliseconds; 0 if that is unknown. */
        long firstMillis() {
            long first = listing.first();
            return first == ofGroup.sequence()
                    ? ofGroup.readMillis()
                    : listing.mergedWith(first).map(Merged::fromMillis).orElse(0L);
        }

        long startOf(long millis) {
            return listing.startOf(millis, newest);
        }

        /** The batch at which to start reading, to see all changes that a backup lacks. */
        public long startOf(Manifest backup) {
            return listing.startOf(backup, newest);
        }

        LogPosition mark() {
            return new LogPosition(
                    listing.last(), newest.group(), newest.bytesBefore(), newest.readMillis(), newest.steadyMillis());
        }
    }

    private final BackupStorage storage;

    BackupLog(BackupStorage storage) {
        this.storage = storage;
    }

    private static String tailName(long sequence) {
        return String.format(Locale.ROOT, "%s/%012d", TAIL, sequence);
    }

    public Listing list() throws IOException {
        var listing = listOnce();
        // A writer may have begun a group and merged the previous one after the tail was listed. That is no loss.
        long seen = 0;
        while (listing.hasLostItsEnd() && listing.last() != seen) {
            seen = listing.last();
            listing = listOnce();
        }
        return listing;
    }

    private Listing listOnce() throws IOException {
        // The tail is listed first, so a batch that is merged meanwhile is in at least one of the lists.
        var tail = new TreeSet<Long>();
        storage.list(TAIL).stream()
                .filter(TAIL_NAME.asMatchPredicate())
                .forEach(name -> tail.add(Long.parseLong(name)));
        var merged = new TreeMap<Long, Merged>();
        for (String name : storage.list(MERGED)) {
            var parts = MERGED_NAME.matcher(name);
            if (parts.matches()) {
                long first = Long.parseLong(parts.group(1));
                merged.put(first, new Merged(first, Long.parseLong(parts.group(2)), Long.parseLong(parts.group(3))));
            }
        }
        return new Listing(tail, merged);
    }

    /**
     * Finds the end of the log. It passes over corrupt files, which a {@link Reader} then reports.
     *
     * @return empty if there is no log
     * @throws Corrupt if no batch can be read, or a key is missing
     */
    public Optional<Head> head(Listing listing) throws IOException {
        long sequence = listing.last();
        while (sequence > 0) {
            try {
                Header newest = header(listing, sequence);
                Header ofGroup = header(listing, newest.group());
                if (ofGroup.checkpoint().isEmpty()) {
                    throw new Corrupt("'" + storage.locate(listing.fileWith(newest.group())) + "' was replaced");
                }
                return Optional.of(new Head(listing, ofGroup, newest));
            } catch (Corrupt corrupt) {
                sequence = listing.lastBefore(sequence);
                if (sequence == 0 || corrupt instanceof BackupException.MissingKey) {
                    throw corrupt;
                }
            }
        }
        return Optional.empty();
    }

    /** @throws Corrupt if the batch is missing or corrupt */
    public Header header(Listing listing, long sequence) throws IOException {
        try (var reader = new Reader(listing, sequence, sequence, new LogChain())) {
            return requireNonNull(reader.next()).header();
        }
    }

    /** @throws Corrupt unless the log still has the batch with which an incremental backup has ended */
    public void checkHas(Listing listing, Increment backup) throws IOException {
        String problem = "backup " + backup.number() + " cannot be restored, because ";
        try (var reader = new Reader(listing, backup.batch(), backup.batch(), new LogChain())) {
            if (requireNonNull(reader.next()).id() == backup.batchId()) {
                return;
            }
        } catch (Corrupt corrupt) {
            throw new Corrupt(problem + corrupt.getMessage(), corrupt);
        }
        throw new Corrupt(problem + "another process has replaced batch " + backup.batch() + " of the log");
    }

    /** Returns a reader for the batches from number {@code from} to the last one in the listing. */
    public Reader read(Listing listing, long from) {
        return new Reader(listing, from, listing.last(), new LogChain());
    }

    /** Returns false, and changes nothing, unless the log ends with the batch that this batch continues. */
    boolean append(LogBatch batch) throws IOException {
        long sequence = batch.header().sequence();
        // A free file name is no proof: another writer may have written this batch, merged it, and deleted it from the
        // tail. That writer has then deleted the previous batch too.
        boolean isNext = batch.header().previous() == LogBatch.NO_BATCH
                ? list().last() < sequence
                : idInTail(sequence - 1) == batch.header().previous() && !storage.exists(tailName(sequence));
        if (!isNext) {
            return false;
        }
        return UploadLost.retrying(() -> {
            try (var upload = storage.create(tailName(sequence))) {
                batch.writeTo(upload);
                // If the storage's response was lost, the repeated request finds this very batch.
                return upload.commit() || idInTail(sequence) == batch.id();
            }
        });
    }

    private long idInTail(long sequence) throws IOException {
        try {
            return LogBatch.idIn(storage.readStart(tailName(sequence), LogBatch.PREFIX_BYTES));
        } catch (NoSuchFileException | BackupException.Unauthentic unreadable) {
            return LogBatch.NO_BATCH;
        }
    }

    /**
     * Merges each group that precedes the group of {@code newest} into one file, which also verifies its batches, and
     * that the next group continues them. A corrupt group stays in the tail. If this is interrupted, the next call
     * completes the work.
     *
     * @param onCorrupt receives each error with the gap that it leaves, which lasts until the next intact group
     */
    void merge(Header newest, BiConsumer<Corrupt, Gap> onCorrupt) throws IOException {
        UploadLost.retrying(() -> {
            mergeOnce(newest, onCorrupt);
            return true;
        });
    }

    private void mergeOnce(Header newest, BiConsumer<Corrupt, Gap> onCorrupt) throws IOException {
        var listing = list();
        var isIntact = new HashMap<Merged, Boolean>();
        Long last = listing.tail().lower(newest.group());
        while (last != null) {
            long first = last;
            var chain = new LogChain();
            try {
                if (listing.mergedWith(last).isEmpty()) {
                    Header header = header(listing, last);
                    first = header.group();
                    var file = new Merged(first, last, header.groupMillis());
                    if (concatenate(new Reader(listing, first, last + 1, chain), file)) {
                        isIntact.put(file, true);
                    }
                    listing.merged().put(first, file);
                }
            } catch (Corrupt corrupt) {
                var intact = chain.newest().isPresent() ? chain.newest() : headerBefore(listing, first);
                var next = listing.merged().higherEntry(last);
                onCorrupt.accept(
                        corrupt,
                        new Gap(
                                intact.map(Header::sequence).orElse(0L),
                                intact.map(header -> header.completeUntil(Manifest.Scope.CLUSTER))
                                        .orElse(0L),
                                next == null ? newest.group() : next.getKey(),
                                next == null
                                        ? newest.groupMillis()
                                        : next.getValue().fromMillis(),
                                List.of()));
            }
            last = listing.tail().lower(first);
        }
        // Delete in ascending order, because append() relies on that.
        for (long sequence : listing.tail()) {
            Merged file = listing.mergedWith(sequence).orElse(null);
            if (file != null && !isIntact.containsKey(file)) {
                isIntact.put(file, isIntact(listing, file));
            }
            if (file != null && isIntact.getOrDefault(file, false)) {
                storage.delete(tailName(sequence));
            }
        }
    }

    /** Anybody who can write to the location can plant a file with the name of a merged one. */
    private boolean isIntact(Listing listing, Merged file) throws IOException {
        try (var reader = new Reader(listing, file.first(), file.last(), new LogChain())) {
            while (reader.next() != null) {
                // The reader verifies each batch.
            }
            return true;
        } catch (Corrupt corrupt) {
            return false;
        }
    }

    /** The header of the newest readable batch in the files before the one with batch {@code sequence}. */
    private Optional<Header> headerBefore(Listing listing, long sequence) throws IOException {
        long before = listing.lastBefore(sequence);
        while (before > 0) {
            try {
                return Optional.of(header(listing, before));
            } catch (Corrupt corrupt) {
                before = listing.lastBefore(before);
            }
        }
        return Optional.empty();
    }

    /** Returns false if the name is taken, as when another writer has merged the same batches. */
    private boolean concatenate(Reader reader, Merged file) throws IOException {
        try (reader;
                var upload = storage.create(file.name())) {
            for (var batch = reader.next(); batch != null; batch = reader.next()) {
                if (batch.header().sequence() <= file.last()) {
                    batch.writeTo(upload);
                }
            }
            return upload.commit();
        }
    }

    /** Deletes all files before the group whose first batch has the number {@code group}, the oldest first. */
    void deleteBefore(Listing listing, long group) throws IOException {
        for (long sequence : listing.tail().headSet(group)) {
            storage.delete(tailName(sequence));
        }
        for (Merged file : listing.merged().headMap(group).values()) {
            storage.delete(file.name());
        }
    }

    /** Reads consecutive batches, also while they are being merged. Not thread-safe. */
    public final class Reader implements Closeable {
        private final long last;
        private Listing listing;
        private long next;

        /** The file that has the next batch; null if it is not open. */
        private @Nullable InputStream in;

        private LogChain chain;

        /** A batch that did not continue the chain, and begins a new one in the next call; otherwise null. */
        private @Nullable LogBatch afterBreak;

        private Reader(Listing listing, long first, long last, LogChain chain) {
            this.listing = listing;
            this.next = first;
            this.last = last;
            this.chain = chain;
        }

        /** The state after the batches that were returned. An error leaves it as it is, and begins another chain. */
        public LogChain chain() {
            return chain;
        }

        /**
         * Returns null after the last batch.
         *
         * @throws Corrupt if the batch is missing or corrupt, in which case the next call continues with the next file.
         *     Or if the batch does not continue the one before, in which case the next call returns it
         */
        public @Nullable LogBatch next() throws IOException {
            LogBatch batch = afterBreak != null ? afterBreak : nextInFiles();
            afterBreak = null;
            if (batch == null) {
                return null;
            }
            var why = chain.breakBefore(batch);
            if (why.isPresent()) {
                chain = new LogChain();
                afterBreak = batch;
                long sequence = batch.header().sequence();
                throw new Corrupt("batch " + sequence + " in '" + storage.locate(listing.fileWith(sequence))
                        + "' follows " + why.get() + ". Two backups may have written to a server that ignores"
                        + " If-None-Match");
            }
            chain.add(batch);
            return batch;
        }

        private @Nullable LogBatch nextInFiles() throws IOException {
            try {
                return next > last ? null : readWhereverItIs();
            } catch (Corrupt corrupt) {
                close();
                next = listing.firstAfter(next);
                chain = new LogChain();
                throw corrupt;
            }
        }

        private LogBatch readWhereverItIs() throws IOException {
            while (true) {
                String file = listing.fileWith(next);
                try {
                    return readFrom(file);
                } catch (NoSuchFileException e) {
                    close();
                    listing = list();
                    if (listing.fileWith(next).equals(file)) {
                        throw new Corrupt("'" + storage.locate(file) + "' is missing", e);
                    }
                }
            }
        }

        private LogBatch readFrom(String file) throws IOException {
            var merged = listing.mergedWith(next);
            if (in == null) {
                in = new BufferedInputStream(storage.read(file));
                for (long skipped = merged.map(Merged::first).orElse(next); skipped < next; skipped++) {
                    LogBatch.read(in, storage.locate(file));
                }
            }
            var batch = LogBatch.read(in, storage.locate(file));
            if (batch.header().sequence() != next) {
                throw new Corrupt("'" + storage.locate(file) + "' has batch "
                        + batch.header().sequence() + " instead of " + next);
            }
            if (merged.isEmpty() || merged.get().last() == next) {
                close();
            }
            next++;
            return batch;
        }

        @Override
        public void close() throws IOException {
            if (in != null) {
                in.close();
                in = null;
            }
        }
    }
}
