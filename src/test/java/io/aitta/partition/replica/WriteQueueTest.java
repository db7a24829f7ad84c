package io.aitta.partition.replica;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.HeapPool;
import io.aitta.partition.replica.flow.QueueMemory;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.LongPredicate;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class WriteQueueTest {
    private static final long NOW = 1_000;
    private static final LongPredicate WHOLE_HEAP = bytes -> true;

    @Test
    void operationsAndBytesAreBoundedButAnEmptyQueueTakesAnyBatch() {
        var queue = new WriteQueue(limits(3, 10, 1_000));
        assertThat(queue.offer(write(1, 5, 10), WHOLE_HEAP)).isTrue();
        queue.drain(write -> {});
        assertThat(queue.offer(write(2, 2, 10), WHOLE_HEAP)).isTrue();
        assertThat(queue.offer(write(3, 2, 1), WHOLE_HEAP)).isFalse();
        assertThat(queue.offer(write(4, 1, 10), bytes -> bytes <= 25)).isFalse();
        assertThat(queue.offer(write(5, 1, 5), bytes -> bytes <= 25)).isTrue();
        assertThat(queue.count()).isEqualTo(3);
        assertThat(queue.bytes()).isEqualTo(25);
    }

    @Test
    void aWriteOfAnySizeIsAdmittedAloneWhileOtherQueuesStillTakeOneMebibyte() {
        var node = new QueueMemory(new HeapPool(7 << 20));
        var large = node.newAccount(false);
        var other = node.newAccount(false);
        assertThat(large.admits(64 << 20)).isTrue();
        large.set(64 << 20);
        assertThat(other.admits(1 << 20)).isTrue();
        assertThat(other.admits(2 << 20)).isFalse();
        large.set(0);
        assertThat(other.admits(2 << 20)).isTrue();
    }

    @Test
    void shortQueuesAreLimitedForTheNodeButTheTopologyCanStillChange() {
        var pool = new HeapPool(7 << 20);
        var node = new QueueMemory(pool);
        for (int partition = 0; partition < 4_000; partition++) {
            var queue = node.newAccount(false);
            if (queue.admits(512 << 10)) {
                queue.set(512 << 10);
            }
        }
        assertThat(pool.usedBytes()).isEqualTo(7 << 20);
        assertThat(node.newAccount(true).admits(512 << 10)).isTrue();
    }

    @Test
    void anEntryTakesWholeWritesUpToItsLimitsAndAtLeastOne() {
        var queue = new WriteQueue(limits(100, 10, 25));
        queue.offer(write(1, 1, 10), WHOLE_HEAP);
        queue.offer(write(2, 1, 10), WHOLE_HEAP);
        queue.offer(write(3, 3, 30), WHOLE_HEAP);
        queue.offer(write(4, 6, 1), WHOLE_HEAP);
        queue.offer(write(5, 6, 1), WHOLE_HEAP);
        assertThat(counts(queue.takeBatch(10, NOW, late -> {}))).containsExactly(1, 1);
        assertThat(counts(queue.takeBatch(10, NOW, late -> {}))).containsExactly(3);
        assertThat(counts(queue.takeBatch(10, NOW, late -> {}))).containsExactly(6);
        assertThat(counts(queue.takeBatch(2, NOW, late -> {}))).containsExactly(6);
        assertThat(queue.isEmpty()).isTrue();
        assertThat(queue.bytes()).isZero();
    }

    @Test
    void lateWritesGoIntoNoBatch() {
        var queue = new WriteQueue(limits(100, 10, 1_000));
        queue.offer(write(1, operations(2, 1), NOW), WHOLE_HEAP);
        queue.offer(write(2, 1, 1), WHOLE_HEAP);
        var late = new ArrayList<Replica.Write>();
        assertThat(queue.takeBatch(10, NOW, late::add))
                .extracting(Replica.Write::correlation)
                .containsExactly(2L);
        assertThat(late).extracting(Replica.Write::correlation).containsExactly(1L);
    }

    @Test
    void writesThatArePutBackComeFirst() {
        var queue = new WriteQueue(limits(100, 2, 1_000));
        queue.offer(write(1, 2, 1), WHOLE_HEAP);
        queue.offer(write(2, 2, 1), WHOLE_HEAP);
        queue.putBack(queue.takeBatch(2, NOW, late -> {}));
        assertThat(queue.takeBatch(2, NOW, late -> {}))
                .extracting(Replica.Write::correlation)
                .containsExactly(1L);
        assertThat(queue.count()).isEqualTo(2);
    }

    @Test
    void aWriteIsTakenOutOnlyIfAllItsOperationsMatch() {
        var queue = new WriteQueue(limits(100, 100, 1_000));
        queue.offer(write(1, List.of(new byte[1], new byte[9]), NOW + 1), WHOLE_HEAP);
        queue.offer(write(2, 2, 9), WHOLE_HEAP);
        var out = new ArrayList<Replica.Write>();
        queue.removeMatching(operation -> operation.length == 9, out::add);
        assertThat(out).extracting(Replica.Write::correlation).containsExactly(2L);
        assertThat(queue.count()).isEqualTo(2);
        assertThat(queue.bytes()).isEqualTo(10);
    }

    private static ReplicaLimits limits(int writes, int batchOperations, int batchBytes) {
        return new ReplicaLimits(writes, 10, batchOperations, batchBytes, Duration.ofSeconds(5)::toNanos);
    }

    private static Replica.Write write(long group, int operations, int size) {
        return write(group, operations(operations, size), NOW + 1);
    }

    private static Replica.Write write(long group, List<byte[]> operations, long deadlineNanos) {
        return new Replica.Write(group, null, false, NOW, deadlineNanos, null, 0, operations);
    }

    private static List<byte[]> operations(int count, int size) {
        return IntStream.range(0, count).mapToObj(i -> new byte[size]).toList();
    }

    private static List<Integer> counts(List<Replica.Write> runs) {
        return runs.stream().map(Replica.Write::count).toList();
    }
}
