package io.aitta.partition.replica.requests;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.kv.DividedRead;
import io.aitta.kv.leases.LeaseTimers;
import io.aitta.kv.rows.Selection;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.RunRequest;
import io.aitta.proto.v1.ErrorReason;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Access to any partition of the cluster, wherever its replicas are. Thread-safe. The stages never fail: an error is a
 * response. They complete on threads that must not be blocked.
 */
public interface PartitionAccess {
    /** The current time for key expiry, in Unix milliseconds. It may differ from this node's own wall clock. */
    long nowMillis();

    /** The latest time that it may be, from which a time to live counts. It is {@link #nowMillis} unless the clocks disagree. */
    default long latestMillis() {
        return nowMillis();
    }

    /** {@link #nowMillis} in microseconds. */
    default long nowMicros() {
        return nowMillis() * 1_000;
    }

    /** The log index that this node's replica of a partition has applied; -1 if the node has no such replica. */
    default long localAppliedIndex(PartitionId partition) {
        return -1;
    }

    /** The timers of this node's primaries that have leases or mutexes. */
    default Map<PartitionId, LeaseTimers> localLeases() {
        return Map.of();
    }

    /**
     * Applies writes to one table. Each write is applied at most once, and the list as a whole is not atomic. The
     * writes of a {@link Write#connection} to a slot take effect in the order of the calls, across failovers, primary
     * transfers and splits. They are sent again until their deadline if necessary.
     *
     * @param deadlineNanos on the clock of {@link System#nanoTime()}. The responses come shortly after the deadline at
     *     the latest, unless the policy {@linkplain WritePolicy#getsOvertime grants overtime} or
     *     {@linkplain WritePolicy#yieldsAfterFullEntry renews the timeout}
     * @param observer receives the responses in any order, on any thread, possibly before this method returns; must not
     *     block
     */
    void write(
            List<Write> writes,
            Acknowledgement acknowledgement,
            long deadlineNanos,
            WritePolicy policy,
            Consumer<Response> observer);

    /**
     * Like {@link #write(List, Acknowledgement, long, WritePolicy, Consumer)}, but collects all responses, and returns them
     * in the order of their writes.
     */
    default CompletionStage<List<Response>> writeAll(
            List<Write> writes, Acknowledgement acknowledgement, long deadlineNanos) {
        if (writes.isEmpty()) {
            return CompletableFuture.completedFuture(List.of());
        }
        var all = new CompletableFuture<List<Response>>();
        var responses = new ConcurrentLinkedQueue<Response>();
        var missing = new AtomicInteger(writes.stream().mapToInt(Write::weight).sum());
        write(writes, acknowledgement, deadlineNanos, WritePolicy.FAIL_FAST, response -> {
            responses.add(response);
            if (missing.addAndGet(-response.weight()) == 0) {
                all.complete(responses.stream()
                        .sorted(Comparator.comparingInt(Response::position))
                        .toList());
            }
        });
        return all;
    }

    /** Applies one operation to the given partition, whichever slots it owns, and returns the response. */
    default CompletionStage<WriteReply> write(
            PartitionId partition, byte[] operation, Acknowledgement acknowledgement, long deadlineNanos) {
        var reply = new CompletableFuture<WriteReply>();
        write(
                List.of(Write.toPartition(partition, operation)),
                acknowledgement,
                deadlineNanos,
                WritePolicy.FAIL_FAST,
                response -> reply.complete(response.reply()));
        return reply;
    }

    /**
     * Sends an idempotent operation to a partition's primary, once. It need not wait for the node's other writes, and its
     * outcome is kept in no write session.
     */
    default CompletionStage<WriteReply> send(PartitionId partition, byte[] operation, long deadlineNanos) {
        return write(partition, operation, Acknowledgement.QUORUM, deadlineNanos);
    }

    /**
     * Runs a blocking Redis command, in order with the writes. If the command finds no data, it waits at the primary
     * until a write serves it or it is canceled. The wait survives any outage. If the response is an unknown outcome,
     * and a pop later turns out to have taken elements, they are put back.
     *
     * @param precheck a read of the keys that shows whether the command would find nothing. Only called if the keys are in several partitions
     * @param deadlineNanos the deadline for sending the command's first attempt; it does not limit the wait
     * @param observer called once, by any thread; must not block
     */
    Wait await(
            Write command, Supplier<@Nullable DividedRead> precheck, long deadlineNanos, Consumer<WriteReply> observer);

