package io.aitta.partition.replica;

import io.aitta.common.Invariant;
import io.aitta.common.PartitionId;
import io.aitta.common.round.Round;
import io.aitta.partition.replica.flow.ReplicaCost;
import io.aitta.partition.replica.resources.ReplicaCounters;
import io.aitta.platform.metrics.ReplicaMetrics;
import io.aitta.raft.Command;
import io.aitta.raft.Effect;
import io.aitta.raft.Entry;
import io.aitta.raft.RaftNode;
import io.aitta.storage.journal.BinlogState;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.javadsl.ActorContext;

/**
 * Carries out the effects of {@link RaftNode}'s steps: applies committed entries to the store, completes the writes
 * that wait for them, and fetches and installs snapshots. {@link RaftDriver} decides when. Used only by the
 * {@link ReplicaLog} actor.
 */
final class RaftEffects {
    private final ActorContext<ReplicaLog.Command> context;
    private final PartitionId id;
    private final PublicationHandler publications;
    private final ReplicaCounters counters;
    private final ReplicaMetrics metrics;
    private final Runnable onSlotsChanged;
    private final Runnable onDiskRestored;
    private final LocalReplica local;
    private final InFlightWrites inFlight;
    private final Proposer proposer;
    private final IncomingSnapshot snapshot;
    private final BinlogState state;
    private final Consumer<Effect.ReadLog> logReader;

    /** The bytes of the batch that {@link RaftNode} is asked to append to the log; 0 if there is none. */
    private int proposedBytes;

    /** @param logReader starts to read entries from the journal */
    RaftEffects(
            LogContext log,
            BinlogState state,
            IncomingSnapshot snapshot,
            Consumer<Effect.ReadLog> logReader,
            PublicationHandler publications,
            ReplicaCounters counters,
            ReplicaMetrics metrics,
            Runnable onSlotsChanged,
            Runnable onDiskRestored) {
        this.context = log.actor();
        this.id = log.local().id();
        this.publications = publications;
        this.counters = counters;
        this.metrics = metrics;
        this.onSlotsChanged = onSlotsChanged;
        this.onDiskRestored = onDiskRestored;
        this.local = log.local();
        this.inFlight = log.inFlight();
        this.proposer = log.proposer();
        this.state = state;
        this.snapshot = snapshot;
        this.logReader = logReader;
    }

    /**
     * Announces that the next {@link Effect.Accepted} is for a batch of writes with this many bytes, and not for a
     * membership change or a split.
     */
    void expectBatch(int bytes) {
        proposedBytes = bytes;
    }

    void perform(Effect effect) {
        if (effect instanceof Effect.Apply apply) {
            apply(apply);
        } else if (effect instanceof Effect.Accepted accepted) {
            int writes = inFlight.accepted(accepted.index(), accepted.term());
            if (proposedBytes > 0) {
                counters.writesOrdered().add(writes);
                metrics.ordered(writes, proposedBytes);
                proposedBytes = 0;
                local.actor().tell(new Replica.Appended(inFlight.rest()));
            }
        } else if (effect instanceof Effect.Declined declined) {
            context.getLog().debug("Replica {} declined: {}", id, declined.message());
        } else if (effect instanceof Effect.ReadLog read) {
            logReader.accept(read);
        } else if (effect instanceof Effect.FetchSnapshot fetchFrom) {
            local.progress().awaitSnapshot();
            snapshot.fetch(fetchFrom.from());
        } else if (effect instanceof Effect.InstallSnapshot) {
            local.changes().suspend();
            var index = local.callStore(snapshot::install);
            inFlight.skippedTo(index);
            local.progress().advanced();
            onSlotsChanged.run();
            metrics.snapshotInstalled();
            context.getLog().info("Replica {} installed a snapshot up to {}", id, index);
        } else if (effect instanceof Effect.DiscardSnapshot) {
            snapshot.discard();
        } else if (effect instanceof Effect.VoteLost lost) {
            onDiskRestored.run();
            context.getLog()
                    .error(
                            "The disk of replica {} was restored to an earlier state: its log ends at {}, but it has"
                                    + " acknowledged entries up to {}. It does not vote until it has installed a snapshot.",
                            id,
                            lost.lastIndex(),
                            lost.acknowledged());
        } else {
            throw Invariant.unknownKind(effect);
        }
    }

    private void apply(Effect.Apply apply) {
        // Send this round's messages first, so that a secondary's acknowledgement does not wait for the store.
        Round.beforeSlowStep();
        var owned = local.slots();
        for (var index = apply.from(); !index.isAfter(apply.to()); index = index.next()) {
            var entry = state.durable().log().entry(index);
            local.progress().beginApplying(index.value());
            inFlight.applying(index);
            local.cachedEntries.add(entry);
            int weight = ReplicaCost.timingWeight(entry.size());
            long beginNanos = weight > 0 ? System.nanoTime() : 0;
            local.callStore(() -> {
                applyToStore(entry);
                return null;
            });
            if (weight > 0) {
                local.cost().applied(System.nanoTime() - beginNanos, weight);
            }
            inFlight.applied(index, entry.term());
        }
        if (!owned.equals(local.slots())) {
            context.getLog()
                    .info(
                            "Replica {} has split, and keeps the slots up to {}",
                            id,
                            local.slots().last());
            onSlotsChanged.run();
        }
        // An offer that was sent before the last snapshot was installed may have started another fetch.
        snapshot.cancel();
        local.progress().advanced();
    }

    /**
     * Applies an entry. Every term starts with an entry without data, so the store's apply state always has the
     * membership.
     */
    private void applyToStore(Entry entry) {
        long index = entry.index().value();
        long term = entry.term().value();

        if (entry.command() instanceof Command.Data data) {
            var decoded = proposer.decode(data.batch());
            local.reads().removals.beforeApply(term, decoded.effects());
            local.store().apply(index, term, decoded);
            proposer.applied(entry.term());
            counters.bytesApplied().add(data.batch().length);
        } else {
            local.store().skip(index, term, state.durable().log().membershipAt(entry.index()));
        }
        local.applied(entry);
        publications.applied(id, entry, local.isPrimary());
    }
}
