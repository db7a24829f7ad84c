package io.aitta.storage.rocksdb;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.Random;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class CacheAdmissionTest {
    private static final long DEFAULT_BYTES = 128 << 20;

    /** About eight pairs of these rows share a slot. */
    @Test
    void allRowsThatAreReadRoundRobinAreAdmitted() {
        var admission = new CacheAdmission(DEFAULT_BYTES);
        var missing = new ArrayList<>(
                new Random(1).ints(1_000).mapToObj(CacheAdmissionTest::row).toList());
        IntStream.range(0, 6).forEach(round -> missing.removeIf(admission::admitsRow));
        assertThat(missing).isEmpty();
    }

    @Test
    void randomReadsOfManyRowsAdmitFewUnlessTheCacheIsLarge() {
        assertThat(admittedOfRandomReads(DEFAULT_BYTES)).isLessThan(10_000);
        assertThat(admittedOfRandomReads(4L << 30)).isGreaterThan(50_000);
    }

    private static long admittedOfRandomReads(long cacheBytes) {
        var admission = new CacheAdmission(cacheBytes);
        return new Random(1)
                .ints(2_000_000, 0, 2_000_000)
                .mapToObj(CacheAdmissionTest::row)
                .filter(admission::admitsRow)
                .count();
    }

    private static RowCache.Key row(int number) {
        return new RowCache.Key(1, ("key:" + number).getBytes(UTF_8));
    }
}
