package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.common.HeapBudget;
import io.aitta.common.HeapShare;
import io.aitta.common.SizeLimits;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.record.v1.Wait;
import io.aitta.proto.v1.ErrorReason;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** The sessions and the waiters of all partitions of a node share its heap budget. */
class NodeMemoryTest {
    private static final int LIMIT = 8_000;

    private final HeapBudget heap = new HeapBudget(share -> LIMIT);

    private final class Partition {
        final MemoryPartition store = new MemoryPartition(1024, 8 << 20);
        final Evaluator evaluator = store.newEvaluator().chargedTo(heap);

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
    void theWaitersOfOnePartitionLeaveLessForTheOthersUntilTheyAreGone() {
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
        var stamp = SessionStamp.newBuilder()
                .setClientId(ByteString.copyFromUtf8("client"))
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
