package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.common.HeapBudget;
import io.aitta.common.HeapShare;
import io.aitta.common.SizeLimits;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.kv.space.TimeLimit;
import io.aitta.kv.space.WorkMemory;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.record.v1.Wait;
import io.aitta.proto.v1.ErrorReason;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Random;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** The sessions and the waiters of all partitions of a node share its heap budget. */
class NodeMemoryTest {
    private static final int LIMIT = 8_000;

    private final HeapBudget heap = new HeapBudget(share -> LIMIT);

    private final WorkMemory largeWrites = new WorkMemory(1 << 20);

    private final class Partition {
        final MemoryPartition store = new MemoryPartition(1024, 8 << 20);
        final Evaluator evaluator;

        Partition() {
            this(false);
        }

        Partition(boolean isEssential) {
            evaluator = store.evaluator()
                    .chargedTo(heap)
                    .sharing(largeWrites)
                    .essential(isEssential)
                    .build();
        }

        Evaluator.Result evaluate(byte[] operation) {
            return evaluator.evaluate(List.of(operation), 1, SizeLimits.BATCH);
        }

        Outcome commit(Evaluator.Result result) {
            store.apply(result.entry());
            evaluator.applied();
            try {
                return Outcome.parseFrom(result.outcomes().get(0));
            } catch (InvalidProtocolBufferException e) {
                throw new AssertionError(e);
            }
        }

        Outcome run(byte[] operation) {
            return commit(evaluate(operation));
        }
    }

    @Test
    void sessionsBeyondTheShareLeaveTheHeapAndStillDeduplicate() {
        var partitions = Stream.generate(Partition::new).limit(100).toList();
        var first = partitions.stream().map(one -> one.run(increment(1))).toList();
        assertThat(heap.usedBytes(HeapShare.SESSIONS)).isBetween((long) LIMIT, 2L * LIMIT);

        assertThat(partitions.stream().map(one -> one.run(increment(1)))).containsExactlyElementsOf(first);

        partitions.forEach(one -> one.evaluator.close());
        assertThat(heap.usedBytes(HeapShare.SESSIONS)).isZero();
    }

    @Test
    void whileTheShareIsFullAnEntryReadsOnlyItsOwnSessions() {
        heap.pool(HeapShare.SESSIONS).newCharge().set(LIMIT);
        var partition = new Partition();
        for (int client = 0; client < 500; client++) {
            partition.run(increment("client" + client, 1));
        }
        // The id is a prefix of those of 110 other clients.
        var first = partition.run(increment("client1", 2));

        var retry = partition.evaluate(increment("client1", 2));

        assertThat(heap.usedBytes(HeapShare.SESSIONS)).isBetween(LIMIT + 1L, LIMIT + 2_000L);
        assertThat(partition.commit(retry)).isEqualTo(first);
        long before = partition.store.readBytes();
        partition.run(increment("client499", 2));
        assertThat(partition.store.readBytes() - before).isLessThan(500);
    }

    /** Sessions expire and are evicted here, often while the store still has the rows of the forgotten ones. */
    @Test
    void unloadingSessionsChangesNoEntryAndNoOutcome() {
        var random = new Random(1);
        var stores = List.of(new MemoryPartition(5, 8 << 20), new MemoryPartition(5, 8 << 20));
        var nanos = new AtomicLong();
        var time = new TimeLimit(TimeLimit.DEFAULT_NANOS, nanos::get);
        var loaded = stores.get(0).evaluator().timedBy(time).build();
        var unloading = stores.get(1)
                .evaluator()
                .timedBy(time)
                .chargedTo(new HeapBudget(share -> 0))
                .build();
        var uncommitted = new ArrayDeque<byte[]>();
        long nowMillis = 1;
        for (int step = 0; step < 2_000; step++) {
            nowMillis += random.nextInt(10) == 0 ? SessionTable.MAX_UNUSED_MILLIS / 2 : 1;
            nanos.set(nowMillis * 1_000_000);
            var stamp = SessionStamp.newBuilder()
                    .setClientId(ByteString.copyFromUtf8("c".repeat(1 + random.nextInt(8))))
                    .setStartedMillis(random.nextInt(4) == 0 ? 0 : nowMillis)
                    .setSequence(1 + random.nextInt(3));
            var operations = List.of(TestOperations.increment(ByteString.copyFromUtf8("n"), 1, 0, stamp.build()));

            var expected = loaded.evaluate(operations, nowMillis, SizeLimits.BATCH);
            var actual = unloading.evaluate(operations, nowMillis, SizeLimits.BATCH);

            assertThat(actual.outcomes().get(0)).isEqualTo(expected.outcomes().get(0));
            assertThat(EffectsCodec.decode(actual.entry())).isEqualTo(EffectsCodec.decode(expected.entry()));
            uncommitted.add(actual.entry());
            for (int left = random.nextInt(6); uncommitted.size() > left; ) {
                byte[] entry = uncommitted.remove();
                stores.forEach(store -> store.apply(entry));
                loaded.applied();
                unloading.applied();
            }
        }
    }

