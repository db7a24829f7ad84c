package io.aitta.partition.replica.flow;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.common.SlotRange;
import io.aitta.kv.Operations;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.redis.DataCommands;
import io.aitta.topology.SplitPoints;
import io.aitta.topology.reconciler.PartitionLoad;
import java.util.List;
import java.util.Optional;
import java.util.function.IntFunction;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class ReplicaCostTest {
    private static final long SECOND = 1_000_000_000;

    /** The bucket of the hash tag {a}. */
    private static final int TAGGED = 15_495 / 64;

    private final ReplicaCost cost = new ReplicaCost(DataCommands.TABLE);
    private long now;

    @Test
    void theLoadIsKnownOnlyAfterAWholeWindowAsThePrimaryOfTheSameSlots() {
        run(10, null, () -> {});
        assertThat(load()).as("a secondary").isEmpty();
        run(6, SlotRange.ALL, () -> {});
        assertThat(load()).as("a new primary").isEmpty();
        run(1, SlotRange.ALL, () -> {});
        assertThat(load()).contains(new PartitionLoad(0, 0));
        assertThat(cost.load(SplitPoints.lowerHalf(SlotRange.ALL), 1))
                .as("after a split")
                .isEmpty();
    }

    @Test
    void readsCostOnlyThePrimaryAndCanMakeABucketHot() {
        run(7, SlotRange.ALL, () -> cost.read(gets(i -> i % 5 == 0 ? "k" + i : "{a}" + i)));
        var load = load().orElseThrow();
        assertThat(load.primaryCores()).isEqualTo(0.3);
        assertThat(load.secondaryCores()).isZero();
        assertThat(load.hot().orElseThrow().bucket()).isEqualTo(TAGGED);
        assertThat(load.middleBucket()).hasValue(TAGGED);

        run(12, SlotRange.ALL, () -> cost.read(gets(i -> "k" + i)));
        assertThat(load().orElseThrow().hot()).isEmpty();
        assertThat(load().orElseThrow().middleBucket()).hasValue(128);
    }

    @Test
    void writesCostEveryReplicaAndThePrimaryMost() {
        run(7, SlotRange.ALL, () -> {
            cost.evaluated(List.of(Operations.delete(ByteString.copyFromUtf8("k"), null)), SECOND / 5);
            cost.applied(SECOND / 10);
        });
        assertThat(load().orElseThrow().primaryCores()).isBetween(0.3, 0.31);
        assertThat(load().orElseThrow().secondaryCores()).isBetween(0.1, 0.11);
    }

    private static List<GetOperation> gets(IntFunction<String> key) {
        return IntStream.range(0, 20_000)
                .mapToObj(i -> GetOperation.newBuilder()
                        .setKey(ByteString.copyFromUtf8(key.apply(i)))
                        .build())
                .toList();
    }

    /** Does the work once a second, in a window of six seconds. */
    private void run(int seconds, SlotRange leads, Runnable work) {
        for (int i = 0; i < seconds; i++, now += SECOND) {
            work.run();
            cost.sample(now, 6 * SECOND, leads, 0.7);
        }
    }

    private Optional<PartitionLoad> load() {
        return cost.load(SlotRange.ALL, 1);
    }
}
