package io.aitta.tools.backup;

import io.aitta.client.AittaException;
import io.aitta.client.AittaException.Rejected;
import io.aitta.common.Backoff;
import io.aitta.proto.v1.BackupBegin;
import io.aitta.proto.v1.BackupEnd;
import io.aitta.proto.v1.BackupRecord;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.ReadPartitionRequest;
import io.aitta.proto.v1.Table;
import io.aitta.tools.backup.BackupException.UploadLost;
import io.aitta.tools.backup.BackupRepository.StartedRun;
import io.aitta.tools.backup.ChunkReader.Summary;
import io.aitta.tools.backup.Manifest.PartitionFile;
import io.aitta.tools.backup.Manifest.Segment;
import io.aitta.tools.transfer.BinlogCursor;
import io.aitta.tools.transfer.Failures;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Copies partitions into files, segment by segment; {@link CopyState} decides what each segment has. After a retryable
 * failure, or in a resumed run, only the interrupted segment is read again. Thread-safe.
 */
final class PartitionBackup {
    /**
     * The size of a segment before compression. At 100 MB/s, a node holds each snapshot for 3 s, and 1 TB has 4,000
     * segments of rows, each with 32 parts in S3.
     */
    static final long SEGMENT_BYTES = 256 << 20;

    /**
     * @param silence the time after which a read from a silent node is aborted
     * @param retry how long to retry without receiving a single record
     * @param firstPause the pause before the second attempt; it doubles with each attempt, up to 2 s
     */
    record Timeout(Duration silence, Duration retry, Duration firstPause) {
        static final Timeout NORMAL =
                new Timeout(Duration.ofSeconds(10), Duration.ofMinutes(2), Duration.ofMillis(100));
    }

    private static final long LONGEST_PAUSE_MILLIS = 2_000;
    /** The maximum number of attempts to read a segment. */
    private static final int MAX_TRIES = 100;
    /**
     * A partition's backup starts again if the binlog no longer has the changes since its last segment. After this many
     * restarts in one run, the partition is read from a single snapshot instead.
     */
    private static final int MAX_RESTARTS = 2;

    private static final String SUMMARY = ".json";

    private final BackupSource source;
    private final BackupStorage storage;
    private final Timeout timeout;
    private final long segmentBytes;
    private final BackupProgress progress;
    private final CountDownLatch stopped = new CountDownLatch(1);

    PartitionBackup(
            BackupSource source, BackupStorage storage, Timeout timeout, long segmentBytes, BackupProgress progress) {
        this.source = source;
        this.storage = storage;
        this.timeout = timeout;
        this.segmentBytes = segmentBytes;
        this.progress = progress;
    }

    void stop() {
        stopped.countDown();
    }

    /** @throws BackupException after {@link #stop} */
    void canStopped() {
        if (stopped.getCount() == 0) {
            throw stopped();
        }
    }

    /**
     * Copies what earlier runs of this backup have not copied yet. Each segment is read back, which verifies it.
     */
    Copy copy(StartedRun begun, Table table, Partition partition) throws IOException {
        var copy = new Copy(begun, table, partition);
        copy.run();
        return copy;
    }

    /**
     * Pauses before the topology is fetched again to find the child of a split. Throws if the backup has made no
     * progress since {@code sinceNanos} for longer than the retry timeout.
     */
    void awaitTopology(long sinceNanos) {
        if (System.nanoTime() - sinceNanos > timeout.retry().toNanos()) {
            throw new BackupException(
                    "a partition was split or a table was replaced, but the topology does not show it; --resume tries again");
        }
        pause(timeout.firstPause().toMillis());
    }

    /** Whether a table is a loaded generation that has replaced the table with this name and creation epoch. */
    static boolean succeeds(Table table, String name, long epoch) {
        return table.getName().equals(name)
                && table.getCreatedEpoch() > epoch
                && !table.getLoadSource().isEmpty();
    }

