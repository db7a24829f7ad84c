package io.aitta.orchestrator;

import io.aitta.orchestrator.MetaStore.Resolved;
import io.aitta.orchestrator.MetaStore.Written;
import io.aitta.orchestrator.Orchestrator.SharedState;
import io.aitta.proto.record.v1.EpochRecord;
import io.aitta.topology.Topology;

/**
 * Writes one change to {@code _meta}, and continues until the outcome is certain.
 *
 * <p>If the outcome of a write is unknown, it looks for the change in {@code _meta}, and may write it again. Should the
 * first write arrive late, it is the same change, and its epoch is written only once. Used only by the orchestrator's
 * thread.
 */
final class ChangeWriter {
    private static final Resolved UNDECIDED = new Resolved.Undecided();
    private static final String NO_RESPONSE = "_meta has not responded yet";

    private final SharedState shared;
    // Null if no change is being written.
    private EpochRecord change;
    private Topology after;
    // A write had an unknown outcome, and that has not been settled.
    private boolean isUndecided;
    // The rejection of the last write; null while a write or a look-up is running.
    private Written.Rejected rejection;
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
        this.change = change;
        this.after = after;
        isUndecided = false;
        isAborted = false;
        obstacle = NO_RESPONSE;
        write();
    }

    /**
     * Called when the requester has stopped waiting for the change.
     *
     * @return the rejection if the change will never be written; null if it may have been written: the writer then
     *     continues
     */
    Written.Rejected abort() {
        if (mayHaveHappened()) {
            isAborted = true;
            return null;
        }
        Written.Rejected why = rejection;
        end();
        return why;
    }

    /** Returns {@link Resolved.Undecided} if the outcome is not certain yet, or if no change is being written. */
    Resolved onWritten(Written written) {
        if (change == null) {
            return UNDECIDED;
        }
        if (written instanceof Written.Done) {
            var committed = new Resolved.Committed(change, after, new RecentRequests());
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
        }
        shared.pipeToSelf(shared.meta.resolve(change), OrchestratorMessage.ResolveFinished::new);
        return UNDECIDED;
    }

    /** Like {@link #onWritten}. */
    Resolved onResolved(Resolved resolved) {
        if (change == null) {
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
        if (change == null || mayHaveHappened()) {
            if (change != null) {
                write();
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
        change = null;
        after = null;
        shared.timers.cancel(new OrchestratorMessage.RetryNow());
    }

    private void write() {
        rejection = null;
        shared.pipeToSelf(shared.meta.append(change, after), OrchestratorMessage.WriteFinished::new);
    }
}
