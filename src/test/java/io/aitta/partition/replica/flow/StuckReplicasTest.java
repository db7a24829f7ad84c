package io.aitta.partition.replica.flow;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.kv.Commands;
import io.aitta.kv.space.TimeLimit;
import io.aitta.proto.record.v1.Operation;
import java.time.Duration;
import java.util.Set;
import org.junit.jupiter.api.Test;

class StuckReplicasTest {
    private static final PartitionId P = new PartitionId("t", 1, 0);
    private static final PartitionId OTHER = new PartitionId("t", 1, 1);
    private static final long SECOND = 1_000_000_000;

    private long cpuNanos;
    private boolean isRunnable = true;
    private final StuckReplicas stuck = new StuckReplicas(thread -> new TaskTime.Sample(cpuNanos, isRunnable));

    @Test
    void aThreadThatComputesIsStuckUntilItContinues() {
        inMessage(() -> {
            assertThat(isStuckAfter(21, SECOND)).isFalse();
            assertThat(isStuckAfter(8, SECOND)).isTrue();
            assertThat(stuck.reportedNanos()).isEqualTo(7 * SECOND);
            assertThat(stuck.contains(OTHER)).isFalse();
        });
        assertThat(stuck.contains(P)).isFalse();
        assertThat(isStuckAfter(1, SECOND)).isFalse();
        assertThat(stuck.fault()).isEmpty();
        assertThat(stuck.reportedNanos()).isZero();
    }

    @Test
    void aThreadThatBlocksInNativeCodeOrPollsIsStuck() {
        inMessage(() -> assertThat(isStuckAfter(22, 0)).isTrue());
        isRunnable = false;
        inMessage(() -> assertThat(isStuckAfter(22, 1_000)).isTrue());
    }

    @Test
    void anOverloadedOrPausedMachineCausesNoAlarm() {
        inMessage(() -> {
            assertThat(isStuckAfter(600, SECOND / 100)).isFalse();
            assertThat(isStuckAfter(1, 3_600 * SECOND)).isFalse();
        });
    }

    @Test
    void progressAndEarnedTimeDelayTheAlarm() {
        inMessage(() -> {
            for (int i = 0; i < 10; i++) {
                assertThat(isStuckAfter(15, SECOND)).isFalse();
                stuck.onProgress();
            }
            stuck.requestsOf(P).onEarned(55 * SECOND);
            assertThat(isStuckAfter(130, SECOND)).isFalse();
            assertThat(isStuckAfter(2, SECOND)).isTrue();
        });
    }

    @Test
    void onlyTheAttemptsOfTheRunningRequestAreQuarantined() {
        var watch = stuck.requestsOf(P);
        inMessage(() -> {
            watch.tryBegin(increment("a", 1));
            isStuckAfter(22, SECOND);
        });
        stuck.quarantine(Set.copyOf(stuck.fault().orElseThrow().stuck()));
        assertThat(watch.tryBegin(increment("a", 2))).isFalse();
        assertThat(watch.tryBegin(increment("b", 1))).isTrue();
        assertThat(stuck.requestsOf(OTHER).tryBegin(increment("a", 1))).isTrue();
    }

    private static Operation increment(String key, int attempt) {
        var operation = Operation.newBuilder()
                .setRedis(Commands.request(Commands.command("incr", key)).toBuilder()
                        .setSeed(attempt));
        operation.getSessionBuilder().setSequence(attempt);
        return operation.build();
    }

    private void inMessage(Runnable handler) {
        stuck.watch(P, () -> TimeLimit.DEFAULT_NANOS, handler);
    }

    private boolean isStuckAfter(int seconds, long cpuNanosPerSecond) {
        for (int i = 0; i < seconds; i++) {
            cpuNanos += cpuNanosPerSecond;
            stuck.check(new NodeId("n1"), Duration.ofSeconds(1));
        }
        return stuck.contains(P);
    }
}
