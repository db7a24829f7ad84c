package io.aitta.sim;

import io.aitta.common.NodeId;
import io.aitta.raft.BinlogEvent;
import io.aitta.raft.Effect;
import io.aitta.raft.Entry;
import io.aitta.raft.Input;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Membership;
import io.aitta.raft.PersistentState;
import io.aitta.raft.RaftNode;
import io.aitta.raft.Ready;
import io.aitta.raft.SafetyRules;
import io.aitta.raft.Status;
import io.aitta.topology.reconciler.PartitionReport;
import io.aitta.topology.reconciler.ReplicaCommand;
import java.util.ArrayDeque;
import java.util.Optional;
import java.util.function.Consumer;

/**
 * One node's replica of one partition in a simulated cluster: the replication core with a minimal environment.
 * Persisted events and applied entries always survive a crash. {@link Simulation} tests failures of the environment.
 */
final class SimMember {
    private static final long MAX_PERSIST_NANOS = Plan.MS;
    /** Applied entries between two checkpoints. There are few, so that new replicas need a snapshot. */
    private static final int CHECKPOINT_EVERY = 8;

    private static final int MAX_QUEUED_CHECKPOINTS = 16;

    final SimGroup group;
    final SimNode node;

    private final ClusterSimulation world;
    private final PersistentState durable = new PersistentState();
    private SimStore store = new SimStore();
    private RaftNode core;
    private int incarnation;
    private boolean isRunning;
    private boolean persisting;
    private long wakeScheduledFor = Long.MAX_VALUE;
    private SimStore snapshot;
    private NodeId fetchingFrom;
    private final ArrayDeque<Runnable> inbox = new ArrayDeque<>();

    SimMember(ClusterSimulation world, SimNode node, SimGroup group) {
        this.world = world;
        this.node = node;
        this.group = group;
    }

    NodeId id() {
        return node.id;
    }

    SimStore store() {
        return store;
    }

    PersistentState durable() {
        return durable;
    }

    Membership membership() {
        return durable.membership();
    }

    boolean isPrimary() {
        return isRunning && core.isPrimary();
    }

    Status status() {
        return core.status(world.now());
    }

    /** Whether this replica is primary, and {@code peer} needs a snapshot. */
    boolean sendsSnapshotTo(NodeId peer) {
        return isPrimary()
                && core.group()
                        .map(group -> group.peers().get(peer))
                        .filter(seen -> seen.needsSnapshot())
                        .isPresent();
    }

    void start() {
        isRunning = true;
        core = new RaftNode(world.config, node.id, durable, world.random::nextLong, SafetyRules.RAFT);
        carryOut(core.start(world.now(), store.applied(), store.term(), store.membership()));
        node.suspected().forEach(peer -> tell(new Input.PeerUnreachable(peer)));
        settle();
    }

    void stop() {
        isRunning = false;
        incarnation++;
        persisting = false;
        inbox.clear();
        fetchingFrom = null;
        snapshot = null;
        wakeScheduledFor = Long.MAX_VALUE;
    }

    // ---- inputs, one at a time ----------------------------------------------------------------------------------

    void tell(Input input) {
        run(() -> decide(input));
    }

    private void run(Runnable task) {
        if (isRunning) {
            inbox.add(task);
            drain();
        }
    }

    private void drain() {
        while (isRunning && !persisting && !inbox.isEmpty()) {
            inbox.poll().run();
        }
    }

    private void decide(Input input) {
        Ready step = core.decide(input, world.now());
        carryOut(step);
        settle();
    }

    private void carryOut(Ready step) {
        for (Effect effect : step.before()) {
            if (effect instanceof Effect.InstallSnapshot) {
                store = snapshot.copy();
                group.safety.applied(node.id, store);
                snapshot = null;
            }
        }
        step.messages().forEach(this::send);
        step.effects().forEach(this::carryOut);
        if (step.events().isEmpty()) {
            return;
        }
        persisting = true;
        later(world.random.nextLong(MAX_PERSIST_NANOS), () -> {
            persisting = false;
            for (BinlogEvent event : step.events()) {
                durable.evolve(event);
                group.safety.evolved(event, durable.log());
            }
            decide(new Input.Durable());
            drain();
        });
    }

    private void send(Ready.Outgoing out) {
        group.safety.sent(node.id, out.to(), out.message());
        world.send(this, out.to(), out.message());
    }

