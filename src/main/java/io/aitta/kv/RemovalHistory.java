package io.aitta.kv;

import com.google.common.hash.Hashing;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import java.util.LinkedHashMap;

/**
 * The versions of the values that the primaries of a node have removed lately. A removed key leaves no row, so without
 * this history EXEC could not tell that a key which was missing at WATCH has been created and removed since.
 *
 * <p>The history is only in memory, and has one capacity for the node. Each partition has a <em>floor</em>: the highest
 * version whose removal may be unknown, because it happened under an earlier primary or was evicted. A WATCH from
 * before the floor counts as violated. So lost history, like a hash collision, can abort a transaction needlessly, but
 * can never let a transaction commit that should have been aborted.
 *
 * <p>Thread-safe.
 */
public final class RemovalHistory {
    /** The heap that one removal takes, in bytes. */
    private static final int REMOVAL_BYTES = 96;

    /**
     * The maximum number of removals to remember. They take 24 MB, and cover 25 s at 10,000 removals a second, while a
     * transaction usually takes milliseconds.
     */
    private static final int MAX_REMOVALS = 250_000;

    /**
     * The removal of a key, or of any keys of a bucket.
     *
     * @param fingerprint identifies the key or the bucket
     * @param version an upper bound for the versions of the removed values
     */
    record Removal(long fingerprint, long version) {
        static Removal ofKey(ByteString key, long version) {
            return new Removal(fingerprintOf(key), version);
        }

        static Removal ofBucket(int bucket, long version) {
            return new Removal(bucket, version);
        }
    }

    /** Comparable, so that keys which were chosen to collide in the hash map still take logarithmic time. */
    private record Id(OfPartition partition, long fingerprint) implements Comparable<Id> {
        @Override
        public int compareTo(Id other) {
            return Long.compare(fingerprint, other.fingerprint);
        }
    }

    private final long capacity;

    /**
     * For each key or bucket, the highest version that was removed from it. The oldest removal comes first.
     */
    @GuardedBy("this")
    private final LinkedHashMap<Id, Long> versions = new LinkedHashMap<>();

    /** @param maxBytes the most heap that the history may take */
    public RemovalHistory(long maxBytes) {
        capacity = Math.min(MAX_REMOVALS, maxBytes / REMOVAL_BYTES);
    }

    /** The heap that the history takes, in bytes. */
    public synchronized long usedBytes() {
        return (long) REMOVAL_BYTES * versions.size();
    }

    /**
     * Begins the history of a new primary. The result need not be closed: its removals are eventually evicted like all
     * others.
     *
     * @param revision the partition's current revision, which becomes the floor
     */
    OfPartition begin(long revision) {
        return new OfPartition(revision);
    }

    private static long fingerprintOf(ByteString key) {
        return Hashing.farmHashFingerprint64().hashBytes(key.toByteArray()).asLong();
    }

    /** The removals of one {@link Evaluator}, or the {@link AppliedRemovals} of one replica. */
    final class OfPartition {
        /**
         * Values up to this version may have been removed without a record here. Invariant: the floor is at most the
         * partition's revision, so a new WATCH is never below it.
         */
        @GuardedBy("RemovalHistory.this")
        private long floor;

        private OfPartition(long floor) {
            this.floor = floor;
        }

        /** Records a removal by an operation whose writes are kept. */
        void add(Removal removal) {
            synchronized (RemovalHistory.this) {
                if (removal.version() <= floor) {
                    return;
                }
                var id = new Id(this, removal.fingerprint());
                Long earlier = versions.remove(id);
                versions.put(id, earlier == null ? removal.version() : Math.max(earlier, removal.version()));
                if (versions.size() > capacity) {
                    var oldest = versions.entrySet().iterator().next();
                    oldest.getKey().partition().raiseFloor(oldest.getValue());
                    versions.remove(oldest.getKey());
                }
            }
        }

        /** Records that any value up to this version may have been removed. */
        void raiseFloor(long version) {
            synchronized (RemovalHistory.this) {
                floor = Math.max(floor, version);
            }
        }

        /**
         * Whether a value that was written to the key after {@code afterRevision} may have been removed. False
         * positives are possible, but false negatives are not.
         */
        boolean mayHaveRemoved(ByteString key, long afterRevision) {
            var ofKey = new Id(this, fingerprintOf(key));
            var ofBucket = new Id(this, KeyHash.bucketOf(key.toByteArray()));
            synchronized (RemovalHistory.this) {
                return floor > afterRevision
                        || versions.getOrDefault(ofKey, 0L) > afterRevision
                        || versions.getOrDefault(ofBucket, 0L) > afterRevision;
            }
        }
    }
}
