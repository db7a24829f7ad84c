package io.aitta.partition.agent;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.withinPercentage;

import com.google.protobuf.ByteString;
import io.aitta.common.PartitionId;
import io.aitta.kv.Operations;
import io.aitta.proto.record.v1.KeySample;
import io.aitta.proto.v1.PrefixUsage;
import io.aitta.storage.rocksdb.Entries;
import io.aitta.storage.rocksdb.RocksStore;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.IntFunction;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Samples a real store in virtual time, in which each look at the clock takes one nanosecond. */
class KeySamplerTest {
    private static final PartitionId LARGE = new PartitionId("large", 1, 0);
    private static final PartitionId SMALL = new PartitionId("small", 1, 0);
    private static final int KEYS = 20_000;

    private static RocksStore store;

    @BeforeAll
    static void fill(@TempDir Path directory) {
        store = RocksStore.open(directory, 8 << 20, 64 << 20);
        var random = new Random(1);
        write(LARGE, KEYS, i -> set("zeros:" + i, new byte[400]));
        write(LARGE, KEYS, i -> {
            byte[] value = new byte[400];
            random.nextBytes(value);
            return set("noise:" + i, value);
        });
        write(LARGE, KEYS, i -> set("gone:" + i, new byte[400]));
        write(SMALL, 500, i -> set("few:" + i, new byte[i]));
        store.flush();
        write(LARGE, KEYS, i -> Operations.delete(ByteString.copyFromUtf8("gone:" + i), null));
        store.flush();
    }

    @AfterAll
    static void close() {
        store.close();
    }

    private static byte[] set(String key, byte[] value) {
        return Operations.set(ByteString.copyFromUtf8(key), ByteString.copyFrom(value), null);
    }

    private static void write(PartitionId id, int count, IntFunction<byte[]> operation) {
        Entries.apply(
                store.replica(id),
                1,
                IntStream.range(0, count).mapToObj(operation).toList());
    }

    private static KeySampler sampler(PartitionId id, String prefix, long seed) {
        return new KeySampler(store, Map.of(id, store.replicaBytes().get(id)), prefix, new Random(seed));
    }

    private static KeySample sample(KeySampler sampler, long nanos) {
        return sampler.sample(new AtomicLong(nanos)::decrementAndGet)
                .orElseThrow()
                .sample(3);
    }

    private static long keys(KeySample sample, String prefix) {
        return sample.getPrefixesList().stream()
                .map(KeySample.Prefix::getUsage)
                .filter(usage -> usage.getPrefix().equals(prefix))
                .mapToLong(PrefixUsage::getKeys)
                .sum();
    }

    @Test
    void smallSamplesAreRightOnAverageDespiteCompressionAndDeletedKeys() {
        var samples = IntStream.range(0, 40)
                .mapToObj(seed -> sample(sampler(LARGE, "", seed), 800))
                .toList();

        assertThat(samples).allMatch(sample -> sample.getEstimated() && sample.getRowsRead() < KEYS);
        for (String prefix : List.of("zeros:", "noise:")) {
            assertThat(samples.stream()
                                    .mapToLong(sample -> keys(sample, prefix))
                                    .sum()
                            / samples.size())
                    .as(prefix)
                    .isCloseTo(KEYS, withinPercentage(10));
        }
        assertThat(samples).allMatch(sample -> keys(sample, "gone:") == 0);
    }

    @Test
    void aPrefixIsSampledByItself() {
        var sample = sample(sampler(LARGE, "noise:19", 1), Long.MAX_VALUE);

        assertThat(sample.getEstimated()).isFalse();
        assertThat(sample.getRowsRead()).isEqualTo(1_111);
    }

    @Test
    void aSmallReplicaIsReadCompletely() {
        var sample = sample(sampler(SMALL, "", 1), Long.MAX_VALUE);

        assertThat(sample.getEstimated()).isFalse();
        assertThat(keys(sample, "few:")).isEqualTo(500);
        assertThat(sample.getLargestKeysList().stream().map(key -> key.getKey().toStringUtf8()))
                .containsExactly("few:499", "few:498", "few:497");
    }

    @Test
    void aSampleThatIsCutShortIsNotUsed() {
        assertThat(sampler(LARGE, "", 1).sample(new AtomicLong(10)::decrementAndGet))
                .isEmpty();
    }

    @Test
    void aRemovedReplicaIsNamedAndTheOthersAreSampled() {
        var removed = new PartitionId("removed", 1, 0);
        var sampler =
                new KeySampler(store, new TreeMap<>(Map.of(removed, 1L << 16, SMALL, 1L << 16)), "", new Random(1));

        assertThat(keys(sample(sampler, Long.MAX_VALUE), "few:")).isEqualTo(500);
        assertThat(sampler.unreadable()).containsExactly(removed);
    }

    @Test
    void prefixesEndAtSeparatorsAndNumbersAndBeforeWhatCannotBeTyped() {
        assertThat(prefixes("", "app::user42/a.b"))
                .containsExactly("", "app:", "app::user", "app::user42/", "app::user42/a.");
        assertThat(prefixes("app:", "app:été:1")).containsExactly("app:", "app:été:");
        assertThat(prefixes("", "id:ab3def7")).containsExactly("", "id:");
        assertThat(prefixes("", "a:\033[0m:b:")).containsExactly("", "a:");
        assertThat(prefixes("", "a:".repeat(1_000))).hasSize(7);
        assertThat(new KeyTally("").prefixesOf(ByteString.copyFrom(new byte[] {'a', -1, ':'})))
                .containsExactly("");
    }

    private static List<String> prefixes(String requested, String key) {
        return new KeyTally(requested).prefixesOf(ByteString.copyFromUtf8(key));
    }
}
