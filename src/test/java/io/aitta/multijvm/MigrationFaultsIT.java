package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.Tier;
import io.aitta.client.DeleteOutcome;
import io.aitta.common.KeyHash;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.Migration;
import io.aitta.proto.v1.MigrationPhase;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.Replica;
import io.aitta.proto.v1.Role;
import io.grpc.StatusRuntimeException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/**
 * A node that takes part in the move of a replica loses power. The move must be finished or rolled back, no acknowledged
 * write may be lost, and no node may keep data that it should not have. Each round chooses another node and another step of
 * the move.
 *
 * <p>The first round must hit the snapshot transfer, which is slowed down for that. The other steps take milliseconds, so
 * their rounds cut the power at the step or soon after it; {@code MoveFaultsSimulationTest} hits every step exactly.
 */
@Timeout(3600)
@Tag("forked")
class MigrationFaultsIT {
    /** All combinations: {@code mvn verify -Pslow -Dit.test=MigrationFaultsIT -Daitta.faults.rounds=15}. */
    private static final int ROUNDS = Tier.seeds("aitta.faults.rounds", 1, 1, 5);

    private static final Duration DEADLINE = Duration.ofSeconds(20);
    private static final Duration SOON = Duration.ofSeconds(60);
    private static final String TABLE = "moved";
    private static final int PARTITIONS = 4;
    private static final int FILLING = 192;
    /** Its hash tag puts all of the filling into the partition that moves. */
    private static final String FILLING_PREFIX = "{filling}-";
    /** The number of moves in which the test tries to hit a snapshot transfer. A starved test JVM can miss one. */
    private static final int ATTEMPTS = 3;

    private enum Victim {
        ORCHESTRATOR,
        SOURCE,
        TARGET
    }

    /** The step of a move at which a node loses power, and which node that is. */
    private record Fault(MigrationPhase step, Victim victim) {}

    private static final List<MigrationPhase> STEPS = List.of(
            MigrationPhase.MIGRATION_PHASE_SNAPSHOT,
            MigrationPhase.MIGRATION_PHASE_WAITING,
            MigrationPhase.MIGRATION_PHASE_CATCHING_UP,
            MigrationPhase.MIGRATION_PHASE_PRIMARY_TRANSFER,
            MigrationPhase.MIGRATION_PHASE_LEAVING);

    @RegisterExtension
    final Stage stage = new Stage();

    @Test
    void aMoveCompletesOrRollsBackCleanlyAfterAPowerCutOfAnyNodeAtAnyStep() {
        var cluster = stage.cluster(Cluster.Plan.forked(4)
                        .withLoopDisks()
                        .with(
                                "aitta.orchestrator.repair-after=1h",
                                "aitta.orchestrator.target-timeout=4s",
                                // Slows the snapshot transfer down, so that a node can lose power during it.
                                "aitta.replica.snapshot-bandwidth=1 MiB",
                                "aitta.store.checkpoint-interval=1 s"))
                .start();
        cluster.client(DEADLINE)
                .admin()
                .createTable(CreateTableRequest.newBuilder()
                        .setName(TABLE)
                        .setPartitions(PARTITIONS)
                        .setReplicas(3)
                        .build());
        var commands = new AdminCommands(cluster);
        commands.awaitSettled();
        fill(cluster);
        try (var load = Load.on(cluster, TABLE, stage.random(), DEADLINE)) {
            int firstVictim = stage.random().nextInt(Victim.values().length);
            for (int round = 0; round < ROUNDS; round++) {
                // Consecutive rounds differ in both the step and the victim.
                var victim = Victim.values()[(firstVictim + round) % Victim.values().length];
                inject(cluster, commands, load, new Fault(STEPS.get(round % STEPS.size()), victim));
            }
            removeFilling(cluster);
            load.verify();
            stage.say("%s", load.summary());
        }
        verifyNothingIsLeft(cluster);
    }

    private void inject(Cluster cluster, AdminCommands commands, Load load, Fault fault) {
        boolean mustHit = fault.step() == MigrationPhase.MIGRATION_PHASE_SNAPSHOT;
        var hit = new ArrayList<MigrationPhase>();
        do {
            load.beBusy(Duration.ofSeconds(10));
            hit.add(round(cluster, commands, fault));
            load.awaitProgress();
        } while (mustHit && !hit.contains(fault.step()) && hit.size() < ATTEMPTS);
        if (mustHit) {
            assertThat(hit).as("the steps at which a node lost power").contains(fault.step());
        }
    }

    /** Writes 6 MiB, so that a snapshot transfer takes six seconds. */
    private void fill(Cluster cluster) {
        var table = cluster.client(DEADLINE).table(TABLE);
        for (int i = 0; i < FILLING; i++) {
            var bytes = new byte[32 << 10];
            stage.random().nextBytes(bytes);
            table.set(Load.bytes(FILLING_PREFIX + i), com.google.protobuf.ByteString.copyFrom(bytes))
                    .await();
        }
    }

    /** Removes the data of {@link #fill}, because it was written before the load started to watch the table. */
    private static void removeFilling(Cluster cluster) {
        var keys = IntStream.range(0, FILLING)
                .mapToObj(i -> Load.bytes(FILLING_PREFIX + i))
                .toList();
        assertThat(cluster.client(DEADLINE).table(TABLE).multiDelete(keys).await())
                .hasSize(FILLING)
                .allMatch(DeleteOutcome.Deleted.class::isInstance);
    }

