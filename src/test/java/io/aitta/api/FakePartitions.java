package io.aitta.api;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.common.PartitionId;
import io.aitta.kv.Blocking;
import io.aitta.kv.DividedRead;
import io.aitta.kv.MemoryState;
import io.aitta.kv.rows.Selection;
import io.aitta.partition.replica.binlog.ChangeLog;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.ChangesReply;
import io.aitta.partition.replica.requests.CountReply;
import io.aitta.partition.replica.requests.GetReply;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.Query;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.Response;
import io.aitta.partition.replica.requests.ScanQuery;
import io.aitta.partition.replica.requests.ScanReply;
import io.aitta.partition.replica.requests.Wait;
import io.aitta.partition.replica.requests.WritePolicy;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.partition.watch.ChangeAccess;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RejectedOutcome;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RedisReply;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * Partitions in memory. They apply operations at once, by the same rules as replicas, unless a test sets other
 * responses.
 */
public final class FakePartitions implements PartitionAccess {
    public record Write(
            PartitionId partition, Operation operation, Acknowledgement acknowledgement, long deadlineNanos) {}

    public record Read(PartitionId partition, int keys, ReadLevel level) {}

    /** The response to a write of a key that the partition has given to a child. */
    public static final WriteReply MISROUTED = new WriteReply.Done(
            Outcome.newBuilder()
                    .setRejected(RejectedOutcome.newBuilder().setReason(ErrorReason.WRONG_PARTITION))
                    .build()
                    .toByteArray(),
            99);

    public final ConcurrentLinkedQueue<Write> writes = new ConcurrentLinkedQueue<>();
    public final ConcurrentLinkedQueue<Read> reads = new ConcurrentLinkedQueue<>();
    public final FakeScans scans = new FakeScans();
    /** If not null, it says where the partitions' logs end. */
    public volatile FakeChanges logs;

    public volatile boolean areLogsUnreachable;
    /** The response to all reads of keys; null to serve them. */
    public volatile Rejection readRejection;

    /** Whether the partitions of a table keep their keys in one place, where its coordinator finds them too. */
    public volatile boolean sharesKeys;

    private final Map<PartitionId, State> states = new ConcurrentHashMap<>();

    /** Called first for each write. If it returns null, the write is applied as usual. */
    public volatile BiFunction<PartitionId, Operation, CompletionStage<WriteReply>> onWrite =
            (partition, operation) -> null;

    /** Called after each {@link #get}. */
    public volatile Runnable afterGet = () -> {};

    /** The level of the last {@link #get}. */
    public volatile ReadLevel lastLevel;

    /** The total size of the values that reads have returned, in bytes. */
    public final AtomicLong valueBytesRead = new AtomicLong();

    public volatile BiFunction<PartitionId, List<byte[]>, CompletionStage<GetReply>> onRead = (partition, keys) -> null;

    /** How far the time of all partitions is ahead of this machine's clock. */
    public volatile long aheadMillis;

    @Override
    public long nowMillis() {
        return System.currentTimeMillis() + aheadMillis;
    }

    /** If set, handles the blocking commands. It gets the observer of the response. */
    public volatile Function<Consumer<WriteReply>, Wait> onAwait;

    @Override
    public Wait await(
            io.aitta.partition.replica.requests.Write command,
            Supplier<DividedRead> precheck,
            long deadlineNanos,
            Consumer<WriteReply> observer) {
        if (onAwait != null) {
            return onAwait.apply(observer);
        }
        var reply = write(command.partition(), command.operation(), Acknowledgement.QUORUM, deadlineNanos)
                .toCompletableFuture()
                .join();
        boolean waits = reply instanceof WriteReply.Done done
                && done.decode().hasRedis()
                && Blocking.isNil(done.decode().getRedis());
        if (!waits) {
            observer.accept(reply);
        }
        // Only a real primary serves waiters.
        return new Wait() {
            @Override
            public boolean hasBegun() {
                return waits;
            }

            @Override
            public void cancel(long cancelDeadlineNanos) {
                if (waits) {
                    observer.accept(new WriteReply.Done(
                            Outcome.newBuilder().setCanceled(true).build().toByteArray(), reply.index()));
                }
            }

            @Override
            public void abandon(long cancelDeadlineNanos) {
                cancel(cancelDeadlineNanos);
            }
        };
    }

    @Override
    public void write(
            List<io.aitta.partition.replica.requests.Write> all,
            Acknowledgement acknowledgement,
            long deadlineNanos,
            WritePolicy policy,
            Consumer<Response> observer) {
        for (int i = 0; i < all.size(); i++) {
            int position = i;
            var one = all.get(i);
            write(one.partition(), one.operation(), acknowledgement, deadlineNanos)
                    .thenAccept(reply -> observer.accept(new Response(position, one.weight(), one.partition(), reply)));
        }
    }

    @Override
    public CompletionStage<WriteReply> write(
            PartitionId partition, byte[] bytes, Acknowledgement acknowledgement, long deadlineNanos) {
        Operation operation;
        try {
            operation = Operation.parseFrom(bytes);
        } catch (InvalidProtocolBufferException e) {
            throw new AssertionError(e);
        }
        writes.add(new Write(partition, operation, acknowledgement, deadlineNanos));
        var other = onWrite.apply(partition, operation);
        if (other != null) {
            return other;
        }
        WriteReply.Done done = state(partition).apply(bytes);
        return CompletableFuture.completedFuture(
                acknowledgement == Acknowledgement.FAST ? new WriteReply.Ordered(done.index()) : done);
    }

