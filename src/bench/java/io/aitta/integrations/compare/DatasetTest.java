package io.aitta.integrations.compare;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

class DatasetTest {
    private static final Dataset DATASET = new Dataset(3_000, 10);

    /** Otherwise one of the compared stores would have far more to compact than the other. */
    @Test
    void theFirstKeysComeInTheOrderOfBothStores() {
        var sorted = LongStream.range(0, 2_700).mapToObj(DATASET::key).toList();
        assertThat(sorted).isSortedAccordingTo(ByteString.unsignedLexicographicalComparator());
        assertThat(sorted.stream().map(key -> KeyHash.bucketOf(key.toByteArray())))
                .isSorted()
                .contains(0, KeyHash.BUCKETS - 1);
    }

    @Test
    void keysAreDistinctAndHaveTheStatedSize() {
        assertThat(LongStream.range(0, 6_000).mapToObj(DATASET::key)).doesNotHaveDuplicates();
        long bytes = LongStream.range(0, DATASET.keys())
                .map(number ->
                        DATASET.key(number).size() + Dataset.value(number).size())
                .sum();
        assertThat(bytes).isEqualTo(DATASET.keys() * Dataset.ENTRY_BYTES);
    }
}