    @Test
    void anIdlePartitionHoldsNoSessions() {
        var partition = new Partition();
        var first = partition.run(increment(1));
        partition.evaluator.evictIdleSessions();
        assertThat(heap.usedBytes(HeapShare.SESSIONS)).isPositive();
        partition.evaluator.evictIdleSessions();
        assertThat(heap.usedBytes(HeapShare.SESSIONS)).isZero();

        assertThat(partition.run(increment(1))).isEqualTo(first);
        assertThat(partition.run(increment(2))).isNotEqualTo(first);
    }

    @Test
    void anOutcomeThatTheStoreLacksIsNotEvicted() {
        var partition = new Partition();
        var uncommitted = partition.evaluate(increment(1));
        partition.evaluator.evictIdleSessions();
        partition.evaluator.evictIdleSessions();

        var retry = partition.evaluate(increment(1));

        assertThat(partition.commit(uncommitted)).isEqualTo(partition.commit(retry));
    }

    @Test
    void theUncommittedEntriesOfAllPrimariesAreLimitedButSmallWritesPass() {
        byte[] medium = Commands.write("set", "k", "v".repeat(100_000));
        var partitions = Stream.generate(Partition::new).limit(100).toList();
        var results = partitions.stream().map(one -> one.evaluate(medium)).toList();

        assertThat(results.stream().mapToLong(result -> result.entry().length).sum())
                .isBetween(1L << 19, 2L << 20);
        assertThat(results.get(99).isStarved()).isTrue();
        assertThat(partitions.get(0).evaluator.mayOverlap()).isFalse();
        assertThat(new Partition().run(increment(1)).hasIncrement()).isTrue();
        var essential = new Partition(true);
        assertThat(essential.run(medium).hasRedis()).isTrue();

        for (int i = 0; i < partitions.size(); i++) {
            partitions.get(i).store.apply(results.get(i).entry());
            partitions.get(i).evaluator.applied();
        }
        assertThat(heap.usedBytes(HeapShare.UNCOMMITTED)).isZero();
        assertThat(largeWrites.usedBytes()).isZero();
        assertThat(partitions.get(99).run(medium).hasRedis()).isTrue();
    }

    @Test
    void theWaitersOfOnePartitionReduceTheMemoryOfOtherPartitionsUntilTheyLeave() {
        var busy = new Partition();
        var other = new Partition();
        for (int id = 1; heap.usedBytes(HeapShare.WAITERS) < LIMIT; id++) {
            assertThat(id).isLessThan(100);
            assertThat(busy.run(waiter(id)).hasWaiting()).isTrue();
        }
        assertThat(other.run(waiter(1)).getRejected().getReason()).isEqualTo(ErrorReason.OVERLOADED);

        busy.evaluator.close();

        assertThat(other.run(waiter(1)).hasWaiting()).isTrue();
    }

    private static byte[] increment(long sequence) {
        return increment("client", sequence);
    }

    private static byte[] increment(String client, long sequence) {
        var stamp = SessionStamp.newBuilder()
                .setClientId(ByteString.copyFromUtf8(client))
                .setSequence(sequence);
        return TestOperations.increment(ByteString.copyFromUtf8("n"), 1, 0, stamp.build());
    }

    private static byte[] waiter(int id) {
        var wait = Wait.newBuilder()
                .setLane(ByteString.copyFromUtf8("lane"))
                .setNode("n1")
                .setWaiter(id);
        return Operations.with(
                Commands.write("blpop", "k", 0), Operation.newBuilder().setWait(wait));
    }
}
