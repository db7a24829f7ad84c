package io.aitta.sim;

import static io.aitta.sim.MeasuredCluster.SECOND;
import static io.aitta.sim.SimulationFailure.unless;

import io.aitta.Seeds;
import io.aitta.Simulator;
import io.aitta.common.PartitionId;
import io.aitta.history.Operation;
import io.aitta.raft.Input;
import io.aitta.topology.PartitionInfo;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * Restarts nodes gracefully under writes, with the real health monitors, reconciler, choice of successors and Raft, and
 * the default settings. Ports close slowly, replicas start long after their node, and the next node may stop while
 * primaries return to the last one. A stopping node must get no primary, and no partition may pause for long.
 */
@Tag("slow")
@Tag("simulation")
class RollingRestartSimulationTest {
    private static final int RESTARTS = 4;
    private static final long STEP_NANOS = 20 * Plan.MS;

    /** A transfer takes a few messages and fsyncs of at most 2 ms each. Every timeout of Raft is longer than this. */
    private static final long MAX_PAUSE_NANOS = 60 * Plan.MS;

    private enum Bug {
        NONE,
        /** A node transfers its primaries, but does not tell the other nodes that it is stopping. */
        STOP_UNANNOUNCED
    }

    @Test
    @Simulator(minSeeds = 6)
    void aStoppingNodeGetsNoPrimaryAndNoPartitionPauses() {
        Seeds.each(seed -> new Run(seed, Bug.NONE).restartNodes());
    }

    @Test
    void findsAStopThatIsNotAnnounced() {
        Seeds.find(Bug.STOP_UNANNOUNCED, 1, 20, seed -> new Run(seed, Bug.STOP_UNANNOUNCED).restartNodes());
    }

    private static final class Run {
        private final MeasuredCluster cluster;
        private final ClusterSimulation world;
        private final Bug bug;
        private final Map<PartitionId, Long> lastWritableNanos = new HashMap<>();

        Run(long seed, Bug bug) {
            this.bug = bug;
            cluster = new MeasuredCluster(seed, 3 + Math.floorMod(seed, 3), 1, 6);
            world = cluster.world;
            world.every(STEP_NANOS, () -> cluster.topology().partitions().forEach(this::checkAndWrite));
        }

        void restartNodes() {
            for (int i = 0; i < RESTARTS; i++) {
                cluster.pass(world.random.nextLong(12 * SECOND));
                SimNode node = world.random.nextInt(3) == 0 && world.orchestrator() != null
                        ? world.orchestrator().host()
                        : cluster.running()
                                .get(world.random.nextInt(cluster.running().size()));
                stop(node);
                cluster.pass(4 * SECOND);
                // The orchestrator wants to return primaries to a node that has been up for 10 s.
                cluster.start(node, world.random.nextLong(16 * SECOND));
                cluster.secondsUntil("the node is ready", () -> isReady(node));
            }
            cluster.settle();
        }

        private void stop(SimNode node) {
            if (bug != Bug.STOP_UNANNOUNCED) {
                cluster.health.of(node).announceStop();
            }
            cluster.transferPrimaries(node);
            // A transfer to the node may have begun before its announcement had arrived.
            cluster.transferPrimaries(node);
            long portsClosedNanos = world.now() + world.random.nextLong(5 * SECOND);
            while (world.now() < portsClosedNanos) {
                cluster.pass(STEP_NANOS);
                unless(MeasuredCluster.primariesOf(node).isEmpty(), "%s is stopping, and has got a primary", node.id);
            }
            cluster.exit(node);
        }

        private boolean isReady(SimNode node) {
            return cluster.health.isSettled()
                    && node.members().values().stream()
                            .allMatch(replica -> replica.status().primary().isPresent());
        }

        /** Most partitions are idle, so that a replica that was away often lacks no entry. */
        private void checkAndWrite(PartitionInfo partition) {
            Optional<SimMember> primary = partition.voters().stream()
                    .flatMap(voter -> world.member(voter, partition.id()).stream())
                    .filter(replica -> replica.isPrimary()
                            && replica.status().serving()
                            && !replica.status().transferring())
                    .findAny();
            if (primary.isPresent()) {
                lastWritableNanos.put(partition.id(), world.now());
                if (partition.id().partition() == 1 && world.random.nextInt(4) == 0) {
                    primary.get().tell(new Input.Propose(world.operations.add(Operation.set("k", "v"), 0)));
                }
            }
            long pause = world.now() - lastWritableNanos.computeIfAbsent(partition.id(), id -> world.now());
            unless(pause <= MAX_PAUSE_NANOS, "%s has accepted no writes for %d ms", partition.id(), pause / Plan.MS);
        }
    }
}
