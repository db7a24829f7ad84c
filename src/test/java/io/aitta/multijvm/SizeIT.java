package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.common.math.Stats;
import com.google.protobuf.ByteString;
import io.aitta.client.AittaException;
import io.aitta.client.AittaTable;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Tests the smallest and the largest keys and values, more data than memory, and the same keys written many times. Two nodes are enough for the large amounts: each has primaries and secondaries. */
@Timeout(360)
@Tag("timing")
@Tag("forked")
class SizeIT {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final int MAX_KEY_BYTES = 8 << 10;
    /** The default for the heap of these nodes. */
    private static final int MAX_VALUE_BYTES = 4 << 20;

    @RegisterExtension
    final Stage stage = new Stage();

    @Test
    @Tag("shared")
    void theSmallestAndLargestKeysAndValuesSurviveAKill() {
        var cluster = stage.shared(Cluster.Plan.forked(3));
        var keys = cluster.client(TIMEOUT).table(stage.ownTable());
        var longKeys = List.of(
                randomBytes(MAX_KEY_BYTES), randomBytes(MAX_KEY_BYTES), ByteString.copyFrom(new byte[MAX_KEY_BYTES]));
        var large = randomBytes(MAX_VALUE_BYTES);
        var oneByteKey = ByteString.copyFrom(new byte[1]);
        keys.set(oneByteKey, ByteString.EMPTY).await();
        for (var key : longKeys) {
            keys.set(key, large).await();
        }
        assertThatThrownBy(() -> keys.set(randomBytes(MAX_KEY_BYTES + 1), large).await())
                .isInstanceOf(AittaException.Rejected.class);
        assertThatThrownBy(() ->
                        keys.set(oneByteKey, randomBytes(MAX_VALUE_BYTES + 1)).await())
                .isInstanceOf(AittaException.Rejected.class);

        cluster.kill(cluster.withMostPrimaries());

        assertThat(keys.get(oneByteKey).await().orElseThrow().bytes()).isEqualTo(ByteString.EMPTY);
        for (var key : longKeys) {
            assertThat(keys.get(key).await().orElseThrow().bytes()).isEqualTo(large);
        }
    }

    @Test
    void aTableLargerThanTheHeapIsServedAgainSecondsAfterAllNodesAreKilled() {
        int valueBytes = 64 << 10;
        int values = 2_560;
        var cluster = stage.cluster(Cluster.Plan.of(2)
                .withHeap("144m")
                .with(
                        // Only the amount of data causes checkpoints. Without them, a replay would not fit into the
                        // heap.
                        "aitta.store.checkpoint-interval=1 h",
                        "aitta.store.block-cache=16 MiB",
                        "aitta.store.write-buffer=16 MiB"));
        var firstStart = timeToStart(cluster);
        var table = cluster.client(TIMEOUT).table("default");
        long seed = stage.random().nextLong();
        writeAll(table, values, valueBytes, seed);
        long written = (long) values * valueBytes >> 20;
        stage.say("%d MiB are written to nodes with a heap of 144 MiB; on disk: %s", written, diskMegabytes(cluster));
        cluster.killAll();
        var restart = timeToStart(cluster);
        for (int i = 0; i < values; i += 50) {
            assertThat(table.get(key(i)).await().orElseThrow().bytes()).isEqualTo(value(i, valueBytes, seed));
        }
        // If the nodes replayed all writes, they would run out of heap, or take as long as the writes did.
        Timing.check(stage, "the restart", restart, firstStart.multipliedBy(2).plusSeconds(5));
    }

    @Test
    @Tag("nightly")
    void overwritingTheSameKeysDoesNotFillTheDisk() {
        // The size rises and falls in cycles: the binlog frees whole segments, and the store compacts after four
        // flushes.
        int roundsOfCycle = 16;
        int roundsToFill = 4;
        int rounds = roundsToFill + 2 * roundsOfCycle;
        int keys = 64;
        int valueBytes = 64 << 10;
        var cluster = stage.cluster(Cluster.Plan.of(2)
                        .with(
                                "aitta.store.checkpoint-interval=500 ms",
                                "aitta.store.write-buffer=2 MiB",
                                "aitta.replication.retention-size=64 KiB",
                                "aitta.journal.compact-above=4 MiB"))
                .start();
        var table = cluster.client(TIMEOUT).table("default");
        var curve = new ArrayList<Long>();
        for (int round = 0; round < rounds; round++) {
            for (int again = 0; again < 2; again++) {
                writeAll(table, keys, valueBytes, stage.random().nextLong());
            }
            curve.add(cluster.nodes().stream()
                            .mapToLong(ClusterNode::diskBytes)
                            .max()
                            .orElseThrow()
                    >> 20);
        }
        stage.say(
                "%d MiB of the same %d MiB; largest data directory, in MiB: %s",
                (long) rounds * 2 * keys * valueBytes >> 20, (long) keys * valueBytes >> 20, curve);
        // If the binlog or the store kept what is overwritten, each cycle would add all that was written in it.
        long writtenInCycle = (long) roundsOfCycle * 2 * keys * valueBytes >> 20;
        double first = Stats.meanOf(curve.subList(roundsToFill, roundsToFill + roundsOfCycle));
        double second = Stats.meanOf(curve.subList(roundsToFill + roundsOfCycle, rounds));
        assertThat(second - first).as("growth in MiB; sizes: %s", curve).isLessThan(writtenInCycle / 4.0);
    }

    private static Duration timeToStart(Cluster cluster) {
        long begin = System.nanoTime();
        cluster.start();
        return Duration.ofNanos(System.nanoTime() - begin);
    }

    private static List<String> diskMegabytes(Cluster cluster) {
        return cluster.nodes().stream()
                .map(node -> node + " " + (node.diskBytes() >> 20) + " MiB")
                .toList();
    }

    /** Returns when all are acknowledged; fails with the first that is not. */
    private static void writeAll(AittaTable table, int values, int valueBytes, long seed) {
        var inProgress = new ArrayDeque<CompletableFuture<Long>>();
        for (int i = 0; i < values; i++) {
            if (inProgress.size() == 32) {
                inProgress.remove().join();
            }
            inProgress.add(table.set(key(i), value(i, valueBytes, seed)).toCompletableFuture());
        }
        inProgress.forEach(CompletableFuture::join);
    }

    private static ByteString key(int i) {
        return ByteString.copyFromUtf8("large-" + i);
    }

    /** Random bytes, which cannot be compressed. */
    private static ByteString value(int i, int length, long seed) {
        var bytes = new byte[length];
        new Random(seed + i).nextBytes(bytes);
        return ByteString.copyFrom(bytes);
    }

    private ByteString randomBytes(int length) {
        var bytes = new byte[length];
        stage.random().nextBytes(bytes);
        return ByteString.copyFrom(bytes);
    }
}
