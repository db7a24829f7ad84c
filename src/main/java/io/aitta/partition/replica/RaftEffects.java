package io.aitta.partition.replica;

import io.aitta.common.PartitionId;
import io.aitta.common.round.Round;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.partition.replica.flow.ReplicaCost;
import io.aitta.partition.replica.resources.ReplicaCounters;
import io.aitta.platform.metrics.ReplicaMetrics;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Effects;
import io.aitta.raft.Command;
import io.aitta.raft.Effect;
import io.aitta.raft.Entry;
import io.aitta.raft.RaftNode;
import io.aitta.storage.journal.BinlogState;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Carries out the effects of {@link RaftNode}'s steps: applies committed entries to the store, completes the writes
 * that wait for them, and fetches and installs snapshots. {@link RaftDriver} decides when. Used only by the
 * replica's actor.
 */
final class RaftEffects {
    private static final Logger LOG = LoggerFactory.getLogger(RaftEffects.class);

    private final PartitionId id;
    private final PublicationHandler publications;
    private final PinnedStates pinned;
    private final ReplicaCounters counters;
    private final ReplicaMetrics metrics;
    private final Runnable onSlotsChanged;
    private final Runnable onDiskRestored;
    private final LocalReplica local;
    private final InFlightWrites inFlight;
    private final Proposer proposer;
    private final IncomingSnapshot snapshot;
    private final BinlogState state;
    private final CatchUpReader logReader;

    /** The bytes of the batch that {@link RaftNode} is asked to append to the log; 0 if there is none. */
    private int proposedBytes;

    RaftEffects(
            LogContext log,
            IncomingSnapshot snapshot,
            CatchUpReader logReader,
            PublicationHandler publications,
            PinnedStates pinned,
            ReplicaCounters counters,
            ReplicaMetrics metrics,
            Runnable onSlotsChanged,
            Runnable onDiskRestored) {
        this.id = log.local().id();
        this.publications = publications;
        this.pinned = pinned;
        this.counters = counters;
        this.metrics = metrics;
        this.onSlotsChanged = onSlotsChanged;
        this.onDiskRestored = onDiskRestored;
        this.local = log.local();
        this.inFlight = log.inFlight();
        this.proposer = log.proposer();
        this.state = log.state();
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

    /** @param driver gets the results of the effects that complete later */
    void perform(Effect effect, RaftDriver driver) {
        switch (effect) {
            case Effect.Apply apply -> apply(apply);
            case Effect.Accepted accepted -> {
                int writes = inFlight.accepted(accepted.index(), accepted.term());
                if (proposedBytes > 0) {
                    counters.writesOrdered().add(writes);
                    metrics.ordered(writes, proposedBytes);
                    proposedBytes = 0;
                }
            }
            case Effect.Declined declined -> LOG.debug("Replica {} declined: {}", id, declined.message());
            case Effect.ReadLog read -> logReader.read(read, driver::decide);
            case Effect.FetchSnapshot fetchFrom -> {
                local.progress().awaitSnapshot();
                snapshot.fetch(fetchFrom.from(), driver::onFetched);
            }
            case Effect.InstallSnapshot _ -> {
                local.changes().suspend();
                var index = local.callStore(snapshot::install);
                inFlight.skippedTo(index);
                local.progress().advanced();
                onSlotsChanged.run();
                metrics.snapshotInstalled();
                LOG.info("Replica {} installed a snapshot up to {}", id, index);
            }
            case Effect.DiscardSnapshot _ -> snapshot.discard();
            case Effect.VoteLost lost -> {
                onDiskRestored.run();
                LOG.error(
                        "The disk of replica {} was restored to an earlier state: its log ends at {}, but it has"
                                + " acknowledged entries up to {}. It does not vote until it has installed a snapshot.",
                        id,
                        lost.lastIndex(),
                        lost.acknowledged());
            }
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
            LOG.info(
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
            var effects = decoded.effects();
            local.reads().removals.beforeApply(term, effects);
            if (effects.getPinsCount() == 0) {
                local.store().apply(index, term, decoded);
            } else {
                Runnable apply = () -> local.store().apply(index, term, decoded);
                long ageMillis = local.nowMillis() - effects.getTimestampMillis();
                pinned.apply(id, apply, effects.getPinsList(), local.store()::pin, ageMillis, local.nowNanos());
            }
            proposer.applied(entry.term());
            counters.bytesApplied().add(data.batch().length);
            if (!id.equals(PartitionId.META) && hasClientWrites(decoded.effects())) {
                counters.clientEntriesApplied().increment();
            }
        } else {
            local.store().skip(index, term, state.durable().log().membershipAt(entry.index()));
        }
        local.applied(entry);
        publications.applied(id, entry, local.isPrimary());
    }

    /** Whether an entry changes or loads keys. The removal of expired data and other housekeeping do not count. */
    private static boolean hasClientWrites(Effects effects) {
        for (int i = 0; i < effects.getChangesCount(); i++) {
            var change = effects.getChanges(i);
            if (change.getKind() != Change.Kind.KIND_UNSPECIFIED
                    && change.getKind() != Change.Kind.EXPIRED
                    && !change.getEvent().equals(KeyspaceEvent.HEXPIRED.text())) {
                return true;
            }
        }
        return !effects.getRun().isEmpty();
    }
}
