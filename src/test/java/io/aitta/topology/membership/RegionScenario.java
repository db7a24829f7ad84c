package io.aitta.topology.membership;

import static io.aitta.sim.World.MILLI;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.Message;
import io.aitta.common.PartitionId;
import io.aitta.common.Zones;
import io.aitta.orchestrator.RegionFailover.Outcome;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Regions;
import io.aitta.topology.Topology;
import io.aitta.topology.membership.JoinerWorld.Run;
import io.aitta.topology.membership.JoinerWorld.Start;
import io.aitta.topology.rules.AdminRequests;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.function.BooleanSupplier;

/**
 * One random history of a cluster in several regions. The second promise of {@link Regions} is checked at every write
 * ({@link FencePromise}), and the first whenever all regions but one are lost.
 *
 * <ol>
 *   <li>The cluster gets random zones, and is placed as docs/operating/second-site.md says.
 *   <li>Random restarts, network partitions and moves between the regions, each of which the next may interrupt. With an
 *       odd seed also wiped disks, forced recoveries of partitions and of the cluster, overrides, and other failovers.
 *   <li>All regions but one are lost, and one command must make everything writable there.
 *   <li>The former nodes start in random order, among further faults.
 *   <li>With an even seed, they return with empty disks, and must get the learners.
 * </ol>
 */
final class RegionScenario {
    private static final long SECOND = 1_000 * MILLI;

    /** What the first promise was checked on. */
    enum Takeover {
        FAILED_OVER,
        NOT_NEEDED,
        /** The region lacked a partition, or one of its nodes restarted during the command. */
        NOT_PROMISED
    }

    private final Random random;
    private final boolean isHostile;
    private final JoinerWorld world;
    private final List<Machine> machines = new ArrayList<>();
    /** The zone that the operator means each node to have. */
    private final Map<Machine, String> zones = new HashMap<>();

    RegionScenario(long seed, JoinerBug bug) {
        // The first numbers of a Random hardly depend on a small seed.
        random = new Random(seed * 0x9E3779B97F4A7C15L);
        isHostile = seed % 2 != 0;
        for (int i = 1; i <= 3; i++) {
            add("e" + i, random.nextBoolean() ? "east" : "east." + "abc".charAt(i - 1));
        }
        for (int i = 1, count = List.of(1, 2, 2, 3).get(random.nextInt(4)); i <= count; i++) {
            add("w" + i, random.nextBoolean() ? "west" : "west.a");
        }
        if (random.nextBoolean()) {
            add("x", anyOf(List.of("south", "east.d", Zones.DEFAULT)));
        }
        world = new JoinerWorld(random, machines, bug);
    }

    private void add(String name, String zone) {
        var machine = new Machine(name, random.nextInt(3) == 0 ? Zones.DEFAULT : zone);
        machines.add(machine);
        zones.put(machine, zone);
    }

    Takeover run() {
        place();
        for (int step = random.nextInt(12); step > 0; step--) {
            disturb(machines);
        }
        String region = random.nextInt(4) > 0 ? "west" : "east";
        if (random.nextBoolean()) {
            // The moment at which a region is most likely to be lost.
            startAll();
            await(30, () -> admin(AdminRequests.moveToRegion(anyOf(List.of(region, region, "east")))));
            world.runFor(random.nextInt(20_000) * MILLI);
        }
        var survivors =
                machines.stream().filter(machine -> isIn(region, machine)).toList();
        var others = machines.stream().filter(machine -> !isIn(region, machine)).toList();
        loseAllBut(survivors, others);
        Takeover takeover = takeOver(region, survivors);
        restartFormerNodes(survivors, others);
        if (!isHostile && takeover == Takeover.FAILED_OVER) {
            bringBack(survivors);
        }
        return takeover;
    }

    private void place() {
        startAll();
        world.runFor(10 * SECOND);
        machines.stream()
                .filter(machine -> !machine.zone.equals(zones.get(machine)))
                .forEach(machine -> require(AdminRequests.setNodeZone(machine.id, zones.get(machine))));
        long inWest = machines.stream().filter(machine -> isIn("west", machine)).count();
        require(AdminRequests.place("east", Map.of("west", 1 + random.nextInt((int) Math.min(2, inWest)))));
        assertThat(await(200, () -> machines.stream().allMatch(one -> isPlaced(one.topology, "east", "west"))))
                .as("the cluster is placed: %s", machines)
                .isTrue();
    }

    private void require(Message command) {
        assertThat(await(60, () -> admin(command)))
                .as("%s: %s", command, machines)
                .isTrue();
    }

