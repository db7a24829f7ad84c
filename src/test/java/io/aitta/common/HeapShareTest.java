package io.aitta.common;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class HeapShareTest {
    @ParameterizedTest
    @ValueSource(longs = {128L << 20, 1L << 30, 1L << 40})
    void theSharesLeaveAnEighthOfTheHeap(long heapBytes) {
        long sum = Stream.of(HeapShare.values())
                .filter(share -> share != HeapShare.SEARCH) // The row cache lends it.
                .mapToLong(share -> share.bytesOf(heapBytes))
                .sum();
        assertThat(sum).isEqualTo(heapBytes / 8 * 7);
    }

    @Test
    void theReferenceHasEachShareWithItsSize() throws IOException {
        String page = Files.readString(Path.of("docs/reference/resource-limits.md"));
        for (var share : HeapShare.values()) {
            assertThat(page).contains("| `" + share.label() + "` | " + (share.bytesOf(1 << 30) >> 20) + " MiB |");
        }
    }
}
