package io.aitta.tools.transfer.redis;

import com.google.protobuf.ByteString;
import io.aitta.common.Invariant;
import io.aitta.common.KeyHash;
import io.aitta.proto.v1.Event;
import io.aitta.redis.codec.ListIndexes;
import io.aitta.tools.transfer.ClusterClock;
import io.aitta.tools.transfer.redis.RedisExporter.Mode;
import java.io.IOException;
import java.util.HashMap;
import java.util.Map;

/**
 * The copy of a table in Redis, as one session knows it. A failure discards this object, and the next session
 * continues from the {@link ExportState} in Redis.
 */
final class RedisCopy {
    final RedisAddress address;
    final RedisDatabase redis;

    /** The indexes of lists, as of the positions in {@link #state}, or as of {@link #copiedAt}. */
    final ListIndexes lists = new ListIndexes();

    /** The outdated keys that were copied before the current pass, with the log index of the copy. */
    private final Map<ByteString, Long> copiedAt = new HashMap<>();

    private final ExportProgress progress;

    /** Invariant: Redis has confirmed this state, together with all changes up to its positions. */
    private ExportState state;

    private RedisCopy(RedisAddress address, RedisDatabase redis, ExportState state, ExportProgress progress) {
        this.address = address;
        this.redis = redis;
        this.state = state;
        this.progress = progress;
    }

    /** Begins an export, or takes over the one that the database has. */
    static RedisCopy open(
            ExportedTable table,
            RedisAddress address,
            RedisDatabase redis,
            Mode mode,
            boolean resume,
            ExportProgress progress)
            throws IOException {
        var start = table.initialState(mode, redis.checkServer());
        if (!progress.hasBegun()) {
            redis.checkClock(new ClusterClock(table.client()));
        }
        var stored = redis.open();
        if (stored.isPresent()) {
            requireResumable(address, stored.get(), start, resume || mode == Mode.FINISH || progress.hasBegun());
        } else if (progress.hasBegun()) {
            throw redis.stateLost();
        } else if (mode == Mode.FINISH) {
            throw new TransferFailure(address + " has no export to finish. If an earlier --finish was interrupted,"
                    + " --verify shows whether Redis equals the table. Otherwise start an export with --follow");
        } else if (!redis.isEmpty()) {
            throw new TransferFailure(address + " is not empty; give another database, as in redis://host/1, or delete"
                    + " its keys with FLUSHDB once no 'import --follow' reads from it");
        }
        var next = stored.orElse(start);
        // An interrupted copy may have left a part of a large key.
        redis.deleteStagingKey();
        redis.commit(next);
        progress.committed(next);
        if (stored.isPresent() && !next.hasAllSlots()) {
            // An interrupted copy may have left some keys of the next partition in Redis. Delete them.
            redis.deleteAll(key -> KeyHash.slotOf(key.toByteArray()) >= next.nextSlot());
        }
        return new RedisCopy(address, redis, next, progress);
    }

    private static void requireResumable(RedisAddress address, ExportState stored, ExportState start, boolean resumes) {
        if (!stored.table().equals(start.table())) {
            throw new TransferFailure(address + " has an export of table '" + stored.table()
                    + "'; give that table with --table, or another database");
        } else if (!stored.clusterId().equals(start.clusterId()) || stored.tableEpoch() != start.tableEpoch()) {
            throw new TransferFailure(address + " has an export from another cluster, or from an earlier table '"
                    + start.table() + "', which was merged, replaced or dropped since" + RedisDatabase.START_AGAIN);
        } else if (!resumes || stored.follows() != start.follows()) {
            throw new TransferFailure(address + " has an export that is not finished; continue it with "
                    + (stored.follows() ? "'--follow --resume' or --finish" : "--resume, and without --follow"));
        }
    }

    ExportState state() {
        return state;
    }

    /** Applies the pending edits and stores the state, atomically. A key whose edit Redis rejects is outdated again. */
    void commit(ExportState next) throws IOException {
        redis.commit(next).keySet().forEach(copiedAt::remove);
        state = next;
        progress.committed(next);
    }

    /** Notes that an outdated key was copied as of a log index. */
    void copiedAgain(ByteString key, long index) {
        Invariant.check(state.hasAllSlots(), "a key is copied again before all partitions are copied");
        copiedAt.put(key, index);
    }

    /**
     * Whether a change is already included in the new copy of an outdated key. This holds across splits too, because a
     * child's log continues the indexes of its parent.
     */
    boolean isInCopy(Event change, ByteString key) {
        return change.getIndex() <= copiedAt.getOrDefault(key, 0L);
    }

    /** Ends a pass. The positions have passed the new copies of outdated keys, so these keys are up to date. */
    void endPass() throws IOException {
        redis.markUpToDate(copiedAt.keySet());
        copiedAt.clear();
    }

    /** Deletes the state from Redis, after which the export cannot be resumed. */
    void release() throws IOException {
        Invariant.check(state.hasAllSlots() && copiedAt.isEmpty(), "an export ends although Redis lacks keys");
        redis.release();
    }
}
