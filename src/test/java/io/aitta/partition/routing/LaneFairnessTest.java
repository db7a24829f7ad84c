package io.aitta.partition.routing;

import static io.aitta.partition.routing.LaneWorld.FIRST;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Seeds;
import io.aitta.kv.Commands;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WritePolicy;
import io.aitta.redis.DataCommands;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.Test;

/** A queue that exceeds one batch lets small backlogs go first, keeps each connection's order, and starves no write. */
class LaneFairnessTest {
    private static final int FLOOD = 1;
    private static final int NEIGHBOR = 2;

    private final LaneQueue queue = new LaneQueue();
    private final Map<Integer, byte[]> operationsBySize = new HashMap<>();

    @Test
    void aQueueThatFitsIntoOneBatchKeepsItsOrder() {
        add(FLOOD, 400, 1_000);
        nextBatch();
        var all = add(FLOOD, 400, 1_000);
        all.addAll(add(NEIGHBOR, 1, 10));

        assertThat(nextBatch()).isEqualTo(all);
    }

    @Test
    void aSmallBacklogOvertakesAFloodOfBytesInEveryBatch() {
        var flood = add(FLOOD, 3_000, 1_000);
        for (int i = 0; i < 3; i++) {
            var expected = add(NEIGHBOR, 10, 1_000);
            expected.addAll(flood.subList(490 * i, 490 * (i + 1)));

            assertThat(nextBatch()).isEqualTo(expected);
        }
    }

    @Test
    void aSmallBacklogOvertakesAFloodOfTinyWrites() {
        add(FLOOD, 5_000, 1);
        var neighbor = add(NEIGHBOR, 1, 1_000);

        assertThat(nextBatch()).startsWith(neighbor.get(0)).hasSize(4_096);
    }

    @Test
    void theSmallestBacklogsGetHalfOfTheBatchInTheirQueueOrder() {
        var flood = add(FLOOD, 1_000, 1_000);
        add(3, 1, 200_000);
        var expected = add(4, 1, 100_000);
        expected.addAll(add(NEIGHBOR, 1, 1_000));
        expected.addAll(flood.subList(0, 399));

        assertThat(nextBatch()).isEqualTo(expected);
    }

    @Test
    void aLongPipelineIsNotPromotedEvenIfItFits() {
        var flood = add(FLOOD, 1_000, 1_000);
        add(3, 32, 1_000);

        assertThat(nextBatch()).isEqualTo(flood.subList(0, 500));
    }

    @Test
    void aLargeWriteIsOvertakenOnlyOnce() {
        var large = add(FLOOD, 2, 600_000);
        var first = add(NEIGHBOR, 1, 10);
        assertThat(nextBatch()).isEqualTo(first);

        var second = add(NEIGHBOR, 1, 10);

        assertThat(nextBatch()).containsExactly(large.get(0));
        assertThat(nextBatch()).isEqualTo(second);
    }

    @Test
    void aCallThatHasYieldedStaysBehind() {
        var flood = add(FLOOD, 1_000, 1_000);
        add(NEIGHBOR, 1, 10).get(0).call.hasFilledEntry = true;

        assertThat(nextBatch()).isEqualTo(flood.subList(0, 500));
    }

    @Test
    void aHeldConnectionNeitherUsesNorStopsThePromotion() {
        add(3, 1_000, 1_000);
        add(FLOOD, 2_000, 1_000);
        add(NEIGHBOR, 1, 10);
        var batch = nextBatch();
        requeueFrom(batch, 1);
        queue.hold(3, 0);
        add(4, 1, 100_000);
        queue.hold(4, 0);
        var neighbor = add(NEIGHBOR, 1, 200_000);

        assertThat(nextBatch()).startsWith(neighbor.get(0));
    }

    @Test
    void aPopDoesNotOvertakeAPutBack() {
        var flood = add(FLOOD, 1_000, 1_000);
        queue.addLast(new QueuedPutBack(write(0, 10), new byte[300_000], DataCommands.TABLE));
        add(NEIGHBOR, 1, 10);

        assertThat(nextBatch()).isEqualTo(flood.subList(0, 500));
    }

    @Test
    void blockedClientsKeepTheirOrderWhateverTheirSizes() {
        add(FLOOD, 1_000, 1_000);
        var older = addWaiter("k".repeat(200_000));
        var younger = addWaiter("k");
        add(3, 1, 100_000);
        var neighbor = add(NEIGHBOR, 1, 10);

        // A waiter that belongs to no lane cannot be encoded, so the waiters are only recorded.
        var order = new ArrayList<QueuedWrite>();
        queue.fill(new LaneBatch.Builder(false), write -> order.add(write) && !(write instanceof QueuedWait));

        assertThat(order).startsWith(older, younger, neighbor.get(0));
    }

    /** New small connections arrive for ever, and the primary often takes only a few writes of a batch. */
    @Test
    void everyWriteIsTakenInTheOrderOfItsConnectionDespiteEndlessNeighbors() {
        Seeds.each(10, seed -> {
            queue.removeAll(any -> true);
            var random = new Random(seed);
            var backlogs = new HashMap<Integer, ArrayDeque<QueuedWrite>>();
            var old = new ArrayList<QueuedWrite>();
            for (int i = 0; i < 40; i++) {
                old.addAll(add(random.nextInt(4), 1, random.nextInt(4) == 0 ? 600_000 : 100_000));
            }
            var added = new ArrayList<>(old);
            // An old write waits for at most one promotion, which has at most 3 writes here.
            for (int batches = 0; batches < 40 * 4; batches++) {
                for (int i = 0; i < 3; i++) {
                    added.addAll(add(random.nextInt(50), 1, 70_000));
                }
                added.forEach(write -> backlogs.computeIfAbsent(write.connection(), absent -> new ArrayDeque<>())
                        .add(write));
                added.clear();
                var batch = nextBatch();
                int taken = 1 + random.nextInt(Math.min(batch.size(), seed % 2 == 0 ? 2 : 8));
                requeueFrom(batch, taken);
                for (var write : batch.subList(0, taken)) {
                    assertThat(backlogs.get(write.connection()).poll()).isSameAs(write);
                    old.remove(write);
                }
            }
            assertThat(old).as("starved writes").isEmpty();
        });
    }

    private void requeueFrom(List<QueuedWrite> batch, int position) {
        for (int i = batch.size() - 1; i >= position; i--) {
            queue.addFirst(batch.get(i));
        }
    }

    private List<QueuedWrite> nextBatch() {
        var writes = new ArrayList<QueuedWrite>();
        queue.fill(new LaneBatch.Builder(false), writes::add);
        return writes;
    }

    private List<QueuedWrite> add(int connection, int count, int bytes) {
        var call = new QueuedWrite.Call(DataCommands.TABLE, false, WritePolicy.FAIL_FAST, 1, response -> {});
        var added = new ArrayList<QueuedWrite>();
        for (int i = 0; i < count; i++) {
            added.add(new QueuedWrite(call, i, write(connection, bytes), 0));
        }
        added.forEach(queue::addLast);
        return added;
    }

    private QueuedWrite addWaiter(String key) {
        var waiter = new QueuedWait(
                DataCommands.TABLE, Write.toKeys(FIRST, 0, Commands.write("blpop", key, 0)), 0, response -> {});
        queue.addLast(waiter);
        return waiter;
    }

    private Write write(int connection, int bytes) {
        return Write.toKeys(FIRST, 0, operationsBySize.computeIfAbsent(bytes, byte[]::new))
                .from(connection);
    }
}
