package io.aitta.topology.reconciler;

import static io.aitta.topology.reconciler.SkewedTables.STEPS_PER_HOUR;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Seeds;
import io.aitta.Simulator;
import io.aitta.common.PartitionId;
import io.aitta.proto.v1.AlterTableRequest;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.balancer.Costs;
import io.aitta.topology.balancer.Imbalance;
import io.aitta.topology.balancer.Planner;
import io.aitta.topology.reconciler.SkewedTables.Change;
import io.aitta.topology.rules.AdminRequests;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** The balancer and the split policy together, under {@link SkewedTables}. */
@Tag("slow")
@Tag("simulation")
class BalanceSimulationTest {
    private static final int FEW_NODES = 18;

    /** A part of the damping that is taken from the planner's input. */
    enum Bug {
        NO_WAIT,
        NO_REST,
        MISSING_LOAD_IS_ZERO,
        COUNTS_IGNORE_COSTS;

        Planner.Plan plan(Topology topology, Planner.Conditions real) {
            Costs costs = real.costs();
            var partitions = new HashMap<>(costs.partitions());
            var lasted = new HashMap<>(costs.lastedNanos());
            if (this == NO_WAIT) {
                topology.nodes()
                        .forEach(node -> lasted.put(new Imbalance(node.id(), Imbalance.Kind.BUSY), Long.MAX_VALUE));
            } else if (this == MISSING_LOAD_IS_ZERO) {
                // A node that has not reported has no free space.
                topology.partitions().stream()
                        .filter(partition -> real.capacity().availableBytes().get(partition.preferredPrimary()) == 0)
                        .forEach(partition -> partitions.computeIfPresent(
                                partition.id(), (id, cost) -> new Costs.Cost(cost.bytes(), 0, 0)));
            } else if (this == COUNTS_IGNORE_COSTS && topology.tables().stream().anyMatch(TableInfo::balanceDue)) {
                partitions.replaceAll((id, cost) -> new Costs.Cost(1, 0, 0));
            }
            var planted =
                    new Costs(costs.nodes(), partitions, lasted, this == NO_REST ? Set.of() : costs.resting(), true);
            return Planner.plan(topology, new Planner.Conditions(real.up(), real.lost(), real.capacity(), planted));
        }
    }

    /** With even seeds the nodes' weights tell their sizes, and with odd seeds only their reports do. */
    @Simulator
    @Test
    void ninetySixNodesStayBalancedWhileTablesGrowAndShiftAndNodesChange() {
        Seeds.each(seed -> {
            var world = new SkewedTables(seed, 96, seed % 2 == 0);
            world.liveThrough(() -> {
                System.out.println(world);
                assertThat(world.busiest()).as("the busiest node").isLessThan(1.3);
                assertThat(world.fullest()).as("the fullest node").isLessThan(1.3);
            });
            isCalm(world);
        });
    }

    @Simulator
    @Test
    void burstsMissingReportsAndNewOrchestratorsCauseNoStorm() {
        Seeds.each(seed -> withstandsDisturbances(settled(seed)));
    }

    /** With this seed, a node is near its tolerance. The first burst exceeds it, and two transfers follow. */
    @Test
    void theTransfersAfterABurstComeToAnEnd() {
        withstandsDisturbances(settled(860311712));
    }

    @ParameterizedTest
    @EnumSource
    void aPlantedBugInTheDampingIsFound(Bug bug) {
        Seeds.find(bug, 1, 20, seed -> {
            var world = settled(seed);
            world.cluster.planner = bug::plan;
            world.cluster.newOrchestrator();
            withstandsDisturbances(world);
        });
    }

