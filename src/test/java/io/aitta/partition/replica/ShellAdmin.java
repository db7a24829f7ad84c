package io.aitta.partition.replica;

import static io.aitta.sim.World.MILLI;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.rules.AdminRequests;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;

/** The administrator of a {@link ShellWorld}, who requests splits and moves at random times until the quiet phase. */
record ShellAdmin(ShellWorld world) {
    private static final int MAX_SPLITS = 6;

    void splitWithin(long nanos) {
        // An early split, so that most of the trouble meets transactions across partitions.
        world.time.after(world.random.nextLong(nanos / 8), this::split);
        for (int left = 1 + world.random.nextInt(MAX_SPLITS); left > 0; left--) {
            world.time.after(world.random.nextLong(nanos), this::split);
        }
    }

    void split() {
        int wanted = world.orchestrator.partitions().size() + 1 + world.random.nextInt(4) / 3;
        world.orchestrator.request(AdminRequests.splitTable(ShellOrchestrator.TABLE, OptionalInt.of(wanted)));
    }

    void keepMoving() {
        world.time.after(world.random.nextLong(100 * MILLI), () -> {
            if (!world.isQuiet()) {
                act(world.orchestrator);
                keepMoving();
            }
        });
    }

    private void act(ShellOrchestrator orchestrator) {
        var moves = orchestrator.topology().moves().inProgress();
        int dice = world.random.nextInt(40);
        if (dice == 0) {
            orchestrator.startReconciler();
        } else if (dice == 1 && !moves.isEmpty()) {
            orchestrator.request(AdminRequests.cancelMove(world.pick(moves).id()));
        } else if (orchestrator.partitions().size() > 1) {
            // Earlier moves would keep the table from splitting, and so from having transactions across partitions.
            move(world.pick(orchestrator.groups()));
        }
    }

    /** Most moves replace a replica. The others add or remove one, so groups have one to three voters. */
    private void move(PartitionInfo group) {
        // Usually the target has removed its former replica, and so needs a snapshot.
        var targets = world.nodes().stream()
                .filter(node ->
                        !group.isHeldBy(node.id) && (isEmpty(node, group.id()) || world.random.nextInt(10) == 0))
                .toList();
        int dice = world.random.nextInt(8);
        boolean onlyRemoves =
                dice == 0 || group.replicas().size() == world.ids().size();
        if (onlyRemoves || !targets.isEmpty()) {
            var from = Optional.of(world.pick(group.voters())).filter(node -> onlyRemoves || dice > 1);
            var to = onlyRemoves ? Optional.<NodeId>empty() : Optional.of(world.pick(targets).id);
            world.orchestrator.request(AdminRequests.moveReplica(
                    ShellOrchestrator.TABLE, group.id().partition(), from, to, false, OptionalLong.empty()));
        }
    }

    private static boolean isEmpty(ShellNode node, PartitionId group) {
        return node.process()
                .filter(process -> process.store.find(group).isEmpty())
                .isPresent();
    }
}
