package io.aitta.orchestrator;

import io.aitta.common.Invariant;
import io.aitta.orchestrator.MetaStore.Resolved;
import io.aitta.orchestrator.MetaStore.Written;
import io.aitta.orchestrator.Orchestrator.SharedState;
import io.aitta.platform.health.Fault;
import io.aitta.proto.record.v1.EpochRecord;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.Topology;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import org.jspecify.annotations.Nullable;

/**
 * Writes one change to {@code _meta}, and continues until the outcome is certain.
 *
 * <p>If the outcome of a write is unknown, the writer looks for the change in {@code _meta}, and may write it again. A
 * first write that arrives late does no harm: both writes have the same change, and each topology epoch is written only
 * once. Used only by the orchestrator's thread.
 */
final class ChangeWriter {
    private static final Resolved UNDECIDED = new Resolved.Undecided();
    private static final String NO_RESPONSE = "_meta has not responded yet";

    /** @param after the topology that results from the change */
    private record Pending(EpochRecord change, Topology after) {}

    private final SharedState shared;
    // The change that is being written; null if there is none.
    private @Nullable Pending pending;
    // Whether a write of this change has had an unknown outcome, so that the change may have taken effect.
    private boolean isUndecided;
    // The rejection of the last write; null while a write or a look-up is running.
    private Written.@Nullable Rejected rejection;
    private boolean isAborted;
    private String obstacle = NO_RESPONSE;

    ChangeWriter(SharedState shared) {
        this.shared = shared;
    }

    /** Why the change in progress is not finished. */
    String obstacle() {
        return obstacle;
    }

    /** @param after the topology with the change */
    void begin(EpochRecord change, Topology after) {
        pending = new Pending(change, after);
        isUndecided = false;
        isAborted = false;
        obstacle = NO_RESPONSE;
        write(pending);
    }

    /**
     * Called when the requester has stopped waiting for the change.
     *
     * @return the rejection if the change will never be written; null if it may have been written: the writer then
     *     continues
     */
    Written.@Nullable Rejected abort() {
        if (mayHaveHappened()) {
            isAborted = true;
            return null;
        }
        Written.Rejected why = rejection;
        end();
        return why;
    }

    /**
     * Handles the result of a write. Returns {@link Resolved.Undecided} if the outcome is not certain yet, or if no
     * change is being written.
     */
    Resolved onWritten(Written written) {
        if (pending == null) {
            return UNDECIDED;
        }
        if (written instanceof Written.Done) {
            var committed = new Resolved.Committed(pending.change(), pending.after(), new RecentRequests());
            end();
            return committed;
        }
        if (written instanceof Written.Rejected rejected) {
            rejection = rejected;
            obstacle = rejected.message();
            if (isAborted && !isUndecided) {
                end();
                return new Resolved.Dropped();
            }
            shared.retryLater();
            return UNDECIDED;
        }
        if (written instanceof Written.Unknown unknown) {
            isUndecided = true;
            obstacle = unknown.message();
        } else {
            Invariant.checkKind(written, written instanceof Written.HeadMoved);
        }
        shared.pipeToSelf(shared.meta.resolve(pending.change()), OrchestratorMessage.ResolveFinished::new);
        return UNDECIDED;
    }

    /** Handles the result of looking for the change in {@code _meta}. Returns the same as {@link #onWritten}. */
    Resolved onResolved(Resolved resolved) {
        if (pending == null) {
            return UNDECIDED;
        }
        if (resolved instanceof Resolved.Undecided) {
            shared.retryLater();
        } else {
            end();
        }
        return resolved;
    }

    /**
     * Called after the delay that follows a rejection or a look-up without a result.
     *
     * @return false if the change was not written and the writer has stopped. The caller then decides the change again
     */
    boolean retry() {
        if (pending == null || mayHaveHappened()) {
            if (pending != null) {
                write(pending);
            }
            return true;
        }
        end();
        return false;
    }

    private boolean mayHaveHappened() {
        return isUndecided || rejection == null;
    }

    private void end() {
        pending = null;
        shared.timers.cancel(new OrchestratorMessage.RetryNow());
    }

    private void write(Pending next) {
        rejection = null;
        CompletionStage<Written> written = isCutOffOnClusterPort(next.after())
                ? CompletableFuture.completedStage(new Written.Rejected(
                        ErrorReason.NO_QUORUM,
                        "the orchestrator's node " + shared.self + " cannot send a new topology to the other nodes,"
                                + " although they are running; check the firewall for the cluster port"))
                : shared.meta.append(next.change(), next.after());
        shared.pipeToSelf(written, OrchestratorMessage.WriteFinished::new);
    }

    /**
     * Whether this node reaches the others only on the replication port. It could then write to {@code _meta}, but
     * would decide as if the others were down. And if they have another orchestrator, they would not learn of the change,
     * and would keep serving a dropped table, for example.
     */
    private boolean isCutOffOnClusterPort(Topology topology) {
        var health = shared.health;
        var connected = topology.nodes().stream()
                .map(NodeInfo::id)
                .filter(health::isConnected)
                .toList();
        long missed = connected.stream()
                .filter(node -> !health.isReachableOnBothPorts(node))
                .count();
        // In a large cluster, Pekko watches only a few nodes from here, so only the fault shows the cause.
        return 2 * missed > connected.size()
                || missed > 0
                        && health.faultOf(shared.self)
                                .filter(Fault::isOfNetwork)
                                .isPresent();
    }
}
