package io.aitta.partition.routing;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.kv.Operations;
import io.aitta.kv.Queries;
import io.aitta.partition.replica.Replica;
import io.aitta.partition.replica.requests.BulkReply;
import io.aitta.partition.replica.requests.GetReply;
import io.aitta.partition.replica.requests.Query;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.proto.record.v1.RejectionCause;
import io.aitta.proto.v1.ErrorReason;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * A request that {@link RequestSender} has sent to a replica and waits for. One thread at a time owns it, and may complete it or
 * send it again. A sweep also visits requests that it does not own, and then uses only {@link #sentTo} and the planned resend.
 */
abstract class PendingRequest {
    final PartitionId partition;
    final long deadlineNanos;
    /** When the request began, on the monotonic clock. A response from the primary includes all earlier commits. */
    final long begunNanos;
    /** The node that the request was last sent to. If that node fails, the request or its response may be lost. */
    volatile @Nullable NodeId sentTo;

    PendingRequest(PartitionId partition, long begunNanos, long deadlineNanos) {
        this.partition = partition;
        this.begunNanos = begunNanos;
        this.deadlineNanos = deadlineNanos;
    }

    /** Completes the request with a rejection or an unknown outcome. */
    abstract void fail(WriteReply response);

    /** A read of any kind. It can be sent again, unless it {@linkplain Query.Search#advancesCursor advances a cursor}. */
    abstract static class Read extends PendingRequest {
        final ReadLevel level;

        /** When to send the read again if it has no response, on the monotonic clock; empty if that is not planned. */
        @GuardedBy("this")
        private OptionalLong resendAtNanos = OptionalLong.empty();
        /** Whether the planned second attempt has been made. There is no third, or a slow read would never complete. */
        @GuardedBy("this")
        private boolean wasResent;

        Read(PartitionId partition, long begunNanos, long deadlineNanos, ReadLevel level) {
            super(partition, begunNanos, deadlineNanos);
            this.level = level;
        }

        /** The query for the part of the read that has no response yet. */
        abstract Query remainingQuery();

        abstract void reject(Rejection rejection);

        boolean isRepeatable() {
            return true;
        }

        /** Plans a second attempt, because the read may have been forwarded to a lost node. Only the first call counts. */
        synchronized void planResend(long atNanos) {
            if (resendAtNanos.isEmpty()) {
                resendAtNanos = OptionalLong.of(atNanos);
            }
        }

        synchronized boolean isResendDue(long nowNanos) {
            return !wasResent
                    && deadlineNanos - nowNanos > 0
                    && resendAtNanos.isPresent()
                    && resendAtNanos.getAsLong() - nowNanos <= 0;
        }

        synchronized void onResent() {
            wasResent = true;
        }

        /** A read changes nothing, so an unknown outcome is a rejection. */
        @Override
        void fail(WriteReply given) {
            var rejection = given instanceof WriteReply.Unknown unknown
                    ? new Rejection(RejectionCause.RESPONSE_LOST, unknown.message())
                    : (Rejection) given;
            reject(isCausedByMissingPrimary(rejection) ? tooStale(rejection) : rejection);
        }

        /** Whether the read was rejected because no primary could confirm that a replica is fresh enough. */
        private boolean isCausedByMissingPrimary(Rejection rejection) {
            return level instanceof ReadLevel.Eventual eventual
                    && eventual.maxStalenessMillis() > 0
                    && (rejection.reason() == ErrorReason.NO_PRIMARY || rejection.reason() == ErrorReason.NO_QUORUM);
        }

        private Rejection tooStale(Rejection rejection) {
            return new Rejection(
                    ErrorReason.TOO_STALE,
                    "no replica of " + partition + " is known to be as fresh as "
                            + ((ReadLevel.Eventual) level).maxStalenessMillis()
                            + " ms, and its primary could not be asked: " + rejection.message());
        }
    }

    /** A read of keys. If the replica serves only a prefix of the keys, the remaining keys are requested again. */
    static final class KeyRead extends Read implements Coalescer.Request<KeyRead> {
        /**
         * The most reads that are merged into one. A replica learns the size of values only by reading them, so this
         * bounds the memory that it needs for one message.
         */
        private static final int MAX_MERGED_KEYS = 32;

        private static final int MAX_MERGED_ATTEMPT_BYTES = 8 << 10;

        /** The reads that were merged into this one; empty if this is a caller's own read. */
        final List<KeyRead> members = new ArrayList<>();

        final CompletableFuture<GetReply> response = new CompletableFuture<>();
        private final List<GetOperation> gets;
        private final List<GetOutcome> outcomes = new ArrayList<>();
        private long index;

        /**
         * Whether the caller accepts the outcomes of a prefix of the keys, so that the first response completes the
         * read.
         */
        private final boolean acceptsPart;

        KeyRead(
                PartitionId partition,
                long begunNanos,
                long deadlineNanos,
                List<GetOperation> gets,
                ReadLevel level,
                boolean acceptsPart) {
            super(partition, begunNanos, deadlineNanos, level);
            this.gets = gets;
            this.acceptsPart = acceptsPart;
        }

        @Override
        public PartitionId partition() {
            return partition;
        }

        @Override
        public long deadlineNanos() {
            return deadlineNanos;
        }

        int keyCount() {
            return gets.size();
        }

        /**
         * Only single-key reads are merged. A replica may respond to a merged read in several parts, so the keys of a
         * multi-key read could be read at different times.
         */
        @Override
        public boolean mayJoin(List<KeyRead> group) {
            var first = group.get(0);
            return keyCount() == 1
                    && first.keyCount() == 1
                    && level.equals(first.level)
                    && acceptsPart == first.acceptsPart
                    && group.size() < MAX_MERGED_KEYS
                    && mayShareMessage(gets.get(0), first.gets.get(0));
        }

        /** A script may be slow, so plain reads do not wait behind one. A large transaction fills a message by itself. */
        private static boolean mayShareMessage(GetOperation one, GetOperation other) {
            return one.hasAttempt() == other.hasAttempt()
                    && one.hasLeases() == other.hasLeases()
                    && Queries.onlyRenews(one) == Queries.onlyRenews(other)
                    && (!one.hasAttempt() && !one.hasLeases()
                            || Math.max(one.getSerializedSize(), other.getSerializedSize())
                                    <= MAX_MERGED_ATTEMPT_BYTES);
        }

        /** Merges a group into one read, whose response completes each read of the group. */
        static KeyRead merge(List<KeyRead> group) {
            var first = group.get(0);
            if (group.size() == 1) {
                return first;
            }
            var gets = group.stream().map(read -> read.gets.get(0)).toList();
            var merged = new KeyRead(first.partition, first.begunNanos, first.deadlineNanos, gets, first.level, false);
            merged.members.addAll(group);
            return merged;
        }

        @Override
        Query remainingQuery() {
            return new Query.Keys(List.copyOf(gets.subList(outcomes.size(), gets.size())));
        }

        /**
         * Whether a response has all remaining keys, and all callers have used {@link PartitionRouter#getFirst}, whose contract
         * permits an event loop. The members of a merged read agree in {@link #acceptsPart}.
         */
        boolean mayCompleteOnEventLoop(Replica.ReadValues part) {
            return (members.isEmpty() ? this : members.get(0)).acceptsPart
                    && outcomes.size() + part.outcomes().size() == gets.size();
        }

        /** Adds the outcomes of the next keys, and returns whether the read is complete now. */
        boolean addPart(Replica.ReadValues part) {
            for (var outcome : part.outcomes()) {
                // Complete each merged read as soon as its value arrives, so that the value's memory is charged to its
                // client instead of being held here.
                if (!members.isEmpty()) {
                    members.get(outcomes.size()).response.complete(new GetReply.Found(List.of(outcome), part.index()));
                }
                outcomes.add(members.isEmpty() ? outcome : GetOutcome.getDefaultInstance());
            }
            index = Math.max(index, part.index());
            if (acceptsPart || outcomes.size() >= gets.size()) {
                response.complete(new GetReply.Found(outcomes, index));
            }
            return response.isDone();
        }

        @Override
        void reject(Rejection rejection) {
            members.forEach(member -> member.reject(rejection));
            response.complete(rejection);
        }
    }

    /** A read of a page of a scan, of a count, or of changes. */
    static final class BulkRead extends Read {
        final CompletableFuture<BulkReply> response = new CompletableFuture<>();
        final Query query;
        /** The nodes whose replicas have failed to read the changes. */
        final List<NodeId> failedAt = new CopyOnWriteArrayList<>();

        BulkRead(PartitionId partition, long begunNanos, long deadlineNanos, Query query, ReadLevel level) {
            super(partition, begunNanos, deadlineNanos, level);
            this.query = query;
        }

        @Override
        Query remainingQuery() {
            return query;
        }

        @Override
        boolean isRepeatable() {
            return !(query instanceof Query.Search search && search.advancesCursor());
        }

        @Override
        void reject(Rejection rejection) {
            response.complete(rejection);
        }
    }

    /** One attempt of a {@link Lane} to write a batch, or one poll of its waiters. */
    static final class Write extends PendingRequest {
        final Lanes.Attempt attempt;
        private final Consumer<List<WriteReply>> then;

        Write(Lanes.Attempt attempt, long begunNanos, long deadlineNanos, Consumer<List<WriteReply>> then) {
            super(attempt.partition(), begunNanos, deadlineNanos);
            this.attempt = attempt;
            this.then = then;
        }

        /**
         * Whether the response was sent after the commit. A fast write is acknowledged earlier, unless the primary has
         * rejected one of the batch's operations.
         */
        boolean isCommitted(Replica.Written written) {
            return !attempt.fast() || written.outcomes().stream().anyMatch(Operations::isRejection);
        }

        void onWritten(Replica.Written written) {
            var replies = new ArrayList<WriteReply>(written.outcomes().size());
            boolean isCommitted = isCommitted(written);
            for (byte[] outcome : written.outcomes()) {
                replies.add(
                        isCommitted
                                ? new WriteReply.Done(outcome, written.index(), written.stagesOf(replies.size()))
                                : new WriteReply.Ordered(written.index()));
            }
            then.accept(replies);
        }

        @Override
        void fail(WriteReply response) {
            then.accept(List.of(response));
        }
    }
}
