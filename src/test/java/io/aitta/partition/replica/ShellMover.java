package io.aitta.partition.replica;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.raft.Status;
import io.aitta.topology.ReplicaInfo;
import io.aitta.topology.reconciler.ReplicaCommand;
import java.util.List;
import java.util.Optional;

/**
 * Keeps moving the replicas of one Raft group of a {@link ShellWorld}, with the steps of the real reconciler: it adds a
 * learner, promotes the learner, transfers the primary role if necessary, and removes the old replica. The world has three
 * nodes, so the group first shrinks to one or two replicas.
 */
final class ShellMover {
    private static final long STEP_NANOS = 15_000_000;

    private final ShellWorld world;
    private final PartitionId id;
    private final int replicas;

    /** Null between two moves. */
    private NodeId from;

    /** Null unless the move adds a replica. */
    private NodeId to;

    /** The first status of the current term's primary whose log has the removal of {@link #from}. */
    private Status removal;

    private boolean isStopped;
    private int moves;

    ShellMover(ShellWorld world, PartitionId id, int replicas) {
        this.world = world;
        this.id = id;
        this.replicas = replicas;
    }

    void resume() {
        world.time.after(world.random.nextLong(2 * STEP_NANOS), () -> {
            if (from == null && !isStopped) {
                begin();
            } else if (from != null) {
                world.topology.group(id).voters().forEach(this::stepAt);
            }
            resume();
        });
    }

    /** Begins no further move. */
    void stop() {
        isStopped = true;
    }

    boolean isMoving() {
        return from != null;
    }

    /** The number of completed moves that have added a replica. */
    int moves() {
        return moves;
    }

    private void begin() {
        var group = world.topology.group(id);
        var others = world.ids().stream().filter(node -> !group.isHeldBy(node)).toList();
        to = group.voters().size() > replicas ? null : any(others);
        // Usually the target has removed its former replica, and so needs a snapshot.
        if (to != null && !isEmpty(to) && world.random.nextInt(100) > 0) {
            return;
        }
        from = any(group.voters());
        world.trace("%s moves from %s to %s", id, from, to);
        if (to != null) {
            world.topology.replace(group.with(ReplicaInfo.voter(to)));
        }
    }

    private boolean isEmpty(NodeId node) {
        return world.node(node)
                .process()
                .filter(process -> process.store.find(id).isEmpty())
                .isPresent();
    }

    private NodeId any(List<NodeId> nodes) {
        return nodes.get(world.random.nextInt(nodes.size()));
    }

    private void stepAt(NodeId node) {
        var replica = world.node(node).process().map(process -> process.replicas.get(id));
        var status = replica.flatMap(LocalReplica::status).filter(Status::serving);
        if (from != null && status.isPresent()) {
            next(node, status.get()).ifPresent(replica.get()::perform);
        }
    }

    private Optional<ReplicaCommand> next(NodeId primary, Status status) {
        var members = status.membership();
        if (to != null && !members.contains(to)) {
            return Optional.of(new ReplicaCommand.AddLearner(id, primary, status.term(), to));
        } else if (to != null && members.isLearner(to)) {
            return Optional.of(new ReplicaCommand.Promote(id, primary, status.term(), to));
        } else if (primary.equals(from)) {
            NodeId target = any(members.without(from).voters());
            return Optional.of(new ReplicaCommand.Transfer(id, primary, status.term(), target));
        } else if (members.contains(from)) {
            return Optional.of(new ReplicaCommand.Remove(id, primary, status.term(), from));
        }
        if (removal == null || !removal.term().equals(status.term())) {
            removal = status;
        }
        if (!removal.lastIndex().isAfter(status.commitIndex())) {
            var replica = world.node(primary).process().orElseThrow().replicas.get(id);
            end(!replica.reads().lockedKeys().isEmpty());
        }
        return Optional.empty();
    }

    private void end(boolean isLocked) {
        world.trace("%s has left %s%s", id, from, isLocked ? " with locked keys" : "");
        world.topology.replace(world.topology.group(id).without(from));
        moves += to == null ? 0 : 1;
        from = null;
        removal = null;
    }
}