    @Override
    public CompletionStage<GetReply> get(
            PartitionId partition, List<GetOperation> gets, ReadLevel level, long deadlineNanos) {
        if (readRejection != null) {
            return CompletableFuture.completedFuture(readRejection);
        }
        if (gets.stream().noneMatch(GetOperation::hasRedis)) {
            reads.add(new Read(partition, gets.size(), level));
            var other = onRead.apply(
                    partition,
                    gets.stream().map(get -> get.getKey().toByteArray()).toList());
            if (other != null) {
                return other;
            }
        }
        lastLevel = level;
        var found = state(partition).getNow(gets);
        afterGet.run();
        return CompletableFuture.completedFuture(found);
    }

    @Override
    public CompletionStage<ScanReply> scan(
            PartitionId partition, ScanQuery query, ReadLevel level, long deadlineNanos) {
        return scans.scan(partition, query, level);
    }

    @Override
    public void release(PartitionId partition, String snapshot) {
        scans.release(snapshot);
    }

    @Override
    public CompletionStage<ChangesReply> changes(
            PartitionId partition, Query.Changes query, ReadLevel level, long deadlineNanos) {
        if (areLogsUnreachable) {
            return CompletableFuture.completedFuture(new Rejection(ErrorReason.NO_QUORUM, "told to"));
        }
        if (logs != null && query.after() == Query.Changes.INDEX_ONLY) {
            var reply = new CompletableFuture<ChangeAccess.Response>();
            logs.where(partition, reply::complete);
            return reply.thenApply(ChangeAccess.Response.RetainedRange.class::cast)
                    .thenApply(kept -> new ChangesReply.RetainedRange(kept.oldestAfter(), kept.index(), kept.slots()));
        }
        if (logs != null && query.after() == Long.MAX_VALUE) {
            return CompletableFuture.completedFuture(logs.end(partition));
        }
        return logs != null && query.longPoll() ? poll(partition, query) : scans.changes(query.after());
    }

    private CompletionStage<ChangesReply> poll(PartitionId partition, Query.Changes query) {
        var response = new CompletableFuture<ChangeAccess.Response>();
        var asked = logs.changes(partition, query.after(), query.span(), query.maxBytes(), response::complete);
        var nothing = new ChangeAccess.Response.Changed(new ChangeLog.Changes(List.of(), query.after()), false);
        return response.completeOnTimeout(nothing, 50, TimeUnit.MILLISECONDS).thenApply(found -> {
            asked.withdraw();
            if (found instanceof ChangeAccess.Response.Changed changed) {
                return new ChangesReply.Page(
                        changed.changes(), changed.changes().lookedAtTo(), 1, 0, null);
            }
            return found instanceof ChangeAccess.Response.RetainedRange kept
                    ? new ChangesReply.RetainedRange(kept.oldestAfter(), kept.index(), kept.slots())
                    : ((ChangeAccess.Response.Rejected) found).rejection();
        });
    }

    @Override
    public CompletionStage<CountReply> count(
            PartitionId partition, Selection selection, ReadLevel level, long deadlineNanos) {
        return scans.count(partition, selection);
    }

    /** From now on, all partitions decline snapshots, for which this fake keeps no states. */
    public void declineSnapshots() {
        var declined = new Rejection(ErrorReason.TOO_MANY_SNAPSHOTS, "told to");
        onWrite = (partition, operation) ->
                operation.getPin().hasSlots() ? CompletableFuture.completedFuture(declined) : null;
    }

    /** Adds a key that scans find. They do not find keys that were written. */
    public void putForScans(String key) {
        scans.put(key, "");
    }

    public WriteReply apply(PartitionId partition, Operation operation) {
        return state(partition).apply(operation.toByteArray());
    }

    /** All that is stored, so that a test can see whether anything changed. */
    public Map<PartitionId, Map<ByteString, StoredValue>> contents() {
        var contents = new ConcurrentHashMap<PartitionId, Map<ByteString, StoredValue>>();
        states.forEach((partition, state) -> contents.put(partition, state.copy()));
        contents.values().removeIf(Map::isEmpty);
        return contents;
    }

    private static long bulkBytes(RedisReply reply) {
        return reply.getKind() == RedisReply.Kind.BULK
                ? reply.getText().size()
                : reply.getElementsList().stream()
                        .mapToLong(FakePartitions::bulkBytes)
                        .sum();
    }

    private State state(PartitionId partition) {
        return states.computeIfAbsent(sharesKeys ? partition.sibling(0) : partition, unused -> new State());
    }

    /** These partitions know no topology. Each owns all slots, and would reject an operation that expects fewer. */
    private static byte[] withoutSlots(byte[] operation) {
        try {
            return Operation.parseFrom(operation).toBuilder()
                    .clearSlots()
                    .build()
                    .toByteArray();
        } catch (InvalidProtocolBufferException e) {
            throw new AssertionError(e);
        }
    }

    /** One partition, with a log entry for each operation. */
    private final class State {
        private final MemoryState stored = new MemoryState();
        private long index;

        synchronized WriteReply.Done apply(byte[] operation) {
            var outcomes = stored.apply(nowMillis(), List.of(withoutSlots(operation)));
            return new WriteReply.Done(outcomes.get(0).toByteArray(), ++index);
        }

        synchronized GetReply.Found getNow(List<GetOperation> gets) {
            long now = nowMillis();
            var outcomes = gets.stream().map(get -> stored.get(get, now)).toList();
            outcomes.forEach(outcome ->
                    valueBytesRead.addAndGet(outcome.getValue().getValue().size() + bulkBytes(outcome.getRedis())));
            return new GetReply.Found(outcomes, index);
        }

        synchronized Map<ByteString, StoredValue> copy() {
            return Map.copyOf(stored.values());
        }
    }
}
