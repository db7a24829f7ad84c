package io.aitta.tools.transfer.load;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.common.primitives.Ints;
import io.aitta.common.KeyHash;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HexFormat;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class RowSorterTest {
    @TempDir
    Path directory;

    /** The smallest memory causes more than 128 files, which are merged before they are read. */
    @ParameterizedTest
    @ValueSource(longs = {2_000, 100_000, Long.MAX_VALUE})
    void sortsByKeyAndKeepsTheOrderOfEqualKeys(long memoryBytes) {
        var expected = new ArrayList<String>();
        var found = new ArrayList<String>();
        try (var sorter = new RowSorter(directory, memoryBytes)) {
            for (int i = 0; i < 8_000; i++) {
                byte[] key = {(byte) (i % 4 * 85), (byte) (i * 7_919 % 251)};
                sorter.put(key, Ints.toByteArray(i));
                expected.add(HexFormat.of().formatHex(key) + HexFormat.of().toHexDigits(i));
            }
            for (int bucket = 0; bucket < KeyHash.BUCKETS; bucket++) {
                sorter.read(bucket)
                        .forEachRemaining(row -> found.add(HexFormat.of().formatHex(row.key())
                                + HexFormat.of().formatHex(row.content())));
            }
            assertThat(directory).as("what a killed process would leave").isEmptyDirectory();
        }
        assertThat(found).isEqualTo(expected.stream().sorted().toList());
    }

    @Test
    void anUnusableDirectoryIsNamed() {
        try (var sorter = new RowSorter(directory.resolve("missing"), 0)) {
            assertThatThrownBy(() -> sorter.put(new byte[1], new byte[1]))
                    .hasMessageContainingAll("missing", "--temp-dir");
        }
    }
}
