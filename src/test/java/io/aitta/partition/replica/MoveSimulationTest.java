package io.aitta.partition.replica;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Seeds;
import io.aitta.Simulator;
import io.aitta.history.Linearizability;
import io.aitta.kv.space.LockedKeys;
import io.aitta.topology.PartitionInfo;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * The replicas of all partitions and of the coordinator keep moving from node to node, while {@link ShellBank}s send
 * transactions across them. With an odd seed, a node is also killed. The other groups then move while their locks stay, or
 * while they have write sets to deliver.
 */
@Tag("slow")
@Tag("simulation")
class MoveSimulationTest {
    private static final int MOVES_OF_EACH_GROUP = 4;

    @TempDir
    Path directory;

    private ShellWorld world;

    @Test
    void transactionsStayWholeWhileReplicasMove() {
        run(1, ShellBug.NONE);
    }

    @Test
    @Simulator(minSeeds = 2)
    void transactionsStayWholeWithOtherSeeds() {
        Seeds.each(seed -> run(seed, ShellBug.NONE));
    }

    @Test
    @Tag("nightly")
    void findsAReplicaThatTakesOverWithoutTheLocks() {
        var planted = ShellBug.FAILOVER_LOSES_LOCKS;
        Seeds.find(planted, 1, 40, seed -> run(seed, planted));
    }

    private void run(long seed, ShellBug planted) {
        var trace = new ArrayList<String>();
        try (var opened = new ShellWorld(seed, planted, directory.resolve("world-" + seed), trace::add)) {
            world = opened;
            splitTwice();
            moveDuringTransactions(seed % 2 != 0);
            System.out.println("Seed " + seed + ": " + count(trace, "has left") + " replicas have left, "
                    + count(trace, "with locked keys") + " with locked keys; " + count(trace, "installs a snapshot")
                    + " snapshots; " + world.history.calls().size() + " calls");
        } catch (AssertionError | RuntimeException broken) {
            throw new AssertionError(broken + "\n" + String.join("\n", trace), broken);
        } finally {
            if (Seeds.isRepeating()) {
                trace.forEach(System.out::println);
            }
        }
    }

    private static long count(List<String> trace, String event) {
        return trace.stream().filter(line -> line.contains(event)).count();
    }

    private void splitTwice() {
        world.hasTransactions = true;
        world.startQuietly();
        world.topology.split();
        world.topology.split();
        passUntil("all groups have primaries", () -> world.topology.groups().stream()
                .allMatch(group -> group.primary().isPresent()));
        // The real reconciler does not move a child either until all its replicas have split.
        passUntil("all nodes have split", this::areReplicasAtRest);
    }

    private void moveDuringTransactions(boolean kills) {
        var nodes = world.ids().stream().map(world::node).toList();
        var banks = nodes.stream().map(node -> new ShellBank(node, world)).toList();
        var movers = world.topology.groups().stream()
                .map(group -> new ShellMover(world, group.id(), 1 + world.random.nextInt(2)))
                .toList();
        banks.forEach(ShellBank::resume);
        movers.forEach(ShellMover::resume);
        passUntil("each group has moved", () -> movers.stream().allMatch(mover -> mover.moves() > 0));
        if (kills) {
            var victim = nodes.get(world.random.nextInt(nodes.size()));
            world.trace("%s is killed", victim.id);
            victim.kill();
            pass(world.random.nextInt(1_000));
            world.restart(victim);
        }
        passUntil("all moves are made", () -> movers.stream().allMatch(mover -> mover.moves() >= MOVES_OF_EACH_GROUP));
        movers.forEach(ShellMover::stop);
        passUntil("the last moves end", () -> movers.stream().noneMatch(ShellMover::isMoving));
        checkRecovery(banks);
        nodes.forEach(ShellNode::checkHeapIsReleased);
        assertThat(Linearizability.check(world.history)).isNotInstanceOf(Linearizability.Result.NotLinearizable.class);
    }

    private void checkRecovery(List<ShellBank> banks) {
        // Calls that have met the moves or the kill end by their deadline.
        pass(1_600);
        banks.forEach(ShellBank::expectSuccess);
        passUntil("each bank has made a transfer and an audit", () -> banks.stream()
                .allMatch(ShellBank::hasSucceeded));
        banks.forEach(ShellBank::stop);
        pass(1_600);
        banks.forEach(ShellBank::check);
        passUntil("no key is locked, and the replicas are equal", this::areReplicasAtRest);
    }

    private boolean areReplicasAtRest() {
        return world.topology.groups().stream().allMatch(this::isAtRest);
    }

    private boolean isAtRest(PartitionInfo group) {
        var states = new ArrayList<String>();
        for (var node : group.voters()) {
            var replica = world.node(node).process().orElseThrow().replicas.get(group.id());
            if (replica == null
                    || LockedKeys.holdsAny(replica.store().applyState().getLocks())) {
                return false;
            }
            states.add(replica.appliedIndex() + " " + ShellSnapshots.digestOf(replica.store()));
        }
        return states.stream().distinct().count() == 1;
    }

    private void passUntil(String what, BooleanSupplier condition) {
        for (int millis = 0; !condition.getAsBoolean(); millis += 50) {
            assertThat(millis).as(what).isLessThan(20_000);
            pass(50);
        }
    }

    private void pass(long millis) {
        world.until(world.time.nanos() + MILLISECONDS.toNanos(millis));
    }
}
