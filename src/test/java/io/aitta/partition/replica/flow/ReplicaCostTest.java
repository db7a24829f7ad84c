package io.aitta.partition.replica.flow;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.common.SlotRange;
import io.aitta.kv.Operations;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.ReadAttempt;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.RedisRequest;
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
        run(7, SlotRange.ALL, () -> read(i -> i % 5 == 0 ? "k" + i : "{a}" + i));
        var load = load().orElseThrow();
        assertThat(load.primaryCores()).isEqualTo(0.3);
        assertThat(load.secondaryCores()).isZero();
        assertThat(load.hot().orElseThrow().bucket()).isEqualTo(TAGGED);
        // The cut follows the last sampled bucket below the hot one.
        assertThat(load.middleBucket().orElseThrow()).isBetween(TAGGED - 32, TAGGED);
        assertThat(cost.busy()).isZero();

        run(18, SlotRange.ALL, () -> read(i -> "k" + i));
        assertThat(load().orElseThrow().hot()).isEmpty();
        assertThat(load().orElseThrow().middleBucket()).hasValue(128);
    }

    @Test
    void writesCostEveryReplicaAndThePrimaryMost() {
        run(7, SlotRange.ALL, () -> {
            cost.evaluated(1, SECOND / 5, () -> List.of(delete("k")));
            cost.applied(SECOND / 10, 1);
        });
        assertThat(load().orElseThrow().primaryCores()).isBetween(0.3, 0.31);
        assertThat(load().orElseThrow().secondaryCores()).isBetween(0.1, 0.11);
        assertThat(cost.busy()).isEqualTo(0.3);
    }

    @Test
    void aFewSlowWritesOutweighManyQuickOnes() {
        run(7, SlotRange.ALL, () -> {
            IntStream.range(0, 500).forEach(i -> cost.evaluated(1, 0, () -> List.of(delete("k" + i))));
            cost.evaluated(1, 4 * SECOND / 5, () -> List.of(delete("{a}")));
        });
        assertThat(load().orElseThrow().hot().orElseThrow().bucket()).isEqualTo(TAGGED);
    }

    @Test
    void aPauseInATimedEntryIsNotExtrapolated() {
        run(2, null, () -> cost.applied(SECOND / 10, 16));
        assertThat(cost.busy()).isBetween(0.1, 0.2);
    }

    @Test
    void theTimedEntriesStandForAllEntries() {
        // The standard error is 1,550.
        assertThat(IntStream.range(0, 160_000)
                        .map(i -> ReplicaCost.timingWeight(100))
                        .sum())
                .isBetween(149_000, 171_000);
        assertThat(ReplicaCost.timingWeight(1 << 20)).isOne();
    }

    @Test
    void redisReadsAndReadAttemptsCountForTheirKeys() {
        var redis = RedisRequest.newBuilder()
                .addCommands(RedisCommand.newBuilder()
                        .addArguments(ByteString.copyFromUtf8("get"))
                        .addArguments(ByteString.copyFromUtf8("{a}")));
        var attempt =
                ReadAttempt.newBuilder().setOperation(Operation.newBuilder().setRedis(redis));
        var gets = List.of(
                GetOperation.newBuilder().setRedis(redis).build(),
                GetOperation.newBuilder().setAttempt(attempt).build());
        for (var get : gets) {
            run(1, null, () -> {});
            run(7, SlotRange.ALL, () -> IntStream.range(0, 50).forEach(i -> cost.read(List.of(get), 1)));
            assertThat(load().orElseThrow().hot()).contains(new PartitionLoad.HotBucket(TAGGED, 100));
        }
    }

    @Test
    void aReadOfAnUnknownCommandCountsWithoutAKey() {
        var get = GetOperation.newBuilder();
        get.getRedisBuilder().addCommandsBuilder().addArguments(ByteString.copyFromUtf8("unknown"));
        run(7, SlotRange.ALL, () -> cost.read(List.of(get.build()), 1));
        assertThat(load().orElseThrow().primaryCores()).isPositive();
    }

    private static byte[] delete(String key) {
        return Operations.delete(ByteString.copyFromUtf8(key), null);
    }

    /** Serves 20,000 reads in batches of ten. */
    private void read(IntFunction<String> key) {
        var gets = IntStream.range(0, 20_000)
                .mapToObj(i -> GetOperation.newBuilder()
                        .setKey(ByteString.copyFromUtf8(key.apply(i)))
                        .build())
                .toList();
        Lists.partition(gets, 10).forEach(batch -> cost.read(batch, batch.size()));
    }

    /** Does the work once a second, in a window of six seconds. */
    private void run(int seconds, SlotRange leads, Runnable work) {
        for (int i = 0; i < seconds; i++, now += SECOND) {
            work.run();
            cost.tick(now);
            cost.sample(now, 6 * SECOND, leads, 0.7);
        }
    }

    private Optional<PartitionLoad> load() {
        return cost.load(SlotRange.ALL, 1);
    }
}
