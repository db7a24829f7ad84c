package io.aitta.partition.replica.requests;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.DividedRead;
import io.aitta.kv.Operations;
import io.aitta.kv.rows.Selection;
import io.aitta.kv.types.Value;
import io.aitta.partition.replica.binlog.ChangeLog;
import io.aitta.platform.metrics.WriteStages;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RedisRequest;
import io.aitta.proto.record.v1.RejectionCause;
import io.aitta.proto.record.v1.RunRequest;
import io.aitta.proto.record.v1.RunResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.TurnNumber;
import io.aitta.storage.rocksdb.ReplicaStore;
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
    /** How fresh a read must be. */
    sealed interface ReadLevel {
        ReadLevel STRONG = new Strong();
        /** Reads what the chosen replica has applied, however old it is. */
        ReadLevel EVENTUAL = new Eventual(0);

        /** Linearizable: from the primary, under its lease. */
        record Strong() implements ReadLevel {}

        /**
         * From any replica that has applied the log up to {@code index}; if no replica reaches that index in time, the
         * read goes to the primary. This is session consistency: {@code index} is the highest log index that the
         * client's read session has seen.
         */
        record Session(long index) implements ReadLevel {}

        /** @param maxStalenessMillis the read sees everything that was committed at least this long ago; 0: no limit */
        record Eventual(long maxStalenessMillis) implements ReadLevel {}

        /**
         * For watches: from any replica that has applied the log up to {@code index} and still receives new entries. If
         * there is no such replica, from the primary.
         */
        record Live(long index) implements ReadLevel {}
    }

    /** When a write is acknowledged. */
    enum Acknowledgement {
        /** After a majority has the write on disk and the primary has applied it. */
        QUORUM,
        /**
         * After the primary has it on disk. It is lost if the primary is lost before a majority has it. A write that
         * is rejected gets its response as with {@link #QUORUM}.
         */
        FAST
    }

    /** How a lane treats the writes of one call when they cannot proceed at once. */
    enum WritePolicy {
        /** For a request whose client has chosen its deadline and can try another node, as at the gRPC port. */
        FAIL_FAST,

        /**
         * For a caller that has no other node to try, and no other writes to these partitions in progress: a pipeline
         * at the Redis port, or a blocking command. The client has set no deadline. The node applies a timeout of its
         * own, which only serves to detect a lack of progress.
         */
        KEEP_TRYING;

        /** Whether the writes are retried until their deadline during an outage, instead of failing at once. */
        public boolean waitsOutOutage() {
            return this == KEEP_TRYING;
        }

        /**
         * Whether the call yields to later calls whenever its writes have filled a log entry, so that a long pipeline
         * does not starve other clients. The timeout of the call's remaining writes then restarts.
         */
        public boolean yieldsAfterFullEntry() {
            return this == KEEP_TRYING;
        }

        /**
         * Whether the writes may exceed their deadline while the primary runs {@linkplain Write#hasScript a script}, or
         * prefetches their rows.
         */
        public boolean getsOvertime() {
            return this == KEEP_TRYING;
        }

        /** Whether the call counts as a connection of its own, whatever the {@link Write#connection} of its writes. */
        public boolean isOwnConnection() {
            return this == KEEP_TRYING;
        }

        /**
         * Whether the call's writes take effect in their order even if they belong to several partitions. They then all
         * go to the table's coordinator, if the table has one.
         */
        public boolean keepsOrderAcrossPartitions() {
            return this == KEEP_TRYING;
        }
    }

    sealed interface WriteReply {
        /** The log index of the write; 0 if it was rejected or its outcome is unknown. */
        default long index() {
            return 0;
        }

        /**
         * The write is committed and applied.
         *
         * @param outcome a serialized {@code aitta.record.v1.Outcome}, which may say that the operation was rejected
         * @param index log index of the write
         * @param stages how long each stage took, for slow writes; else null
         */
        record Done(byte[] outcome, long index, @Nullable WriteStages stages) implements WriteReply {
            public Done(byte[] outcome, long index) {
                this(outcome, index, null);
            }

            /** Whether the outcome is of this kind, without decoding it. */
            public boolean is(Outcome.KindCase kind) {
                return Operations.kindOf(outcome) == kind;
            }

            /** Whether the partition has rejected the write because it does not own its slots. */
            public boolean isMisrouted() {
                return is(Outcome.KindCase.REJECTED)
                        && decode().getRejected().getReason() == ErrorReason.WRONG_PARTITION;
            }

            public Outcome decode() {
                try {
                    return Outcome.parseFrom(outcome);
                } catch (InvalidProtocolBufferException corrupt) {
                    throw new IllegalStateException("an outcome does not decode", corrupt);
                }
            }
        }

        /**
         * Acknowledges a {@link Acknowledgement#FAST} write: it is in the primary's log at this index, but may still be
         * lost.
         */
        record Ordered(long index) implements WriteReply {}

        /** The write may have happened, or may still happen. */
        record Unknown(String message) implements WriteReply {}
    }

    sealed interface GetReply {
        /**
         * The outcomes of the gets, in the order of the gets. After {@link PartitionAccess#getFirst}, only the first
         * gets may have one.
         *
         * @param index no value that was read is newer than the log entry at this index
         */
        record Found(List<GetOutcome> outcomes, long index) implements GetReply {
            /** The value of the get at this position, from 0; empty if its key is missing. */
            public Optional<Value> value(int position) {
                var outcome = outcomes.get(position);
                return outcome.hasValue() ? Optional.of(Value.of(outcome.getValue())) : Optional.empty();
            }
        }
    }

    /**
     * The response to a request of any kind that has had no effect.
     *
     * @param reason what clients are told
     * @param cause distinguishes the cases that share a reason, for the node that has sent the request
     */
    record Rejection(ErrorReason reason, RejectionCause cause, String message)
            implements WriteReply, GetReply, SpanningReply, ScanReply, ChangesReply, CountReply, SearchReply, RunReply {
        public Rejection(ErrorReason reason, String message) {
            this(reason, RejectionCause.SAME_AS_REASON, message);
        }

        public Rejection(RejectionCause cause, String message) {
            this(reasonFor(cause), cause, message);
        }

        /** Clients and older nodes decide by these reasons whether to retry, so they must not change. */
        private static ErrorReason reasonFor(RejectionCause cause) {
            return switch (cause) {
                case STORE_UNREADABLE, WAITERS_FORGOTTEN, RESPONSE_LOST -> ErrorReason.NO_PRIMARY;
                case LOCK_WAIT_ENDED, ATTEMPT_WITHDRAWN -> ErrorReason.DEADLINE_EXCEEDED;
                case SAME_AS_REASON, REJECTION_CAUSE_UNSPECIFIED, UNRECOGNIZED ->
                    throw new IllegalArgumentException(cause + " implies no reason");
            };
        }

        /**
         * The rejection when too few nodes can be reached.
         *
         * @param stalled the unreachable nodes whose disks hang; may be empty
         * @param message says which nodes are missing
         */
        public static Rejection unreachable(List<NodeId> stalled, String message) {
            return stalled.isEmpty()
                    ? new Rejection(ErrorReason.NO_QUORUM, message)
                    : new Rejection(ErrorReason.DISK_STALLED, "the disks of " + stalled + " hang, so " + message);
        }
    }

    /**
     * A write operation, with the information that is needed to route it.
     *
     * @param partition the partition that the caller expects to own the slots. If a split has moved the slots, the
     *     write is routed to their new owner
     * @param slots a range that contains the hash slots of the operation's declared keys; null if the operation is for {@code partition} itself,
     *     whichever slots that owns
     * @param isDivisible whether each partition that owns some of the slots gets the operation. If false, and the slots
     *     belong to several partitions, the write goes to the table's coordinator. Without a coordinator, it is
     *     rejected with CROSS_SLOT
     * @param operation a serialized {@code aitta.record.v1.Operation}; the caller has checked its size, and must not change it
     * @param connection identifies the client connection; any number will do. A write that waits for the disk holds up
     *     only the later writes with the same number
     * @param scripts a hash of the scripts that the operation runs; 0 if it runs none
     */
    record Write(
            PartitionId partition,
            @Nullable SlotRange slots,
            boolean isDivisible,
            byte[] operation,
            int connection,
            int scripts) {
        /** A write that the node itself makes, not a client. Such writes have connection number 0. */
        public Write(PartitionId partition, @Nullable SlotRange slots, boolean isDivisible, byte[] operation) {
            this(partition, slots, isDivisible, operation, 0, 0);
        }

        public Write from(int otherConnection) {
            return new Write(partition, slots, isDivisible, operation, otherConnection, scripts);
        }

        /** The same write, marked with the scripts that its request runs, if any. */
        public Write withScriptsOf(RedisRequest request) {
            int hash = 0;
            for (var command : request.getCommandsList()) {
                if (command.hasScript()) {
                    hash = (31 * hash + command.getScript().getSha().hashCode()) | 1;
                }
            }
            return hash == scripts ? this : new Write(partition, slots, isDivisible, operation, connection, hash);
        }

        /**
         * Whether the operation runs a script, which may use undeclared keys, and may take longer than its deadline: see
         * {@link io.aitta.kv.space.TimeLimit}.
         */
        public boolean hasScript() {
            return scripts != 0;
        }

        /** @param slot the hash slot of the operation's keys; negative if the keys may be in any slots */
        public static Write toKeys(PartitionId partition, int slot, byte[] operation) {
            return toKeys(partition, slot < 0 ? SlotRange.ALL : SlotRange.of(slot), operation);
        }

        public static Write toKeys(PartitionId partition, SlotRange slots, byte[] operation) {
            return new Write(partition, slots, false, operation);
        }

        public static Write toAllKeys(PartitionId partition, SlotRange slots, byte[] operation) {
            return new Write(partition, slots, true, operation);
        }

        public static Write toPartition(PartitionId partition, byte[] operation) {
            return new Write(partition, null, false, operation);
        }

        /**
         * The total {@link Response#weight} of all responses to this write: its number of slots if it is divisible, and
         * otherwise 1. A caller has all responses when their weights add up to this value.
         */
        public int weight() {
            return isDivisible && slots != null ? slots.last() - slots.first() + 1 : 1;
        }
    }

    /**
     * One partition's response to a write. A write that was divided among several partitions gets several responses.
     *
     * @param position the index of the write in the list that the caller passed
     * @param weight the part of {@link Write#weight} that this response accounts for
     */
    record Response(int position, int weight, PartitionId partition, WriteReply reply) {}

    /** The handle of a blocking Redis command in progress, such as BLPOP. */
    interface Wait {
        /** Whether the command is blocked: its first attempt has found no data. */
        boolean hasBegun();

        /**
         * Ends the wait. The response is then {@code Outcome.canceled}, or the command's result if a write has served
         * the command first.
         *
         * @param deadlineNanos if the primary cannot be reached by this time, the outcome is unknown
         */
        void cancel(long deadlineNanos);

        /**
         * Cancels the wait, and promises that its result has reached no client and never will. Any elements that a
         * blocking pop has removed, or removes later, are then put back. May be called before or after the response,
         * and more than once.
         *
         * @param deadlineNanos as for {@link #cancel}
         */
        void abandon(long deadlineNanos);
    }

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
     * @param precheck see {@link DividedRead#ofPrecheck}. Only called if the keys are in several partitions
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
     * <p>If another node serves all gets, the stage completes on an event loop of the transport. The caller may then only build
     * its response and pass it on. It must not begin another read there, which could wait for this node's disk.
     */
    default CompletionStage<GetReply> getFirst(
            PartitionId partition, List<GetOperation> gets, ReadLevel level, long deadlineNanos) {
        return get(partition, gets, level, deadlineNanos);
    }

    sealed interface SpanningReply {
        /**
         * None of the reads was served. The caller must send the first read to its partition, or to the table's
         * coordinator.
         */
        SpanningReply DECLINED = new Served(List.of(), Map.of());

        /**
         * @param outcomes the outcomes of a prefix of the reads
         * @param indexes for each partition, a log index such that nothing that was read there is newer
         */
        record Served(List<Outcome> outcomes, Map<Integer, Long> indexes) implements SpanningReply {}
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
     * A request for one page of a scan of one partition.
     *
     * @param selection if the snapshot lacks any of its slots, the response is WRONG_PARTITION
     * @param tag only keys with this hash tag; null: all keys
     * @param after the key after which to continue; null: start at the beginning of the span
     * @param maxRows at least 1
     * @param snapshot names the snapshot of the previous page; empty: take a new snapshot
     * @param relaxed continue with a newer snapshot if the snapshot of the previous page is closed
     * @param everything return all rows, as {@link ReplicaStore.View#everything} does; {@code after} is then the {@code next}
     *     of the previous page, tag and {@code keysOnly} are ignored, and the snapshot may lack slots of the selection
     */
    record ScanQuery(
            Selection selection,
            @Nullable ByteString tag,
            @Nullable ByteString after,
            int maxRows,
            int maxBytes,
            boolean keysOnly,
            String snapshot,
            boolean relaxed,
            boolean everything)
            implements Query {
        public ScanQuery withNewSnapshot() {
            return new ScanQuery(selection, tag, after, maxRows, maxBytes, keysOnly, "", relaxed, everything);
        }
    }

    /** The response to a query that {@code BulkReads} serves. */
    sealed interface BulkReply {}

    sealed interface ScanReply extends BulkReply {
        /**
         * @param rows the rows; {@code next} is null at the end of the partition. The snapshot is then kept for a few seconds,
         *     so that the same page can be read again
         * @param snapshot names the snapshot, for the next page
         * @param index the log index of the snapshot
         * @param term the term of the entry at that index
         * @param timestampMillis the timestamp that the primary gave the newest write in the snapshot, in Unix
         *     milliseconds
         * @param slots the slots that the partition owns in the snapshot
         * @param executionNanos for how long the replica has read the page; 0 if unknown
         */
        record Page(
                ReplicaStore.Page rows,
                String snapshot,
                long index,
                long term,
                long timestampMillis,
                SlotRange slots,
                long executionNanos)
                implements ScanReply {
            public Page(
                    ReplicaStore.Page rows,
                    String snapshot,
                    long index,
                    long term,
                    long timestampMillis,
                    SlotRange slots) {
                this(rows, snapshot, index, term, timestampMillis, slots, 0);
            }
        }
    }

    /**
     * Reads a page of a scan. The read level only matters for the first page, because later pages use the same
     * snapshot.
     */
    CompletionStage<ScanReply> scan(PartitionId partition, ScanQuery query, ReadLevel level, long deadlineNanos);

    sealed interface ChangesReply extends BulkReply {
        /**
         * @param changes the changes that were found. More may follow if {@code changes.lookedAtTo()} is less than
         *     {@code index}
         * @param index the index up to which the replica had applied the log
         * @param term the term of the entry at that index
         * @param timestampMillis the timestamp that the primary gave the newest write up to that index, in Unix
         *     milliseconds
         * @param slots the slots that the partition owned at that index
         * @param fence the newest turn of the table's coordinator at that index; the default instance if there was none
         * @param isLocked whether that turn held locks
         */
        record Page(
                ChangeLog.Changes changes,
                long index,
                long term,
                long timestampMillis,
                SlotRange slots,
                TurnNumber fence,
                boolean isLocked)
                implements ChangesReply {
            /** A page of a partition that no transaction across partitions has reached. */
            public Page(ChangeLog.Changes changes, long index, long term, long timestampMillis, SlotRange slots) {
                this(changes, index, term, timestampMillis, slots, TurnNumber.getDefaultInstance(), false);
            }

            public boolean hasFence() {
                return !fence.equals(TurnNumber.getDefaultInstance());
            }
        }

        /**
         * The response if the requested changes are no longer retained, or to {@link Query.Changes#INDEX_ONLY}: the
         * replica has the changes after {@code oldestAfter}, up to {@code index}.
         */
        record RetainedRange(long oldestAfter, long index, SlotRange slots) implements ChangesReply {}
    }

    /** Reads changes from a replica's binlog, for watches and incremental backups. */
    CompletionStage<ChangesReply> changes(
            PartitionId partition, Query.Changes query, ReadLevel level, long deadlineNanos);

    /** Closes the snapshot of a scan early. This is optional, because unused snapshots are closed after a while. */
    default void release(PartitionId partition, String snapshot) {}

    sealed interface CountReply extends BulkReply {
        record Counted(ReplicaStore.Estimate estimate, long index) implements CountReply {}
    }

    /** Estimates the number and the size of the selected keys. WRONG_PARTITION if the partition lacks any of the slots. */
    CompletionStage<CountReply> count(PartitionId partition, Selection selection, ReadLevel level, long deadlineNanos);

    sealed interface SearchReply extends BulkReply {
        /** @param reply may be an error */
        record Answered(RedisReply reply) implements SearchReply {}
    }

    /** Runs a command on a search index of the primary, which then includes every acknowledged write. */
    default CompletionStage<SearchReply> search(PartitionId partition, Query.Search query, long deadlineNanos) {
        return CompletableFuture.completedFuture(new Rejection(ErrorReason.INTERNAL, "searches are not available"));
    }

    sealed interface RunReply extends BulkReply {
        record Read(RunResponse response) implements RunReply {}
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
