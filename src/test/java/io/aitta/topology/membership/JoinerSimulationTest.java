package io.aitta.topology.membership;

import static io.aitta.sim.World.MILLI;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Seeds;
import io.aitta.Simulator;
import io.aitta.topology.membership.JoinerWorld.Start;
import io.aitta.topology.membership.RegionScenario.Takeover;
import java.util.ArrayList;
import java.util.Collections;
import java.util.EnumMap;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Whatever has happened, five nodes end as one cluster once the network is whole ({@link JoinerWorld}). And a cluster in
 * several regions keeps the two promises of {@link io.aitta.topology.Regions} ({@link RegionScenario}).
 */
@Tag("simulation")
class JoinerSimulationTest {
    private static final long SECOND = 1_000 * MILLI;
    private static final List<String> NODES = List.of("a", "b", "c", "d", "e");

    /** The most seeds that it may take to find a planted bug. */
    private static final int SEEDS_FOR_A_BUG = 500;

    private JoinerBug plantedBug = JoinerBug.NONE;
    private Random random;
    private JoinerWorld world;

    @Test
    @Simulator(minSeeds = 12)
    void nodesFormOneClusterAfterRestartsPartitionsAndAWipedDisk() {
        Seeds.each(2, this::restartsPartitionsAndAWipedDisk);
    }

    @Test
    @Simulator(minSeeds = 12)
    void slowNodesResumeTheirClusterWithoutARestart() {
        Seeds.each(2, this::slowFullRestart);
    }

    @Test
    @Simulator(minSeeds = 12)
    void starvedNodesFormOneClusterAndRemoveNoMember() {
        Seeds.each(2, this::starvation);
    }

    @Test
    void aMajorityJoinsAFirstNodeThatRespondsLate() {
        begin(1);
        var first = start("a");
        world.runFor(11 * SECOND);
        first.pausedUntil = world.now() + 15 * SECOND;

        assertOneClusterOf(NODES.stream().map(this::start).toList());
    }

    @Test
    void aLateNodeWithALowerAddressJoinsANodeThatIsSlowToBegin() {
        begin(1);
        start("b").pekkoDelay = 12 * SECOND;
        List.of("c", "d").forEach(this::start);
        world.runFor(3 * SECOND);

        assertOneClusterOf(NODES.stream().map(this::start).toList());
    }

    @Test
    @Simulator(minSeeds = 12)
    void aForcedClusterStopsAllOtherNodesWithData() {
        Seeds.each(2, this::forcedRecovery);
    }

    @Test
    @Simulator(minSeeds = 12)
    void aSurvivorThatHasMissedAFailoverKeepsItsData() {
        Seeds.each(2, this::missedFailover);
    }

    @Test
    @Simulator(minSeeds = 16)
    void regionsKeepBothPromises() {
        var takeovers = new EnumMap<Takeover, Integer>(Takeover.class);
        Seeds.each(2, seed -> takeovers.merge(new RegionScenario(seed, plantedBug).run(), 1, Integer::sum));
        System.out.println("The last region of each seed: " + takeovers);
    }

    @Tag("slow")
    @ParameterizedTest
    @CsvSource({
        "PARTS_DO_NOT_MERGE, 3",
        "FORMER_NODES_DO_NOT_STOP, 1",
        "SURVIVORS_GET_NO_TOPOLOGY, 1",
        "STARVED_NODES_JUDGE, 1",
        "ONLY_META_COUNTS, 36",
        "ONLY_MEMBERS_REPORT, 18",
        "FENCED_NODES_COUNT_AS_VOTING, 90",
        "JOINING_LIFTS_THE_FENCE, 4",
        "FENCED_NODES_VOUCH, 6",
        "EMPTY_NODES_TESTIFY, 315"
    })
    void findsAPlantedBug(JoinerBug bug, long knownSeed) {
        plantedBug = bug;
        Seeds.Run scenario = switch (bug) {
            case PARTS_DO_NOT_MERGE -> this::restartsPartitionsAndAWipedDisk;
            case FORMER_NODES_DO_NOT_STOP -> this::forcedRecovery;
            case SURVIVORS_GET_NO_TOPOLOGY -> this::missedFailover;
            case STARVED_NODES_JUDGE -> this::starvation;
            default -> seed -> new RegionScenario(seed, bug).run();
        };
        Seeds.find(bug, knownSeed, SEEDS_FOR_A_BUG, scenario);
    }

    private void restartsPartitionsAndAWipedDisk(long seed) {
        begin(seed);
        causeFaults();
        world.wipe(anyMachine());
        causeFaults();
        healAndStartAll();
        assertOneCluster("old");
    }