    /** Moves a replica, cuts the power of a node, and returns the step that the move had reached by then. */
    private MigrationPhase round(Cluster cluster, AdminCommands commands, Fault fault) {
        int slot = KeyHash.slotOf(Load.bytes(FILLING_PREFIX).toByteArray());
        var partition = cluster.topology().getPartitionsList().stream()
                .filter(one -> one.getTable().equals(TABLE) && one.getFirstSlot() <= slot && slot <= one.getLastSlot())
                .findFirst()
                .orElseThrow();
        var holders = nodesOf(partition);
        var target = cluster.nodes().stream()
                .filter(node -> !holders.contains(node.id))
                .findFirst()
                .orElseThrow();
        // A move has the step PRIMARY_TRANSFER only if it moves the primary.
        var source = cluster.node(
                fault.step() == MigrationPhase.MIGRATION_PHASE_PRIMARY_TRANSFER
                                || stage.random().nextBoolean()
                        ? nodeOf(partition, Role.ROLE_PRIMARY)
                        : nodeOf(partition, Role.ROLE_SECONDARY));
        var id = commands.migrate(TABLE, partition.getPartition(), source.id, target.id)
                .getId();
        if (fault.step() == MigrationPhase.MIGRATION_PHASE_CATCHING_UP) {
            // Wait for the snapshot first, because just before it the move looks as if it were catching up.
            awaitStep(commands, id, MigrationPhase.MIGRATION_PHASE_SNAPSHOT);
        }
        var met = awaitStep(commands, id, fault.step());
        var victim = switch (fault.victim()) {
            case ORCHESTRATOR -> cluster.orchestrator();
            case SOURCE -> source;
            case TARGET -> target;
        };
        cluster.kill(victim);
        cluster.diskOf(victim).cutPower();
        stage.say(
                "move %d of %s/%d from %s to %s: %s %s lost power at %s (meant: %s)",
                id, TABLE, partition.getPartition(), source, target, fault.victim(), victim, met, fault.step());
        if (stage.random().nextBoolean()) {
            // Longer than target-timeout, so that a move to this node is rolled back.
            Await.pass(Duration.ofSeconds(6));
        }
        cluster.restart(victim);
        Await.until(() -> "move " + id + " has finished: " + commands.migration(id), SOON, () -> isOver(commands, id));
        commands.awaitSettled();
        cluster.awaitWhole();
        var outcome = commands.migration(id).map(Migration::getPhase).orElseThrow();
        var now = nodesOf(partitionNow(cluster, partition));
        stage.say("move %d: %s, now on %s", id, outcome, now);
        assertThat(now).hasSize(3);
        if (outcome == MigrationPhase.MIGRATION_PHASE_DONE) {
            assertThat(now).contains(target.id).doesNotContain(source.id);
        } else {
            assertThat(outcome).isIn(MigrationPhase.MIGRATION_PHASE_FAILED, MigrationPhase.MIGRATION_PHASE_CANCELLED);
            assertThat(now).isEqualTo(holders);
        }
        return met;
    }

    /** Waits for a phase of a move, and returns it, or a later phase if the wanted one was too short to be seen. */
    private static MigrationPhase awaitStep(AdminCommands commands, long id, MigrationPhase wanted) {
        var met = new ArrayList<MigrationPhase>();
        var over = EnumSet.of(
                MigrationPhase.MIGRATION_PHASE_DONE,
                MigrationPhase.MIGRATION_PHASE_FAILED,
                MigrationPhase.MIGRATION_PHASE_CANCELLED);
        // Until it is known that the move needs a snapshot, it looks as if it were catching up.
        var later = wanted == MigrationPhase.MIGRATION_PHASE_SNAPSHOT
                ? MigrationPhase.MIGRATION_PHASE_SLOWING_DOWN
                : wanted;
        Await.until(() -> "move " + id + " comes to " + wanted + "; now " + met, SOON, () -> {
            var phase = commands.migration(id).map(Migration::getPhase).orElse(MigrationPhase.MIGRATION_PHASE_WAITING);
            met.clear();
            met.add(phase);
            return phase == wanted || phase.getNumber() >= later.getNumber() || over.contains(phase);
        });
        return met.get(0);
    }

    private static boolean isOver(AdminCommands commands, long id) {
        try {
            return commands.migration(id)
                    .filter(one -> one.getEndedMillis() > 0)
                    .isPresent();
        } catch (StatusRuntimeException notNow) {
            return false;
        }
    }

    private static Partition partitionNow(Cluster cluster, Partition partition) {
        return cluster.topology().getPartitionsList().stream()
                .filter(one -> one.getTable().equals(TABLE) && one.getPartition() == partition.getPartition())
                .findFirst()
                .orElseThrow();
    }

    private static Set<String> nodesOf(Partition partition) {
        return partition.getReplicasList().stream().map(Replica::getNode).collect(Collectors.toSet());
    }

    private static String nodeOf(Partition partition, Role role) {
        return partition.getReplicasList().stream()
                .filter(replica -> replica.getRole() == role)
                .map(Replica::getNode)
                .findFirst()
                .orElseThrow();
    }

    /** Checks that each node has data only of the partitions that it holds according to the topology. */
    private void verifyNothingIsLeft(Cluster cluster) {
        var topology = cluster.topology();
        Await.pass(Duration.ofSeconds(2));
        cluster.nodes().forEach(cluster::stop);
        for (var node : cluster.nodes()) {
            long held = AdminCommands.groupsOf(topology)
                    .filter(partition -> nodesOf(partition).contains(node.id))
                    .count();
            assertThat(LeftOnDisk.partitionsOf(node))
                    .as("what %s has on its disk", node)
                    .hasSize((int) held);
        }
    }
}