    private void carryOut(Effect effect) {
        if (effect instanceof Effect.Apply apply) {
            for (var i = apply.from(); !i.isAfter(apply.to()); i = i.next()) {
                Entry entry = durable.log().entry(i);
                group.safety.committed(node.id, entry, durable.term());
                store.apply(entry, durable.log().membershipAt(i), world.operations);
                group.safety.applied(node.id, store);
                world.committed(entry, durable.log().membershipAt(i));
                if (i.value() % CHECKPOINT_EVERY == 0) {
                    later(0, () -> run(() -> checkpoint(entry)));
                }
            }
        } else if (effect instanceof Effect.FetchSnapshot fetch) {
            fetch(fetch.from());
        } else if (effect instanceof Effect.DiscardSnapshot) {
            snapshot = null;
        } else if (effect instanceof Effect.ReadLog read) {
            throw new IllegalStateException("nothing was let go, but " + read);
        }
    }

    private void checkpoint(Entry applied) {
        // After a long absence, hundreds of checkpoints would queue up with an fsync each, and delay all messages.
        // A real replica takes one checkpoint for all that it has applied.
        if (store.applied().value() - applied.index().value() > MAX_QUEUED_CHECKPOINTS * CHECKPOINT_EVERY) {
            return;
        }
        var needed = core.neededAfter();
        needed.keySet().removeAll(node.suspected());
        var trimTo = needed.values().stream().reduce(world.trimsLogs ? applied.index() : LogIndex.ZERO, LogIndex::min);
        decide(new Input.StoreFlushed(applied.index(), applied.term(), trimTo, LogIndex.ZERO));
    }

    private void fetch(NodeId from) {
        if (from.equals(fetchingFrom)) {
            return;
        }
        fetchingFrom = from;
        later(world.random.nextLong(world.maxSnapshotNanos), () -> {
            fetchingFrom = null;
            Optional<SimMember> source = world.member(from, group.id)
                    .filter(member -> member.isRunning && world.areConnected(node.id, from));
            if (source.isEmpty()) {
                tell(new Input.SnapshotFailed());
                return;
            }
            snapshot = source.get().store.copy();
            SimStore taken = snapshot;
            run(() -> {
                if (snapshot == taken) {
                    decide(new Input.SnapshotReady(taken.applied(), taken.term(), taken.membership()));
                }
            });
        });
    }

    private void settle() {
        if (!isRunning || persisting) {
            return;
        }
        if (isPrimary()) {
            group.safety.becamePrimary(node.id, incarnation, durable.term(), durable.log());
            node.isPrimary(this);
        }
        long wakeAt = core.wakeAtNanos();
        if (wakeAt < wakeScheduledFor) {
            wakeScheduledFor = wakeAt;
            later(wakeAt - world.now(), () -> {
                if (wakeScheduledFor == wakeAt) {
                    wakeScheduledFor = Long.MAX_VALUE;
                }
                tell(new Input.WakeUp());
                run(this::settle);
            });
        }
    }

    /**
     * Runs an action after a delay. If the node is paused then, the action waits; if the process has exited, it never
     * runs.
     */
    private void later(long delayNanos, Runnable action) {
        int born = incarnation;
        world.time.after(
                delayNanos,
                () -> node.whenAwake(() -> {
                    if (born == incarnation && isRunning) {
                        action.run();
                    }
                }));
    }

    // ---- commands and reports ---------------------------------------------------------------------------------

    void perform(ReplicaCommand command) {
        run(() -> {
            boolean isMine = isPrimary() && durable.term().equals(command.term());
            if (!isMine) {
                return;
            }
            Input input = input(command);
            if (input == null) {
                return;
            }
            Membership before = membership();
            Ready step = core.decide(input, world.now());
            if (!step.events().isEmpty()) {
                world.checks.begun(command, before, this);
            }
            carryOut(step);
            settle();
        });
    }

    private static Input input(ReplicaCommand command) {
        if (command instanceof ReplicaCommand.AddLearner add) {
            return new Input.ChangeMembership(new Input.Change.AddLearner(add.learner()));
        } else if (command instanceof ReplicaCommand.Promote promote) {
            return new Input.ChangeMembership(new Input.Change.Promote(promote.learner()));
        } else if (command instanceof ReplicaCommand.Remove remove) {
            return new Input.ChangeMembership(new Input.Change.Remove(remove.member()));
        } else if (command instanceof ReplicaCommand.Transfer transfer) {
            return new Input.TransferPrimary(Optional.of(transfer.target()));
        }
        return null;
    }

    /** Sends a report when all earlier inputs are done, but only if this replica is primary then. */
    void report(Consumer<PartitionReport> to) {
        run(() ->
                core.group().ifPresent(seen -> to.accept(PartitionReport.of(group.id, node.id, status(), seen, null))));
    }
}
