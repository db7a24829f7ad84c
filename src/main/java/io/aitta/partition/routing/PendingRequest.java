package io.aitta.partition.routing;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SizeLimits;
import io.aitta.node.metrics.WriteStages;
import io.aitta.partition.replica.PartitionAccess.GetReply;
import io.aitta.partition.replica.PartitionAccess.ReadLevel;
import io.aitta.partition.replica.PartitionAccess.Rejection;
import io.aitta.partition.replica.PartitionAccess.WriteObserver;
import io.aitta.partition.replica.PartitionAccess.WriteReply;
import io.aitta.partition.replica.Replica;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.proto.v1.ErrorReason;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A request that {@link PartitionRouter} has sent to a replica and waits for. Once it is sent, only the router's actor
 * touches it.
 */
abstract class PendingRequest {
    private static final Logger LOG = LoggerFactory.getLogger(PendingRequest.class);

    final PartitionId partition;
    final long deadlineNanos;
    /** When the request began. The state in its response is not older than this time. */
    final long begunNanos;
    /** The node that the request was sent to. If it fails, the request or its response may be lost. */
    volatile NodeId sentTo;

    PendingRequest(PartitionId partition, long begunNanos, long deadlineNanos) {
        this.partition = partition;
        this.begunNanos = begunNanos;
        this.deadlineNanos = deadlineNanos;
    }

    /**
     * Gives consecutive operations the same response.
     *
     * @param first position of the first of them; 0 for a read
     * @return whether the whole request is complete now
     */
    abstract boolean settle(int first, int count, WriteReply response);

    /** Gives this response to all operations that have none yet. */
    abstract void settle(WriteReply response);

    /** A read. If its keys or their values are too large for one message, it is done in parts. */
    static final class Read extends PendingRequest {
        final CompletableFuture<GetReply> response = new CompletableFuture<>();
        final ReadLevel level;
        private final List<GetOperation> gets;
        private final List<GetOutcome> outcomes = new ArrayList<>();
        private long index;
        /** The window in which the read holds {@link #maxBytes}; null if it holds nothing. */
        private ResponseWindow window;

        long maxBytes;

        Read(PartitionId partition, long begunNanos, long deadlineNanos, List<GetOperation> gets, ReadLevel level) {
            super(partition, begunNanos, deadlineNanos);
            this.gets = gets;
            this.level = level;
            response.thenRun(this::releaseWindow);
        }

        /** Takes over bytes that were acquired for this read. */
        void hold(ResponseWindow in, long bytes) {
            window = in;
            maxBytes = bytes;
        }

        void releaseWindow() {
            ResponseWindow held = window;
            window = null;
            if (held != null) {
                held.release(maxBytes);
            }
        }

        /**
         * Returns the next get operations that have no outcome yet: as many as fit into {@code maxBytes}, but at least
         * one.
         */
        List<GetOperation> rest(int maxBytes) {
            int begin = outcomes.size();
            return List.copyOf(
                    gets.subList(begin, SizeLimits.fittingEnd(gets, begin, GetOperation::getSerializedSize, maxBytes)));
        }

        /** @return whether the read is complete now */
        boolean take(Replica.ReadValues part) {
            outcomes.addAll(part.outcomes());
            index = Math.max(index, part.index());
            if (outcomes.size() >= gets.size()) {
                response.complete(new GetReply.Found(outcomes, index, part.node()));
            }
            return response.isDone();
        }

        @Override
        boolean settle(int first, int many, WriteReply given) {
            settle(given);
            return true;
        }

        /** A read changes nothing, so an unknown outcome is a rejection. */
        @Override
        void settle(WriteReply given) {
            var rejection = given instanceof WriteReply.Unknown unknown
                    ? new Rejection(ErrorReason.NO_PRIMARY, unknown.message())
                    : (Rejection) given;
            response.complete(isCausedByMissingPrimary(rejection) ? tooStale(rejection) : rejection);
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

    /** The writes of one call. Each position is completed once, even if several responses arrive. */
    static final class Writes extends PendingRequest {
        private final WriteObserver observer;
        private final int count;
        private final BitSet responded;
        private int missing;

        Writes(PartitionId partition, long begunNanos, long deadlineNanos, int count, WriteObserver observer) {
            super(partition, begunNanos, deadlineNanos);
            this.observer = observer;
            this.count = count;
            this.missing = count;
            this.responded = new BitSet(count);
        }

        /** @return whether all positions are complete */
        boolean done(int first, List<byte[]> outcomes, long index, WriteStages stages) {
            for (int i = 0; i < outcomes.size(); i++) {
                respond(first + i, new WriteReply.Done(outcomes.get(i), index, stages));
            }
            return missing == 0;
        }

        @Override
        void settle(WriteReply response) {
            settle(0, count, response);
        }

        @Override
        boolean settle(int first, int many, WriteReply response) {
            for (int i = 0; i < many; i++) {
                respond(first + i, response);
            }
            return missing == 0;
        }

        private void respond(int position, WriteReply response) {
            if (responded.get(position)) {
                return;
            }
            responded.set(position);
            missing--;
            try {
                observer.responded(position, response);
            } catch (RuntimeException e) {
                // The other writes must still get their responses.
                LOG.error("An observer could not process the result of write {} to {}", position, partition, e);
            }
        }
    }
}
