package io.aitta.partition.replica.binlog;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.HeapPool;
import io.aitta.raft.Command;
import io.aitta.raft.Entry;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Term;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class LogCacheTest {
    private static final long ALL = Long.MAX_VALUE;

    private final HeapPool pool = new HeapPool(4 << 20);
    private final LogCache cache = new LogCache(pool);

    @Test
    void thousandsOfReplicasStayWithinOneLimitAndTheIdleOnesHoldNothing() {
        var tails = Stream.generate(cache::newTail).limit(4_000).toList();
        for (var tail : tails) {
            tail.add(entry(1, 8_000));
            tail.add(entry(2, 8_000));
        }
        assertThat(pool.usedBytes()).isBetween(3L << 20, 4L << 20);
        assertThat(tails.get(0).read(2, ALL, ALL)).isEmpty();
        assertThat(indexes(tails.get(3_999).read(1, ALL, ALL))).containsExactly(1L, 2L);

        tails.forEach(LogCache.Tail::clear);
        assertThat(pool.usedBytes()).isZero();
    }

    @Test
    void onlyTheNewestEntriesOfTheNodeStayHoweverSmallTheyAre() {
        var busy = cache.newTail();
        var quiet = cache.newTail();
        for (int index = 1; index <= 5_000; index++) {
            busy.add(entry(index, 10));
            if (index % 2_000 == 500) {
                quiet.add(entry(1 + index / 2_000, 10));
            }
        }
        assertThat(busy.read(5_000 - LogCache.MAX_ENTRIES, ALL, ALL)).isEmpty();
        assertThat(busy.read(4_001, ALL, ALL)).hasSize(1_000);
        assertThat(quiet.read(2, ALL, ALL)).isEmpty();
        assertThat(indexes(quiet.read(3, ALL, ALL))).containsExactly(3L);
    }

    @Test
    void anEntryThatIsTooLargeLeavesNoGapAndEvictsNoOtherReplica() {
        var tail = cache.newTail();
        var other = cache.newTail();
        other.add(entry(1, 10));
        tail.add(entry(1, 10));
        tail.add(entry(2, 5 << 20));
        tail.add(entry(3, 10));
        assertThat(tail.read(1, ALL, ALL)).isEmpty();
        assertThat(indexes(tail.read(3, ALL, ALL))).containsExactly(3L);
        assertThat(other.read(1, ALL, ALL)).hasSize(1);
    }

    @Test
    void anEntryThatIsAppliedAgainAfterAFailureReplacesTheCachedOnes() {
        var tail = cache.newTail();
        tail.add(entry(1, 10));
        long oneEntry = pool.usedBytes();
        tail.add(entry(2, 10));
        tail.add(entry(2, 10));

        assertThat(pool.usedBytes()).isEqualTo(oneEntry);
        assertThat(tail.read(1, ALL, ALL)).isEmpty();
        assertThat(indexes(tail.read(2, ALL, ALL))).containsExactly(2L);
        assertThat(tail.read(3, ALL, ALL)).isEmpty();
    }

    @Test
    void aReadKeepsToItsRangeItsSizeAndItsTerm() {
        var tail = cache.newTail();
        for (int index = 1; index <= 5; index++) {
            tail.add(entry(index, 1_000));
        }
        assertThat(indexes(tail.read(2, 3, ALL))).containsExactly(2L, 3L);
        assertThat(indexes(tail.read(2, ALL, 2_500))).containsExactly(2L, 3L);
        assertThat(indexes(tail.read(2, ALL, 1))).containsExactly(2L);
        assertThat(indexes(tail.readIfEndsWith(4, 5, 1, ALL))).containsExactly(4L, 5L);
        assertThat(tail.readIfEndsWith(4, 5, 2, ALL)).isEmpty();
    }

    private static Entry entry(long index, int bytes) {
        return new Entry(new LogIndex(index), new Term(1), new Command.Data(new byte[bytes]));
    }

    private static List<Long> indexes(List<Entry> entries) {
        return entries.stream().map(entry -> entry.index().value()).toList();
    }
}
