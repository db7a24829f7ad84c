package io.aitta.partition.replica.cold;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.common.PartitionId;
import io.aitta.kv.Trial;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.space.TimeLimit;
import io.aitta.kv.space.WorkMemory;
import io.aitta.partition.replica.flow.StallDetector;
import io.aitta.storage.rocksdb.DiskLatency;
import io.aitta.storage.rocksdb.ReplicaStore;
import io.aitta.storage.rocksdb.RocksStore;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.IntPredicate;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** How the passes of a load make progress, and where they end. Time passes only if a trial says so. */
@Tag("slow")
class RowPrefetchTest {
    private static final PartitionId P = new PartitionId("t", 1, 0);

    private final List<Integer> efforts = new ArrayList<>();
    private WorkMemory memory = WorkMemory.strict(64 << 20);
    private RocksStore store;
    private ReplicaStore replica;
    private long nowNanos;

    @BeforeEach
    void open(@TempDir Path directory) {
        store = RocksStore.open(directory, 64 << 20, 4 << 20);
        replica = store.replica(P);
    }

    @AfterEach
    void close() {
        store.close();
    }

    @Test
    void aTrialThatRunsOutOfGuessesGetsMore() {
        prefetch(reading(30_000, row -> true));
        assertThat(replica.isInHeap(key(29_999))).isTrue();
        assertThat(efforts).containsExactly(1, 8, 8);
    }

    @Test
    void aTrialThatRunsOutOfTimeGetsMoreUntilItHasTheWholeLimit() {
        prefetch((rows, effort) -> Trial.End.OUT_OF_TIME);
        assertThat(efforts).containsExactly(1, 8, Trial.FULL_EFFORT);
    }

    @Test
    void aChainTakesFewPasses() {
        prefetch(reading(10_000, row -> replica.isInHeap(key(row))));
        assertThat(replica.isInHeap(key(9_999))).isTrue();
        assertThat(efforts).hasSizeLessThan(10);
    }

    @Test
    void withoutMemoryForKeysATrialReadsItsRowsItself() {
        memory = WorkMemory.strict(0);
        prefetch(reading(30_000, row -> true));
        assertThat(replica.isInHeap(key(29_999))).isTrue();
    }

    @Test
    void aShortTrialDoesNotWaitForThePassesOfALongOne() {
        var isLongOneLoaded = new CompletableFuture<Boolean>();
        var shortOne = new Trial() {
            @Override
            public End run(RowReader rows, int effort) {
                rows.get(key(-1));
                if (replica.isInHeap(key(-1))) {
                    rows.get(key(-2));
                }
                return End.DEPENDENT;
            }

            @Override
            public void onFinished() {
                isLongOneLoaded.complete(replica.isInHeap(key(19_999)));
            }
        };
        prefetch(List.of(reading(20_000, row -> true), shortOne));
        assertThat(isLongOneLoaded).isCompletedWithValue(false);
        assertThat(replica.isInHeap(key(19_999))).isTrue();
    }

    /** Each new row takes 2 ms and earns 1 ms, so the limit of 5 s is reached after 5,000 rows. */
    @Test
    void aLoadEndsWhenItsTimeIsUp() {
        int[] reached = {0};
        prefetch(reading(Integer.MAX_VALUE, row -> {
            nowNanos += row > reached[0] ? TimeUnit.MILLISECONDS.toNanos(2) : 0;
            reached[0] = Math.max(reached[0], row);
            return replica.isInHeap(key(row));
        }));
        assertThat(reached[0]).isBetween(4_990, 5_010);
    }

    /** A trial that reads rows by their numbers, and asks after each whether to continue. */
    private static Trial reading(int count, IntPredicate continues) {
        return (rows, effort) -> {
            try {
                for (int row = 0; row < count; row++) {
                    rows.get(key(row));
                    if (!continues.test(row)) {
                        break;
                    }
                }
            } catch (RowReader.NotCached ended) {
                // As in a real trial, the load knows why it has ended the run.
            }
            return Trial.End.DEPENDENT;
        };
    }

    private static byte[] key(int row) {
        return RowLayout.value(ByteString.copyFromUtf8("k" + row));
    }

    private void prefetch(Trial trial) {
        prefetch(List.of((rows, effort) -> {
            efforts.add(effort);
            return trial.run(rows, effort);
        }));
    }

    private void prefetch(List<Trial> trials) {
        var tasks = new ArrayDeque<Runnable>();
        var ended = new CompletableFuture<Boolean>();
        long usedBefore = memory.usedBytes();
        var source = new ColdReads.Source(P, replica, new StallDetector(() -> nowNanos));
        var time = PrefetchTime.within(new TimeLimit(TimeLimit.DEFAULT_NANOS, () -> nowNanos));
        new RowPrefetch(source, new DiskLatency(), tasks::add, 16, time, memory.claim(), () -> ended.complete(true))
                .start(trials);
        while (!tasks.isEmpty()) {
            tasks.remove().run();
        }
        assertThat(ended).isDone();
        assertThat(memory.usedBytes()).isEqualTo(usedBefore);
    }
}
