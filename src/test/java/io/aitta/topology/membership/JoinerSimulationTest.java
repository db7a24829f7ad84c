package io.aitta.topology.membership;

import static io.aitta.topology.membership.JoinerWorld.MILLI;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Seeds;
import io.aitta.Tier;
import io.aitta.topology.membership.JoinerWorld.Machine;
import java.util.List;
import java.util.Random;
import java.util.function.Predicate;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Whatever has happened, five nodes end as one cluster once the network is whole ({@link JoinerWorld}). */
@Tag("seeded")
@Tag("simulation")
class JoinerSimulationTest {
    private static final long SECOND = 1_000 * MILLI;
    private static final List<String> NODES = List.of("a", "b", "c", "d", "e");
    private static final int SEEDS = Tier.seeds("aitta.joiner.seeds", 3, 30, 300);
    /** The most seeds that it may take to find a planted bug. */
    private static final int SEEDS_FOR_A_BUG = 50;

    private Predicate<JoinerAction> plantedBug = action -> false;
    private Random random;
    private JoinerWorld world;

    @Test
    void nodesFormOneClusterAfterRestartsPartitionsAndAWipedDisk() {
        Seeds.each(SEEDS, this::restartsPartitionsAndAWipedDisk);
    }

    @Test
    void aForcedClusterStopsAllOtherNodesWithData() {
        Seeds.each(SEEDS, this::forcedRecovery);
    }

    @Test
    void aSurvivorThatHasMissedAFailoverKeepsItsData() {
        Seeds.each(SEEDS, this::missedFailover);
    }

    @Test
    void findsThePlantedBugThatPartsOfAClusterDoNotMerge() {
        find(JoinerAction.RestartToMerge.class, this::restartsPartitionsAndAWipedDisk);
    }

    @Test
    void findsThePlantedBugThatFormerNodesDoNotStop() {
        find(JoinerAction.Stop.class, this::forcedRecovery);
    }

    @Test
    void findsThePlantedBugThatSurvivorsGetNoTopology() {
        find(JoinerAction.OfferSuccessor.class, this::missedFailover);
    }

    private void restartsPartitionsAndAWipedDisk(long seed) {
        begin(seed);
        causeFaults();
        world.wipe(anyMachine());
        causeFaults();
        healAndStartAll();
        assertOneCluster("old");
    }

    private void forcedRecovery(long seed) {
        begin(seed);
        causeFaults();
        var survivor = anyMachine();
        world.kill(survivor);
        world.runFor(SECOND);
        world.kill(survivor);
        world.cutOff.clear();
        world.cutOff.add(survivor.name);
        world.start(survivor, true);
        world.runFor(30 * SECOND);
        causeFaults();
        healAndStartAll();
        replaceDisksOfAllBut(List.of(survivor.name));
    }

    private void missedFailover(long seed) {
        begin(seed);
        causeFaults();
        // Nodes c, d and e survive, but the failover's message does not reach e.
        var survivors = List.of("c", "d", "e");
        var successor = TestClusters.successorOf(world.machines.get("c").topology, survivors);
        world.restartWith(world.machines.get("c"), successor);
        world.restartWith(world.machines.get("d"), successor);
        causeFaults();
        healAndStartAll();
        for (String name : survivors) {
            assertThat(world.machines.get(name).topology.clusterId())
                    .as("the cluster of the survivor %s", name)
                    .isEqualTo("new");
        }
        replaceDisksOfAllBut(survivors);
    }

    private void causeFaults() {
        for (int step = 0; step < 15; step++) {
            switch (random.nextInt(6)) {
                case 0 -> world.kill(anyMachine());
                case 1 -> {
                    world.cutOff.clear();
                    NODES.stream().filter(any -> random.nextBoolean()).forEach(world.cutOff::add);
                }
                default -> world.start(anyMachine(), false);
            }
            // Some pauses are longer than a minority waits for the other nodes.
            world.runFor(random.nextInt(random.nextInt(5) == 0 ? 30_000 : 1_000) * MILLI);
        }
    }

    private void healAndStartAll() {
        world.cutOff.clear();
        world.machines.values().forEach(machine -> world.start(machine, false));
        world.runFor(40 * SECOND);
    }

    /** Does what the error message of a replaced node says. */
    private void replaceDisksOfAllBut(List<String> survivors) {
        for (var machine : world.machines.values()) {
            if (!survivors.contains(machine.name)) {
                assertThat(machine.stoppedBecause)
                        .as("why %s has stopped", machine.name)
                        .contains("was replaced by cluster new");
                world.wipe(machine);
            }
        }
        healAndStartAll();
        assertOneCluster("new");
    }

    private void assertOneCluster(String clusterId) {
        for (var machine : world.machines.values()) {
            assertThat(machine.stoppedBecause).isEmpty();
            assertThat(machine.run.members)
                    .as("the members that %s knows", machine.name)
                    .extracting(member -> member.machine.name)
                    .containsExactlyInAnyOrderElementsOf(NODES);
            assertThat(machine.run.joiner.state()).isEqualTo(Joiner.State.MEMBER);
            assertThat(machine.topology.clusterId()).isEqualTo(clusterId);
            assertThat(JoinerWorld.hasData(machine)).isTrue();
        }
    }

    private Machine anyMachine() {
        return world.machines.get(NODES.get(random.nextInt(NODES.size())));
    }

    private void begin(long seed) {
        random = new Random(seed);
        world = new JoinerWorld(random, TestClusters.cluster(NODES), NODES);
        world.isIgnored = plantedBug;
    }

    /** Plants the bug that nodes ignore one kind of action. */
    private void find(Class<? extends JoinerAction> ignored, Seeds.Run scenario) {
        plantedBug = ignored::isInstance;
        Seeds.find("ignoring " + ignored.getSimpleName(), 1, SEEDS_FOR_A_BUG, scenario);
    }
}
