package io.aitta.partition.replica;

import static java.util.concurrent.TimeUnit.MICROSECONDS;
import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.NANOSECONDS;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.PartitionId;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.sim.MemoryDirectory;
import io.aitta.topology.TopologyCommand;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Real replicas of many partitions recover on nodes that are starved of CPU time. In virtual time, where the messages of
 * an election wait in the nodes' queues for many times the election timeout of 100 ms.
 */
@Tag("slow")
@Tag("simulation")
class OverloadedRecoveryTest {
    private static final long STARVATION_NANOS = MICROSECONDS.toNanos(250);
    private static final long LIMIT_MILLIS = 60_000;

    private final List<PartitionId> partitions = new ArrayList<>();

    @TempDir(factory = MemoryDirectory.class)
    Path directory;

    private ShellWorld world;
    private List<ShellNode> nodes;

    private void startAndStarve(int count, long seed) {
        world = new ShellWorld(Long.getLong("aitta.shell.seed", seed), ShellBug.NONE, directory, event -> {});
        nodes = world.ids().stream().map(world::node).toList();
        var orchestrator = world.orchestrator;
        for (int left; (left = count - orchestrator.topology().partitions().size()) > 0; ) {
            // A table's coordinator is one more Raft group.
            var table = CreateTableRequest.newBuilder().setName("many" + left).setPartitions(Math.min(200, left - 1));
            orchestrator.apply(new TopologyCommand.ByAdmin(table.build(), world.ids(), 3, 0));
        }
        orchestrator.topology().partitions().forEach(partition -> partitions.add(partition.id()));
        world.checkpointInterval = Duration.ofSeconds(15);
        world.startQuietly();
        awaitPrimaries(partitions);
        pass(2_000);
        world.starvationNanos = STARVATION_NANOS;
    }

    @AfterEach
    void stop() {
        world.close();
    }

    @Test
    void theSurvivorsReplaceEachLostPrimaryWithOneElection() {
        startAndStarve(600, 1);
        var victim = nodes.stream()
                .filter(node -> isPrimary(node, PartitionId.META))
                .findFirst()
                .orElseThrow();
        long lost = partitions.stream().filter(id -> isPrimary(victim, id)).count();
        assertThat(lost).isGreaterThan(partitions.size() / 4);
        long terms = sumOfTerms();

        victim.kill();

        awaitPrimaries(List.of(PartitionId.META));
        long afterMeta = withoutPrimary(partitions);
        awaitPrimaries(partitions);
        assertThat(afterMeta).as("partitions elected after _meta").isGreaterThan(lost / 2);
        assertThat(sumOfTerms() - terms).as("elections").isBetween(lost, lost + lost / 10);
    }

    @Test
    void allPartitionsRecoverFromARestartOfAllNodes() {
        int count = 250;
        // The queue only lets _meta campaign first. With some seeds, its vote is split several times in a row.
        startAndStarve(count, 4);
        long terms = sumOfTerms();

        nodes.forEach(ShellNode::kill);
        nodes.forEach(ShellNode::start);

        awaitPrimaries(List.of(PartitionId.META));
        long afterMeta = withoutPrimary(partitions);
        awaitPrimaries(partitions);
        assertThat(afterMeta).as("partitions elected after _meta").isGreaterThan(count / 2);
        assertThat(sumOfTerms() - terms).as("elections").isBetween((long) count, count + count / 5L);
    }

    private void awaitPrimaries(List<PartitionId> wanted) {
        long begun = world.time.nanos();
        while (withoutPrimary(wanted) > 0 && NANOSECONDS.toMillis(world.time.nanos() - begun) < LIMIT_MILLIS) {
            pass(100);
        }
        assertThat(withoutPrimary(wanted))
                .as("partitions without a primary after %d ms", LIMIT_MILLIS)
                .isZero();
    }

    private void pass(long millis) {
        world.until(world.time.nanos() + MILLISECONDS.toNanos(millis));
    }

    private long withoutPrimary(List<PartitionId> among) {
        return among.stream()
                .filter(id -> nodes.stream().noneMatch(node -> isPrimary(node, id)))
                .count();
    }

    private static boolean isPrimary(ShellNode node, PartitionId id) {
        return node.process().filter(process -> process.isPrimary(id)).isPresent();
    }

    /** Each election, won or not, adds one. All partitions must have a primary. */
    private long sumOfTerms() {
        return partitions.stream().mapToLong(this::termOf).sum();
    }

    private long termOf(PartitionId id) {
        return nodes.stream()
                .flatMap(node -> node.process().stream())
                .filter(process -> process.isPrimary(id))
                .map(process -> process.replicas.get(id).status().orElseThrow())
                .mapToLong(status -> status.term().value())
                .max()
                .orElseThrow();
    }
}
