package io.aitta.tools.backup;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.proto.v1.BackupBegin;
import io.aitta.proto.v1.BackupRecord;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.Partition;
import io.aitta.tools.backup.Manifest.Segment;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;

/**
 * The progress of a backup, aggregated across its threads. Thread-safe.
 *
 * <p>The final size is an estimate. A partition is first assumed to be as large as its store. Once enough of its keys
 * have been read, its size is extrapolated from their position. The store sizes of the partitions that have
 * not started are scaled by the ratio seen in those that have.
 */
public final class BackupProgress {
    /**
     * @param events the keys and changes that were read, including those of failed attempts
     * @param bytes the number of bytes that were written, including those of failed attempts
     * @param done the bytes that were written, plus those that were shipped or verified
     * @param total the estimate of {@code done} at the end
     */
    public record State(int partitionsDone, int partitions, long events, long bytes, long done, long total) {}

    private record Id(String table, int partition) {}

    private final Consumer<State> listener;
    private final Consumer<String> warnings;

    @GuardedBy("this")
    private final Map<Id, Long> storeBytes = new HashMap<>();

    @GuardedBy("this")
    private int partitions;

    @GuardedBy("this")
    private int partitionsDone;

    @GuardedBy("this")
    private long events;

    @GuardedBy("this")
    private long bytes;

    // These two count the work on the log, and on the full backup that the log continues.
    @GuardedBy("this")
    private long bytesToVerify;

    @GuardedBy("this")
    private long bytesVerified;

    @GuardedBy("this")
    private long storeBytesOfAll;

    @GuardedBy("this")
    private long storeBytesOfStarted;

    @GuardedBy("this")
    private long expectedBytesOfStarted;

    BackupProgress(Consumer<State> listener, Consumer<String> warnings) {
        this.listener = listener;
        this.warnings = warnings;
    }

    /** @param loaded the partitions of the backup, with their load as far as it is known */
    synchronized void expect(List<Partition> loaded) {
        for (var partition : loaded) {
            storeBytes.put(idOf(partition), partition.getLoad().getStoreBytes());
            storeBytesOfAll += partition.getLoad().getStoreBytes();
        }
    }

    private static Id idOf(Partition partition) {
        return new Id(partition.getTable(), partition.getPartition());
    }

    synchronized void begin(int ofPartitions) {
        partitions = ofPartitions;
        inform();
    }

    synchronized void willVerify(long moreBytes) {
        bytesToVerify += moreBytes;
    }

    synchronized void verified(long moreBytes) {
        bytesVerified += moreBytes;
        inform();
    }

    synchronized OfPartition start(Partition partition) {
        long size = storeBytes.getOrDefault(idOf(partition), 0L);
        storeBytesOfStarted += size;
        expectedBytesOfStarted += size;
        return new OfPartition(new SlotRange(partition.getFirstSlot(), partition.getLastSlot()), size);
    }

    synchronized void warn(String sentence) {
        warnings.accept(sentence);
    }

    @GuardedBy("this")
    private void inform() {
        double scale = storeBytesOfStarted == 0 ? 1 : (double) expectedBytesOfStarted / storeBytesOfStarted;
        long expected = expectedBytesOfStarted + Math.round(scale * (storeBytesOfAll - storeBytesOfStarted));
        listener.accept(
                new State(partitionsDone, partitions, events, bytes, bytes + bytesVerified, expected + bytesToVerify));
    }

    /** The progress of one partition. A position is the bucket of a key. */
    final class OfPartition {
        private static final long NONE = -1;

        private final SlotRange slots;

        private long written;

        private long expected;

        // The first position that was read, and the bytes written by then. The size is extrapolated from this point.
        private long firstPosition = NONE;
        private long writtenAtFirstPosition;

        private OfPartition(SlotRange slots, long expected) {
            this.slots = slots;
            this.expected = expected;
        }

        /** Counts a segment that an earlier run has written. */
        void resumed(Segment segment) {
            add(segment.events(), segment.bytes(), expected);
        }

        /** Counts a record that was written, and updates the estimate of the partition's size. */
        void read(BackupBegin begin, BackupRecord record, long keysOrChanges, long fileBytes) {
            if (record.hasBegin() && begin.getWhole() && !begin.getContinued()) {
                firstPosition = NONE;
            }
            var all = record.getEvents().getEventsList();
            long estimate = expected;
            if (!all.isEmpty()) {
                Event last = all.get(all.size() - 1);
                if (begin.getWhole() && last.getKind() != Event.Kind.KIND_FIELDS_CHANGED) {
                    estimate = extrapolate(KeyHash.bucketOf(last.getKey().toByteArray()), slots.lastBucket() + 1);
                }
            }
            add(keysOrChanges, fileBytes, estimate);
        }

        private long extrapolate(long position, long end) {
            if (firstPosition == NONE) {
                firstPosition = position;
                writtenAtFirstPosition = written;
            }
            if (position <= firstPosition || end < position) {
                return expected;
            }
            double bytesPerPosition = (double) (written - writtenAtFirstPosition) / (position - firstPosition);
            return written + Math.round(bytesPerPosition * (end - position));
        }

        void finish() {
            synchronized (BackupProgress.this) {
                partitionsDone++;
                add(0, 0, written);
            }
        }

        private void add(long moreEvents, long moreBytes, long estimate) {
            synchronized (BackupProgress.this) {
                events += moreEvents;
                bytes += moreBytes;
                written += moreBytes;
                expectedBytesOfStarted -= expected;
                expected = Math.max(written, estimate);
                expectedBytesOfStarted += expected;
                inform();
            }
        }
    }
}