    private static boolean isPlaced(Topology topology, String ofVoters, String ofLearners) {
        return new Regions(topology).ofVoters().contains(ofVoters)
                && topology.moves().inProgress().isEmpty()
                && topology.partitions().stream()
                        .allMatch(partition -> partition.voters().stream()
                                        .anyMatch(voter -> Zones.covers(ofVoters, topology.zoneOf(voter)))
                                && partition.replicas().stream()
                                        .anyMatch(held -> Zones.covers(ofLearners, topology.zoneOf(held.node()))));
    }

    /** One random fault or command on one of the nodes, and a pause. */
    private void disturb(List<Machine> some) {
        Machine machine = anyOf(some);
        switch (random.nextInt(isHostile ? 14 : 8)) {
            case 0 -> world.kill(machine);
            case 1 -> world.restart(machine);
            case 2 ->
                world.cut(
                        machines.stream().filter(any -> random.nextInt(3) == 0).toList());
            case 3 -> world.cut(List.of());
            case 4, 5 -> admin(AdminRequests.moveToRegion(anyOf(List.of("east", "west"))));
            case 8 -> world.wipe(machine);
            case 9 -> recoverPartitionOn(machine);
            case 10, 11 -> {
                if (machine.run != null && machine.hasData()) {
                    world.trace("a failover at %s", machine);
                    new FailoverModel(world, machine.run).command(regionOf(machine));
                }
            }
            case 12 -> {
                world.kill(machine);
                world.start(machine, machine.hasData() && machine.successor == null ? Start.FORCING : Start.NORMAL);
            }
            case 13 -> world.start(machine, Start.OVERRIDING);
            default -> world.start(machine, Start.NORMAL);
        }
        world.runFor(random.nextInt(random.nextInt(4) == 0 ? 25_000 : 1_500) * MILLI);
    }

    private void recoverPartitionOn(Machine machine) {
        machine.ends(false)
                .keySet()
                .forEach(id -> world.groups.admin(
                        machine, AdminRequests.recoverPartition(id.table(), id.partition(), List.of(machine.id))));
    }

    private void loseAllBut(List<Machine> survivors, List<Machine> others) {
        world.cut(survivors);
        others.stream().filter(any -> random.nextInt(4) > 0).forEach(world::kill);
        for (Machine survivor : survivors) {
            switch (random.nextInt(8)) {
                case 0 -> world.kill(survivor);
                case 1, 2 -> world.restart(survivor);
                default -> world.start(survivor, Start.NORMAL);
            }
        }
        // An interrupted failover must have reached its survivors, or timed out.
        world.runFor((isHostile ? 45_000 : 1_000) * MILLI + random.nextInt(25_000) * MILLI);
    }

    // ---- the first promise --------------------------------------------------------------------------------------

    private Takeover takeOver(String region, List<Machine> inRegion) {
        var running = inRegion.stream()
                .filter(machine -> machine.run != null && machine.hasData())
                .toList();
        if (running.isEmpty()) {
            return Takeover.NOT_PROMISED;
        }
        Machine asked = anyOf(running);
        var cluster = running.stream()
                .filter(machine -> machine.cluster().equals(asked.cluster()))
                .toList();
        Topology last = cluster.stream()
                .map(machine -> machine.topology)
                .max(Comparator.comparing(Topology::epoch))
                .orElseThrow();
        var partitions = last.partitionsOf("t").stream().map(PartitionInfo::id).toList();
        boolean hasEverything = partitions.stream()
                .allMatch(id -> cluster.stream()
                        .anyMatch(machine ->
                                machine.isListedIn(last) && machine.ends(false).containsKey(id)));
        List<Run> before = cluster.stream().map(machine -> machine.run).toList();

        world.trace("the failover to %s at %s", region, asked);
        Optional<Outcome> outcome = command(asked, region, cluster, last);
        world.trace("  %s", outcome);
        boolean isDisturbed = before.stream().anyMatch(run -> !run.isAlive() && !hasMovedOn(run));
        if (!hasEverything || isDisturbed) {
            return Takeover.NOT_PROMISED;
        }
        String id = outcome.orElse(null) instanceof Outcome.Done done
                ? done.response().getClusterId()
                : outcome.isEmpty() ? asked.cluster() : last.clusterId();
        long since = world.now();
        boolean isWritable =
                await(120, () -> partitions.stream().allMatch(one -> world.groups.hasAcknowledged(id, one, since)));
        if (id.equals(last.clusterId()) && !before.stream().allMatch(Run::isAlive)) {
            // The command was not needed, but a node that has restarted since may need it.
            return Takeover.NOT_PROMISED;
        }
        assertThat(isWritable)
                .as("region %s has every partition, and accepts writes after %s: %s", region, outcome, machines)
                .isTrue();
        return id.equals(last.clusterId()) ? Takeover.NOT_NEEDED : Takeover.FAILED_OVER;
    }

