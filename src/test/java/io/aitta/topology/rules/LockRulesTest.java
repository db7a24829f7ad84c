package io.aitta.topology.rules;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.KeyHash;
import io.aitta.proto.record.v1.Holders;
import io.aitta.proto.record.v1.LockCommand;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.ResumeLocksRequest;
import io.aitta.topology.LockPauses;
import io.aitta.topology.TopologyCommand;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class LockRulesTest {
    private static final byte[] LOCK = {'a'};

    private final TopologyDriver cluster = new TopologyDriver("n1", "n2", "n3");

    @BeforeEach
    void createTable() {
        cluster.accept(CreateTableRequest.newBuilder()
                .setName("jobs")
                .setPartitions(2)
                .setReplicas(3)
                .build());
    }

    private static LockCommand allow(int millis) {
        return LockCommand.newBuilder().setTable("jobs").setAllowMillis(millis).build();
    }

    private LockPauses pauses() {
        return cluster.topology().lockPauses();
    }

    @Test
    void aTableWithoutLocksIsNeverPaused() {
        cluster.accept(AdminRequests.dropTable("jobs"));

        assertThat(pauses()).isEqualTo(LockPauses.NONE);
    }

    @Test
    void longerLeasesTakeFewEpochs() {
        cluster.accept(allow(10_000));
        cluster.unchangedBy(allow(10_000));
        cluster.accept(allow(10_001));
        cluster.unchangedBy(allow(12_500));
    }

    @Test
    void aDropWithoutSealsPausesAllLocksOfTheNameUntilItsTimeIsOver() {
        cluster.accept(allow(60_000));
        cluster.accept(AdminRequests.dropTable("jobs"));
        createTable();

        assertThat(pauses().millisOf("jobs", LOCK, "any")).isGreaterThan(60_000);
        assertThat(pauses().millisOf("default", LOCK, "any")).isZero();

        cluster.accept(new TopologyCommand.EndLockPauses(Set.copyOf(pauses().all())));
        assertThat(pauses()).isEqualTo(LockPauses.NONE);
    }

    @Test
    void aForcedRecoveryPausesTheLocksOfItsPartitionUntilAnAdministratorResumesThem() {
        cluster.accept(allow(60_000));
        var recovery = AdminRequests.recoverPartition("jobs", 1, List.of(TopologyDriver.id("n1")));

        cluster.accept(TopologyDriver.byAdmin(recovery, cluster.upBut("n2", "n3")));

        assertThat(cluster.partition("jobs", 1).slots().contains(KeyHash.slotOf(LOCK)))
                .isTrue();
        assertThat(pauses().millisOf("jobs", LOCK, "any")).isGreaterThan(60_000);
        assertThat(pauses().millisOf("jobs", new byte[] {'b'}, "any")).isZero();
        cluster.accept(ResumeLocksRequest.newBuilder().setTable("jobs").build());
        assertThat(pauses().all()).isEmpty();
    }

    @Test
    void manyHeldLocksBecomeOnePause() {
        var held = Holders.newBuilder();
        IntStream.rangeClosed(1, 1_000)
                .forEach(i ->
                        held.addMutexesBuilder().setKeyHash(i).setClaim("c").setMillis(i));

        var paused = LockRules.afterLoss(cluster.topology(), "jobs", Optional.of(LockPauses.fewer(held.build())));

        assertThat(paused.all()).hasSize(1);
        assertThat(paused.millisOf("jobs", LOCK, "c")).isEqualTo(1_000);
    }
}