    /**
     * Reads values or runs read-only Redis commands in one partition. Each get sees a single point in time. Plain
     * values are all read at the same point in time, until their total size exceeds
     * {@link io.aitta.kv.Queries#maxBytes}.
     */
    CompletionStage<GetReply> get(PartitionId partition, List<GetOperation> gets, ReadLevel level, long deadlineNanos);

    /**
     * As {@link #get}, but may serve only the first gets, at least one, if they are slow or their results are large.
     *
     * <p>If all gets are served, the stage may complete on an event loop of the transport. The caller may then only build
     * its response and pass it on. It must not begin another read there, which could wait for this node's disk.
     */
    default CompletionStage<GetReply> getFirst(
            PartitionId partition, List<GetOperation> gets, ReadLevel level, long deadlineNanos) {
        return get(partition, gets, level, deadlineNanos);
    }

    /**
     * Serves strong reads of any partitions as of one instant: see {@link io.aitta.kv.WatermarkReader}.
     *
     * @param table any partition of the table
     */
    default CompletionStage<SpanningReply> readAcross(PartitionId table, List<DividedRead> reads, long deadlineNanos) {
        return CompletableFuture.completedFuture(SpanningReply.DECLINED);
    }

    /** As {@link #get}, for plain values only. */
    default CompletionStage<GetReply> read(
            PartitionId partition, List<byte[]> keys, ReadLevel level, long deadlineNanos) {
        var gets = new ArrayList<GetOperation>(keys.size());
        for (byte[] key : keys) {
            gets.add(GetOperation.newBuilder()
                    .setKey(UnsafeByteOperations.unsafeWrap(key))
                    .build());
        }
        return get(partition, gets, level, deadlineNanos);
    }

    /**
     * Reads a page of a scan. The read level only matters for the first page, because later pages use the same
     * snapshot.
     */
    CompletionStage<ScanReply> scan(PartitionId partition, ScanQuery query, ReadLevel level, long deadlineNanos);

    /** Makes this node reject reads at a snapshot of a table, whose close is on its way to the replicas. */
    default void closing(PartitionId anyOfTable, ByteString snapshot) {}

    /**
     * Asks a partition's primary for the state that it has just pinned, without any values. TOO_MANY_SNAPSHOTS if it has declined.
     *
     * @param index of the log entry with the pin, or a later one
     */
    default CompletionStage<PinnedReply> pinned(
            PartitionId partition, ByteString name, long index, long deadlineNanos) {
        return CompletableFuture.completedFuture(new Rejection(ErrorReason.INTERNAL, "snapshots are not available"));
    }

    /** Reads changes from a replica's binlog, for watches and incremental backups. */
    CompletionStage<ChangesReply> changes(
            PartitionId partition, Query.Changes query, ReadLevel level, long deadlineNanos);

    /** Closes the snapshot of a scan early. This is optional, because unused snapshots are closed after a while. */
    default void release(PartitionId partition, String snapshot) {}

    /** Estimates the number and the size of the selected keys. WRONG_PARTITION if the partition lacks any of the slots. */
    CompletionStage<CountReply> count(PartitionId partition, Selection selection, ReadLevel level, long deadlineNanos);

    /** Runs a command on a search index of the primary, which then includes every acknowledged write. */
    default CompletionStage<SearchReply> search(PartitionId partition, Query.Search query, long deadlineNanos) {
        return CompletableFuture.completedFuture(new Rejection(ErrorReason.INTERNAL, "searches are not available"));
    }

    /**
     * Reads stored rows, or their totals, for a load.
     *
     * @param node the node whose replica should serve the read, from whatever it has applied. Empty for a strong read
     */
    default CompletionStage<RunReply> readRun(
            PartitionId partition, RunRequest request, Optional<NodeId> node, long deadlineNanos) {
        return CompletableFuture.completedFuture(new Rejection(ErrorReason.INTERNAL, "loads are not available"));
    }
}
