package io.aitta.tools.transfer.load;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.SlotRange;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.kv.rows.RowRun;
import io.aitta.kv.types.Element;
import io.aitta.proto.v1.KeyLimits;
import io.aitta.proto.v1.RowTotals;
import io.aitta.proto.v1.ValueType;
import io.aitta.tools.transfer.Row;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import java.util.function.Consumer;
import java.util.function.IntFunction;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class KeyLoadTest {
    private static final KeyLimits LIMITS = KeyLimits.newBuilder()
            .setKeyBytes(100)
            .setValueBytes(50_000)
            .setNameBytes(50_000)
            .build();

    private final List<String> malformed = new ArrayList<>();

    @TempDir
    private Path directory;

    /** Checks the rows as a node does. */
    private RowTotals rowsOf(long memoryBytes, Consumer<KeyLoad> input) throws IOException {
        try (var keys = new KeyLoad(directory, memoryBytes, LIMITS)) {
            input.accept(keys);
            var run = new RowRun.Builder();
            keys.rows(7, (key, problem) -> malformed.add(key.toStringUtf8())).write(SlotRange.ALL, run);
            return RowRun.check(run.build(), SlotRange.ALL, 7, bytes -> {}).getTotals();
        }
    }

    private static Row string(String key, int bytes) {
        return new Row(copyFromUtf8(key), copyFromUtf8("x".repeat(bytes)), OptionalLong.empty());
    }

    private static Row part(String key, ValueType type, int offset, IntFunction<Element> element) {
        return new Row(
                copyFromUtf8(key),
                type,
                offset,
                IntStream.range(offset, offset + 500).mapToObj(element).toList(),
                OptionalLong.empty());
    }

    private static Row members(String key, int offset) {
        return part(key, ValueType.VALUE_TYPE_SORTED_SET, offset, i -> Element.of("m" + i % 4_000, i * 7919 % 1009));
    }

    @Test
    void interleavedCollectionsGetTheSameRowsOnDiskAsInMemory() throws IOException {
        Consumer<KeyLoad> input = keys -> {
            for (int offset = 0; offset < 5_000; offset += 500) {
                keys.add(members("{a}\0", offset), 9_000);
                keys.add(part("{a}", ValueType.VALUE_TYPE_HASH, offset, i -> Element.of(i, "v", 99_000 - i)), 0);
                keys.add(string("{a}" + offset, 40_000), 9_000 - offset);
            }
        };
        var onDisk = rowsOf(64 << 10, input);
        assertThat(onDisk).isEqualTo(rowsOf(1 << 30, input));
        assertThat(onDisk.getKeys()).isEqualTo(12);
        assertThat(directory).isEmptyDirectory();
    }

    @Test
    void replacedAndRejectedValuesLeaveNoRows() throws IOException {
        var rows = rowsOf(1 << 20, keys -> {
            Stream.of("replaced", "too large", "malformed").forEach(key -> keys.add(members(key, 0), 5_000));
            keys.add(string("replaced", 1), 0);
            assertThat(keys.add(string("replaced", 50_001), 0)).isPresent();
            var large = Element.of("x".repeat(50_001), 1);
            assertThat(keys.add(part("too large", ValueType.VALUE_TYPE_SORTED_SET, 500, i -> large), 0))
                    .isPresent();
            keys.add(members("too large", 1_000), 0);
            keys.add(part("malformed", ValueType.VALUE_TYPE_SORTED_SET, 500, i -> Element.of(i, "high")), 0);
            keys.add(members("headless", 500), 0);
            assertThat(keys.add(new Row(LeaseKeys.of("f".repeat(32)), copyFromUtf8("v"), OptionalLong.empty()), 0))
                    .hasValueSatisfying(problem -> assertThat(problem.message()).contains("reserved for leases"));
            keys.add(part("gap", ValueType.VALUE_TYPE_LIST, 0, Element::of), 0);
            keys.add(part("gap", ValueType.VALUE_TYPE_LIST, 501, Element::of), 0);
        });
        assertThat(rows).isEqualTo(rowsOf(1 << 20, keys -> keys.add(string("replaced", 1), 0)));
        assertThat(malformed).containsExactlyInAnyOrder("malformed", "headless", "gap");
    }

    @Test
    void valuesAroundTheSizeOfAFragmentStayApart() throws IOException {
        var rows = rowsOf(
                64 << 10,
                keys -> IntStream.range(16_370, 16_390).forEach(size -> keys.add(string("{a}" + size, size), 0)));
        assertThat(rows.getKeys()).isEqualTo(20);
    }
}
