package io.aitta.tools.cli.text;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class TextTableTest {
    @Test
    void numbersAreRightAlignedAndTextIsLeftAligned() {
        var table = new TextTable<Map.Entry<String, Integer>>()
                .column("NAME", Map.Entry::getKey)
                .column("COUNT", Map.Entry::getValue);
        assertThat(table.of(List.of(Map.entry("a", 1), Map.entry("longer", 1_000))))
                .isEqualTo("NAME    COUNT\na           1\nlonger   1000\n");
    }

    /** Padded to the width of the longest, these rows would need 40 GB. */
    @Test
    void oneWideCellAtTheEndDoesNotFillTheMemory() {
        var rows = new ArrayList<>(Collections.nCopies(10_000, "x"));
        rows.set(0, "x".repeat(4_000_000));
        assertThat(new TextTable<String>().column("WHAT", row -> row).of(rows))
                .hasSize("WHAT\n".length() + 4_000_001 + 9_999 * 2);
    }
}