    /** The nodes start in any order, and each of them pauses once. No node is silent for as long as its peers wait. */
    private void slowFullRestart(long seed) {
        begin(seed);
        var order = new ArrayList<>(NODES);
        Collections.shuffle(order, random);
        var runs = new ArrayList<JoinerWorld.Run>();
        for (String name : order) {
            var run = start(name);
            runs.add(run);
            run.pekkoDelay = random.nextInt(7_000) * MILLI;
            long pause = random.nextInt(12_000) * MILLI;
            world.after(random.nextInt(4_000) * MILLI, run, () -> run.pausedUntil = world.now() + pause);
            world.runFor(random.nextInt(2_000) * MILLI);
        }
        assertOneClusterOf(runs);
    }

    /** The nodes are new, so that none may begin without votes. A round trip takes 2.4 to 8 s. */
    private void starvation(long seed) {
        begin(seed);
        world.machines.values().forEach(world::wipe);
        world.cpuDelay = (120 + random.nextInt(280)) * MILLI;
        var runs = NODES.stream().map(this::start).toList();
        world.runFor(90 * SECOND);
        assertThat(runs).allMatch(run -> run.isUp && run.members.size() == NODES.size());

        for (int i = 0; i < 3; i++) {
            long time = random.nextInt(60_000) * MILLI;
            anyMachine().run.suspectedUntil = world.now() + time;
            world.runFor(time + SECOND);
        }
        world.cpuDelay = 0;
        world.runFor(30 * SECOND);
        assertThat(runs).allMatch(run -> run.isAlive() && run.members.size() == NODES.size());
    }

    private JoinerWorld.Run start(String name) {
        var machine = world.machines.get(name);
        world.start(machine, Start.NORMAL);
        return machine.run;
    }

    private void assertOneClusterOf(List<JoinerWorld.Run> runs) {
        world.runFor(60 * SECOND);
        assertThat(runs).as("no node has restarted").allMatch(JoinerWorld.Run::isAlive);
        assertOneCluster("old");
    }

    private void forcedRecovery(long seed) {
        begin(seed);
        causeFaults();
        var survivor = anyMachine();
        world.kill(survivor);
        world.runFor(SECOND);
        world.kill(survivor);
        world.cut(List.of(survivor));
        world.start(survivor, Start.FORCING);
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
        var successor =
                world.forcedFrom(survivors.stream().map(world.machines::get).toList());
        for (String name : List.of("c", "d")) {
            world.replace(world.machines.get(name), successor);
            world.restart(world.machines.get(name));
        }
        causeFaults();
        healAndStartAll();
        for (String name : survivors) {
            assertThat(world.machines.get(name).topology.clusterId())
                    .as("the cluster of the survivor %s", name)
                    .isEqualTo("new-1");
        }
        replaceDisksOfAllBut(survivors);
    }

    private void causeFaults() {
        for (int step = 0; step < 15; step++) {
            switch (random.nextInt(6)) {
                case 0 -> world.kill(anyMachine());
                case 1 ->
                    world.cut(world.machines.values().stream()
                            .filter(any -> random.nextBoolean())
                            .toList());
                default -> world.start(anyMachine(), Start.NORMAL);
            }
            // Some pauses are longer than a minority waits for the other nodes.
            world.runFor(random.nextInt(random.nextInt(5) == 0 ? 30_000 : 1_000) * MILLI);
        }
    }

    private void healAndStartAll() {
        world.cut(List.of());
        world.machines.values().forEach(machine -> world.start(machine, Start.NORMAL));
        world.runFor(60 * SECOND);
    }

    /** Does what the error message of a replaced node says. */
    private void replaceDisksOfAllBut(List<String> survivors) {
        for (var machine : world.machines.values()) {
            if (!survivors.contains(machine.name)) {
                assertThat(machine.stoppedBecause)
                        .as("why %s has stopped", machine.name)
                        .contains("was replaced by cluster new-1");
                world.wipe(machine);
            }
        }
        healAndStartAll();
        assertOneCluster("new-1");
    }

    private void assertOneCluster(String clusterId) {
        for (var machine : world.machines.values()) {
            assertThat(machine.stoppedBecause).isEmpty();
            assertThat(machine.run.members)
                    .as("the members that %s knows", machine)
                    .extracting(member -> member.machine.name)
                    .containsExactlyInAnyOrderElementsOf(NODES);
            assertThat(machine.run.joiner.state()).isEqualTo(Joiner.State.MEMBER);
            assertThat(machine.topology.clusterId()).isEqualTo(clusterId);
            assertThat(machine.hasData()).as("%s is registered", machine).isTrue();
        }
    }

    private Machine anyMachine() {
        return world.machines.get(NODES.get(random.nextInt(NODES.size())));
    }

    private void begin(long seed) {
        random = new Random(seed);
        world = new JoinerWorld(
                random, NODES.stream().map(name -> new Machine(name, "east")).toList(), plantedBug);
    }
}
