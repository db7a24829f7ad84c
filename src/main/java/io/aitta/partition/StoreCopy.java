package io.aitta.partition;

import io.aitta.core.NodeId;
import io.aitta.core.replication.Input;
import io.aitta.core.replication.LogIndex;
import io.aitta.core.replication.Term;
import io.aitta.journal.BinlogCodec;
import io.aitta.partition.peer.NodeCalls;
import java.util.Optional;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.DispatcherSelector;
import org.apache.pekko.actor.typed.javadsl.ActorContext;

/**
 * The copy of another replica's store that this replica fetches when it lags too far behind. There is none, or it is being
 * fetched from one node, or it is complete and waits until the core installs or discards it. Used only by the log's actor.
 */
final class StoreCopy {
    private final ActorContext<ReplicaLog.Command> context;
    private final NodeCalls calls;
    private final CopyLimits limits;
    private final LocalReplica local;
    private SnapshotFetch.Copy copy;
    private ActorRef<SnapshotFetch.Command> fetch;
    private Optional<NodeId> fetchingFrom = Optional.empty();

    StoreCopy(ActorContext<ReplicaLog.Command> context, ReplicaWiring wiring, LocalReplica local) {
        this.context = context;
        this.calls = wiring.calls();
        this.limits = wiring.copies();
        this.local = local;
    }

    /**
     * Starts to fetch a copy. Does nothing if one from this node is being fetched, if one is complete, or if the node has too
     * many fetches or no room. The primary will offer it again.
     */
    void fetch(NodeId from) {
        if (fetchingFrom.isPresent() && fetchingFrom.get().equals(from) || copy != null) {
            return;
        }
        callOff();
        if (!limits.isPaused(local.nowNanos()) && limits.beginFetch()) {
            fetchingFrom = Optional.of(from);
            fetch = context.spawnAnonymous(
                    SnapshotFetch.create(from, local, calls, limits, context.getSelf()),
                    DispatcherSelector.fromConfig(ReplicaWiring.BULK_DISPATCHER));
            // The core is told when the fetch ends, even if it fails.
            context.watchWith(fetch, new ReplicaLog.Fetched(fetch, Optional.empty()));
        }
    }

    /** Stops the fetch, if there is one. */
    void callOff() {
        if (fetch != null) {
            context.stop(fetch);
            fetch = null;
            fetchingFrom = Optional.empty();
        }
    }

    /** @return the input for the core; empty if this fetch was called off */
    Optional<Input> fetched(ReplicaLog.Fetched fetched) {
        if (!fetched.by().equals(fetch)) {
            // If a newer fetch has taken over the staging area, this does nothing.
            fetched.copy().ifPresent(unwanted -> unwanted.staging().discard());
            return Optional.empty();
        }
        fetch = null;
        fetchingFrom = Optional.empty();
        if (fetched.copy().isEmpty()) {
            return Optional.of(new Input.SnapshotFailed());
        }
        copy = fetched.copy().get();
        var mark = copy.mark();
        return Optional.of(new Input.SnapshotReady(
                new LogIndex(mark.getAppliedIndex()),
                new Term(mark.getAppliedTerm()),
                BinlogCodec.decode(mark.getMembership())));
    }

    /**
     * Replaces the replica's data with the copy.
     *
     * @return the copy's index
     */
    LogIndex install() {
        var mark = copy.mark();
        local.applying = mark.getAppliedIndex();
        copy.staging().install(mark);
        copy = null;
        return new LogIndex(mark.getAppliedIndex());
    }

    void discard() {
        copy.staging().discard();
        copy = null;
    }
}
