package io.aitta.integrations.serial;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.common.PartitionId;
import io.aitta.kv.Evaluator;
import io.aitta.kv.EvaluatorBuilder;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.v1.RedisReply;
import io.aitta.storage.rocksdb.Corruption;
import io.aitta.storage.rocksdb.ReplicaStore;
import io.aitta.storage.rocksdb.RocksStore;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/**
 * What a primary's thread does for a batch of writes: it evaluates the batch, and applies the log entry to the row cache
 * and the store. There is no socket, no Raft and no binlog. Not thread-safe.
 */
final class SerialPartition implements AutoCloseable {
    static final long NOW_MILLIS = 1_800_000_000_000L;

    /** The sizes of the caches are about those of a node with a heap of 1 GiB. */
    private static final long CACHE_BYTES = 128 << 20;

    /** A node's sweeper asks for the next expiry time. The store then knows where its expiry indexes start. */
    private static final int SWEEP_EVERY_ENTRIES = 1_000;

    private static final ByteString LANE = ByteString.copyFromUtf8("the lane's client id");

    private final RocksStore store;
    private final ReplicaStore replica;
    private final Evaluator evaluator;
    private long entries;

    SerialPartition(Path directory) {
        store = RocksStore.open(
                directory, CACHE_BYTES, CACHE_BYTES, CACHE_BYTES, Duration.ofSeconds(5)::toNanos, new Corruption());
        replica = store.replica(new PartitionId("t", 1, 0));
        evaluator = new EvaluatorBuilder(replica.rows(), replica.applyState()).build();
    }

    /** Writes the operations in as few log entries as the evaluator allows, and returns their serialized outcomes. */
    List<byte[]> write(List<byte[]> operations) {
        var outcomes = new ArrayList<byte[]>(operations.size());
        while (outcomes.size() < operations.size()) {
            outcomes.addAll(writeEntry(operations.subList(outcomes.size(), operations.size())));
        }
        return outcomes;
    }

    /** The clock advances by a millisecond for each entry. */
    private List<byte[]> writeEntry(List<byte[]> operations) {
        var stamp = SessionStamp.newBuilder()
                .setClientId(LANE)
                .setSequence(++entries)
                .setAcknowledgedBelow(entries)
                .setStartedMillis(NOW_MILLIS);
        var request = new Evaluator.Request(stamp.build(), operations);
        var result = evaluator.evaluate(List.of(request), NOW_MILLIS + entries, Long.MAX_VALUE, Integer.MAX_VALUE);
        replica.apply(entries, 1, evaluator.decode(result.entry()));
        evaluator.applied();
        if (entries % SWEEP_EVERY_ENTRIES == 1) {
            replica.nextExpiryMillis();
        }
        return result.outcomes();
    }

    /** Like {@link #write}, but throws unless every operation has succeeded. */
    List<RedisReply> writeChecked(List<byte[]> operations) {
        return write(operations).stream().map(SerialPartition::replyOf).toList();
    }

    private static RedisReply replyOf(byte[] serialized) {
        try {
            var outcome = Outcome.parseFrom(serialized);
            if (!outcome.hasRedis() || outcome.getRedis().getKind() == RedisReply.Kind.ERROR) {
                throw new IllegalStateException("an operation has failed: " + outcome);
            }
            return outcome.getRedis();
        } catch (InvalidProtocolBufferException e) {
            throw new IllegalStateException(e);
        }
    }

    @Override
    public void close() {
        evaluator.close();
        store.close();
    }
}
