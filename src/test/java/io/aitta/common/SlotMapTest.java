package io.aitta.common;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.HashMap;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class SlotMapTest {
    @ParameterizedTest
    @ValueSource(ints = {1, 2, 3, 7, 16, 100, 255, KeyHash.BUCKETS})
    void aNewTableHasRangesWhoseSizesDifferByOneBucketAtMost(int partitions) {
        var ranges = new HashMap<Integer, SlotRange>();
        IntStream.range(0, partitions).forEach(id -> ranges.put(id, SlotRange.evenPart(id, partitions)));
        var slots = new SlotMap(ranges);

        assertThat(slots.isComplete()).isTrue();
        assertThat(ranges.values())
                .allSatisfy(range -> assertThat(range.lastBucket() - range.firstBucket() + 1)
                        .isBetween(KeyHash.BUCKETS / partitions, (KeyHash.BUCKETS - 1) / partitions + 1));
        assertThat(IntStream.range(0, 5_000).mapToObj(i -> ("k" + i).getBytes(UTF_8)))
                .allMatch(key -> slots.partitionOf(key) == NewTables.partitionOf(key, partitions));
    }

    /** The slots of these keys are 0, 866, 5061, 8000 and 12182. */
    @ParameterizedTest
    @CsvSource({"'', 7", "hello, 7", "bar, 0", "42, 3", "foo, 3"})
    void aKeyGoesToTheOwnerOfItsSlotWhateverItsId(String key, int partition) {
        var slots = new SlotMap(
                Map.of(7, new SlotRange(0, 866), 0, new SlotRange(867, 7_999), 3, new SlotRange(8_000, 16_383)));
        assertThat(slots.partitionOf(key.getBytes(UTF_8))).isEqualTo(partition);
        assertThat(slots.partitions()).containsExactly(7, 0, 3);
    }

    @ParameterizedTest
    @CsvSource({"9, 16383", "11, 16383", "10, 16382"})
    void gapsAndOverlapsAreNoticed(int first, int last) {
        assertThat(new SlotMap(Map.of(0, new SlotRange(0, 9), 1, new SlotRange(first, last))).isComplete())
                .isFalse();
    }

    @ParameterizedTest
    @ValueSource(ints = {-1, 0, KeyHash.BUCKETS + 1})
    void aPartitionWithoutABucketIsRejected(int partitions) {
        assertThatThrownBy(() -> SlotRange.evenPart(0, partitions))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageContaining("1 to 256 partitions");
    }
}