    void pause(long millis) {
        try {
            if (stopped.await(millis, TimeUnit.MILLISECONDS)) {
                throw stopped();
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw stopped();
        }
    }

    private static BackupException stopped() {
        return new BackupException("the backup was stopped; --resume continues it");
    }

    @FunctionalInterface
    private interface Attempt<T> {
        T run() throws IOException;
    }

    /** The backup of one partition. For one thread at a time. */
    final class Copy implements CutAligner.File {
        private final StartedRun begun;
        private final Table table;
        private final int partition;
        private final CopyState state;
        private final BackupProgress.OfPartition meter;
        private int restarts;

        /** The number of the next segment. */
        private int next;

        // Each received record resets the timeout and the backoff.
        private long lastRecordNanos;
        private int retries;

        Copy(StartedRun begun, Table table, Partition partition) {
            this.begun = begun;
            this.table = table;
            this.partition = partition.getPartition();
            this.state = new CopyState(table, this.partition);
            this.meter = progress.start(partition);
        }

        private void run() throws IOException {
            complete();
            meter.finish();
        }

        PartitionFile file() {
            return state.file();
        }

        @Override
        public BackupEnd end() {
            return state.target();
        }

        @Override
        public BackupEnd probe() throws IOException {
            // Only the end of the stream is needed, so ask for the shortest stream: a single row.
            var request = state.wholePartition().toBuilder().setMaxBytes(1).build();
            return retrying(() -> {
                try (var reading = source.read(table, request)) {
                    BackupBegin begin = null;
                    while (true) {
                        BackupRecord record = receive(reading);
                        begin = checked(begin, record, request);
                        if (record.hasEnd()) {
                            return record.getEnd().toBuilder().clearCursor().build();
                        }
                    }
                }
            });
        }

        @Override
        public OptionalLong firstIndexOf(Predicate<Event> isWanted, long untilIndex) throws IOException {
            var cursor = new BinlogCursor(table.getName(), table.getCreatedEpoch(), partition, file().end());
            var request = cursor.request(0).setUntilIndex(untilIndex).build();
            return retrying(() -> {
                try (var reading = source.read(table, request)) {
                    // If the changes are gone, the extension notices that too, and copies the partition again.
                    boolean hasChanges =
                            !checked(null, receive(reading), request).getWhole();
                    while (hasChanges) {
                        BackupRecord record = receive(reading);
                        var found = record.getEvents().getEventsList().stream()
                                .filter(isWanted)
                                .findFirst();
                        if (found.isPresent()) {
                            return OptionalLong.of(found.get().getIndex());
                        }
                        hasChanges = !record.hasEnd();
                    }
                    return OptionalLong.empty();
                }
            });
        }

        @Override
        public void extendTo(BackupEnd later) throws IOException {
            // An interrupted run may have extended the file to another position.
            for (int number = next; storage.exists(name(number)) || storage.exists(name(number) + SUMMARY); number++) {
                storage.delete(name(number) + SUMMARY);
                storage.delete(name(number));
            }
            state.extendTo(later);
            complete();
        }

        private void complete() throws IOException {
            var trusted = new ArrayList<Segment>();
            while (!state.isComplete()) {
                int number = next++;
                canStopped();
                List<Segment> discarded;
                if (storage.exists(name(number) + SUMMARY)) {
                    var summary = ChecksummedJson.read(storage, name(number) + SUMMARY, Summary.class);
                    meter.resumed(summary.segment());
                    trusted.add(summary.segment());
                    discarded = state.add(summary);
                } else {
                    discarded = addSegment(number);
                }
                if (!discarded.isEmpty()) {
                    trusted.removeAll(Set.copyOf(discarded));
                }
                for (Segment segment : discarded) {
                    storage.delete(name(segment.number()));
                }
            }
            checkExist(trusted);
        }

        /**
         * Copies the segment with this number unless its file exists, and verifies it. Returns the earlier segments
         * that it makes obsolete.
         */
        private List<Segment> addSegment(int number) throws IOException {
            Summary summary = storedSegment(number);
            var discarded = state.add(summary);
            if (!state.isComplete()) {
                // Store the summary, so that a resumed run need not read the segment again.
                ChecksummedJson.create(storage, name(number) + SUMMARY, summary);
            }
            if (!discarded.isEmpty() && restarts++ < MAX_RESTARTS) {
                progress.warn(describe() + " starts again, because the binlog no longer has the changes since its"
                        + " last segment");
            }
            return discarded;
        }

        private Summary storedSegment(int number) throws IOException {
            if (!storage.exists(name(number))) {
                var request = nextRequest();
                Summary written = UploadLost.retrying(() -> retrying(() -> write(request, number)));
                if (ChunkReader.isUnchanged(storage, name(number), written.segment(), bytes -> {})) {
                    return written;
                }
            }
            // The file is corrupt, or another run has written it.
            try (var reader = new ChunkReader(storage, name(number))) {
                return reader.summary(number);
            }
        }

        private ReadPartitionRequest nextRequest() {
            return restarts >= MAX_RESTARTS && !state.isExtending()
                    ? state.wholePartition()
                    : state.nextRequest(segmentBytes);
        }

        private void checkExist(List<Segment> segments) throws IOException {
            for (Segment segment : segments) {
                canStopped();
                if (!storage.exists(name(segment.number()))) {
                    throw new BackupException.Corrupt("'" + storage.locate(name(segment.number()))
                            + "' is missing; leave out --resume to start a new backup");
                }
            }
        }

        private <T> T retrying(Attempt<T> attempt) throws IOException {
            var backoff = new Backoff(timeout.firstPause().toMillis(), LONGEST_PAUSE_MILLIS);
            lastRecordNanos = source.nanoTime();
            for (int tries = 1; ; tries++) {
                try {
                    return attempt.run();
                } catch (AittaException failure) {
                    canStopped();
                    if (failure instanceof Rejected && wasSwitched()) {
                        throw new BackupException.TableReplaced(table.getName());
                    }
                    boolean late = source.nanoTime() - lastRecordNanos
                            >= timeout.retry().toNanos();
                    if (!Failures.isTemporary(failure) || late || tries >= MAX_TRIES) {
                        throw failure;
                    }
                    progress.warn("a segment of " + describe() + " is read again: " + failure.messageWithReason());
                }
                pause(backoff.delay(retries++));
            }
        }

        /** The next generation may lack this partition, and then no response shows the new epoch. */
        private boolean wasSwitched() {
            try {
                return source.topology().getTablesList().stream()
                        .anyMatch(now -> succeeds(now, table.getName(), table.getCreatedEpoch()));
            } catch (AittaException unknown) {
                return false;
            }
        }

        private BackupRecord receive(BackupSource.PartitionRead reading) {
            BackupRecord record = reading.next(timeout.silence());
            lastRecordNanos = source.nanoTime();
            retries = 0;
            canStopped();
            return record;
        }

        private Summary write(ReadPartitionRequest request, int number) throws IOException {
            try (var reading = source.read(table, request);
                    var writer = new ChunkWriter(storage, name(number))) {
                BackupRecord record = receive(reading);
                BackupBegin begin = checked(null, record, request);
                var totals = new SegmentTotals(begin);
                while (true) {
                    meter.read(
                            begin,
                            record,
                            totals.add(record.getEvents().getEventsList()),
                            writer.write(reading.encode(record)));
                    // If the write has waited minutes for the storage, the node has dropped its snapshot, but was not
                    // silent.
                    lastRecordNanos = source.nanoTime();
                    if (record.hasEnd()) {
                        break;
                    }
                    record = receive(reading);
                    checked(begin, record, request);
                }
                if (record.getEnd().getEvents() != totals.events()) {
                    throw new BackupException(
                            "the node's response to reading " + describe() + " holds " + totals.events()
                                    + " events instead of " + record.getEnd().getEvents());
                }
                writer.finish();
                return totals.summary(number, writer.bytes(), writer.checksum(), record.getEnd());
            }
        }

        /** Checks that a record follows the protocol, so that a wrong response is never written to a file. */
        private BackupBegin checked(@Nullable BackupBegin begin, BackupRecord record, ReadPartitionRequest request) {
            boolean expected = begin == null
                    ? record.hasBegin() && matches(record.getBegin(), request)
                    : record.hasEvents()
                            || record.hasEnd()
                                    && record.getEnd().getPosition().getTableEpoch() == begin.getTableEpoch();
            if (!expected) {
                throw new BackupException("the node's response to reading " + describe() + " violates the protocol");
            }
            if (begin == null && record.getBegin().getTableEpoch() != table.getCreatedEpoch()) {
                throw new BackupException.TableReplaced(table.getName());
            }
            return begin == null ? record.getBegin() : begin;
        }

        private boolean matches(BackupBegin begin, ReadPartitionRequest request) {
            return begin.getPartition() == partition
                    && (begin.getWhole()
                            ? begin.getContinued() != request.getCursor().isEmpty()
                            : request.hasAfter() && request.getAfter().getIndex() == begin.getAfterIndex());
        }

        private String name(int segment) {
            return Manifest.fileName(begun.directory(), table.getName(), table.getCreatedEpoch(), partition, segment);
        }

        private String describe() {
            return "partition " + partition + " of table '" + table.getName() + "'";
        }
    }
}