    /** Runs the command. Empty if the node has restarted before it could respond. */
    private Optional<Outcome> command(Machine asked, String region, List<Machine> cluster, Topology last) {
        var voters = last.partition(PartitionId.META).orElseThrow().voters();
        if (world.bug == JoinerBug.ONLY_META_COUNTS
                && 2 * cluster.stream().filter(one -> voters.contains(one.id)).count() > voters.size()) {
            return Optional.of(new Outcome.Unknown("the cluster needs no failover"));
        }
        Run run = asked.run;
        var outcome = new FailoverModel(world, run).command(region);
        await(60, () -> outcome.isDone() || !run.isAlive());
        if (outcome.getNow(null) instanceof Outcome.Rejected rejected
                && rejected.rejection().message().contains("repeat the command in a minute")) {
            world.runFor(60 * SECOND);
            return run.isAlive() ? command(asked, region, cluster, last) : Optional.empty();
        }
        return outcome.isDone() ? Optional.of(outcome.join()) : Optional.empty();
    }

    private static boolean hasMovedOn(Run run) {
        return run.machine.successor != null || !run.machine.cluster().equals(run.cluster);
    }

    // ---- the former nodes ---------------------------------------------------------------------------------------

    private void restartFormerNodes(List<Machine> survivors, List<Machine> others) {
        var former = machines.stream()
                .filter(machine -> others.contains(machine) || machine.run == null)
                .toList();
        var successors = survivors.stream().filter(one -> !former.contains(one)).toList();
        if (isHostile && successors.size() == 1 && random.nextBoolean()) {
            // The only node that knows of the failover loses its disk, and turns up among the former nodes.
            world.wipe(successors.get(0));
            world.cut(List.of());
            world.start(successors.get(0), Start.NORMAL);
        } else {
            world.cut(successors);
        }
        others.stream().filter(any -> random.nextInt(3) > 0).forEach(world::kill);
        for (int step = 0; step < 8; step++) {
            world.start(anyOf(former), Start.NORMAL);
            world.runFor(random.nextInt(random.nextInt(3) == 0 ? 25_000 : 2_000) * MILLI);
            if (isHostile && random.nextInt(3) == 0) {
                disturb(machines);
            }
        }
        former.forEach(machine -> world.start(machine, Start.NORMAL));
        world.runFor(15 * SECOND);
    }

    /** Follows "Bringing the former region back" in docs/operating/second-site.md. */
    private void bringBack(List<Machine> survivors) {
        world.cut(List.of());
        Machine survivor = survivors.stream()
                .filter(machine -> !machine.cluster().equals(JoinerWorld.FIRST_CLUSTER))
                .findFirst()
                .orElseThrow();
        var former = machines.stream()
                .filter(machine -> !machine.isListedIn(survivor.topology))
                .toList();
        assertThat(await(60, () -> former.stream().allMatch(machine -> machine.run == null)))
                .as("the former nodes stop: %s", machines)
                .isTrue();
        former.forEach(world::wipe);
        startAll();
        String other = isIn("west", survivor) ? "east" : "west";
        assertThat(await(300, () -> isPlaced(survivor.topology, regionOf(survivor), other)))
                .as("region %s gets replicas of every partition: %s", other, machines)
                .isTrue();
    }

    // ---- helpers ------------------------------------------------------------------------------------------------

    private void startAll() {
        world.cut(List.of());
        machines.forEach(machine -> world.start(machine, Start.NORMAL));
    }

    private boolean admin(Message command) {
        return world.groups.admin(anyOf(machines), command);
    }

    private boolean await(int seconds, BooleanSupplier condition) {
        for (int waited = 0; waited < 2 * seconds; waited++) {
            if (condition.getAsBoolean()) {
                return true;
            }
            world.runFor(SECOND / 2);
        }
        return false;
    }

    private String regionOf(Machine machine) {
        return Zones.regionOf(zones.get(machine));
    }

    private boolean isIn(String region, Machine machine) {
        return regionOf(machine).equals(region);
    }

    private <T> T anyOf(List<T> choices) {
        return choices.get(random.nextInt(choices.size()));
    }
}