    @Test
    void aDailyCycleMovesHardlyAnyDataOnItsSecondDay() {
        var world = settled(1);
        world.noise = 0.1;
        var means = Map.copyOf(world.cores);
        long movedBefore = 0;
        for (int hour = 0; hour < 48; hour++) {
            movedBefore = hour == 24 ? world.bytesMoved : movedBefore;
            for (var table : means.entrySet()) {
                // The tables peak up to four hours apart.
                double angle =
                        2 * Math.PI * (hour + Math.floorMod(table.getKey().hashCode(), 5)) / 24;
                world.cores.put(table.getKey(), table.getValue() * (1 + 0.5 * Math.sin(angle)));
            }
            world.run(STEPS_PER_HOUR);
        }
        assertThat(world.bytesMoved - movedBefore).isLessThan(world.storedBytes() / 50);
    }

    private static SkewedTables settled(long seed) {
        var world = new SkewedTables(seed, FEW_NODES, seed % 2 == 0);
        world.grow(2 * STEPS_PER_HOUR);
        world.settle();
        return world;
    }

    private static void isCalm(SkewedTables world) {
        world.noise = 0;
        world.settle();
        world.cluster.newOrchestrator();
        assertThat(world.run(STEPS_PER_HOUR)).as("changes in a steady state").isEmpty();

        // Noise or a burst may split a partition that is at a threshold, and its halves must then be placed.
        world.cores
                .keySet()
                .forEach(table -> world.cluster.admin(AlterTableRequest.newBuilder()
                        .setName(table)
                        .setManualSplits(true)
                        .build()));

        world.noise = 0.1;
        List<Change> changes = world.run(3 * STEPS_PER_HOUR);
        assertThat(changes)
                .as("changes by noise in three hours")
                .hasSizeLessThan(world.cluster.topology.nodes().size());
        isNeverUndone(changes, 3 * STEPS_PER_HOUR);
        world.noise = 0;
        world.settle();
    }

    private static void withstandsDisturbances(SkewedTables world) {
        isCalm(world);

        Map<String, Double> usual = Map.copyOf(world.cores);
        List<String> hottest = usual.keySet().stream()
                .sorted((one, other) -> Double.compare(usual.get(other), usual.get(one)))
                .limit(3)
                .toList();
        for (String table : hottest) {
            world.cores.put(table, 2 * usual.get(table));
            assertThat(world.run(1)).as("changes during a burst").isEmpty();
            world.cores.putAll(usual);
            // A step outlasts the wait for a transfer. Transfers that follow must not be blamed on the next burst.
            world.settle();
        }

        world.missing = 0.3;
        assertThat(world.run(2 * STEPS_PER_HOUR))
                .as("changes while reports are missing")
                .isEmpty();
        world.missing = 0;
        world.settle();

        long movedBefore = world.bytesMoved;
        world.cluster.admin(AdminRequests.rebalance(Optional.empty(), OptionalLong.empty()));
        world.settle();
        assertThat(world.bytesMoved - movedBefore)
                .as("bytes moved for the counts")
                .isZero();

        // The load swings every 15 minutes, which outlasts the wait for a transfer.
        int first = world.changes.size();
        for (int swing = 0; swing < 8; swing++) {
            world.cores.put(hottest.get(0), usual.get(hottest.get(0)) * (swing % 2 == 0 ? 1.5 : 0.1));
            world.cores.put(hottest.get(1), usual.get(hottest.get(1)) * (swing % 2 == 0 ? 0.1 : 2));
            world.run(3);
        }
        isNeverUndone(world.changes.subList(first, world.changes.size()), STEPS_PER_HOUR / 2);
    }

    private static void isNeverUndone(List<Change> changes, int withinSteps) {
        var last = new HashMap<PartitionId, Change>();
        for (Change change : changes) {
            Change before = last.put(change.partition(), change);
            assertThat(before != null
                            && before.isMove() == change.isMove()
                            && before.from().equals(change.to())
                            && before.to().equals(change.from())
                            && change.step() - before.step() < withinSteps)
                    .as("%s undoes %s", change, before)
                    .isFalse();
        }
    }
}
