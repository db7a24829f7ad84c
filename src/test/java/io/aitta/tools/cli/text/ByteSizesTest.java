package io.aitta.tools.cli.text;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class ByteSizesTest {
    @Test
    void unitsAreBinaryAndDefaultToBytes() {
        assertThat(ByteSizes.parse("4096")).hasValue(4096);
        assertThat(ByteSizes.parse("7B")).hasValue(7);
        assertThat(ByteSizes.parse("17179869184GiB")).as("2^64 bytes").isEmpty();
        assertThat(ByteSizes.parse("64KiB")).hasValue(65_536);
        assertThat(ByteSizes.parse("1MiB")).hasValue(1 << 20);
        assertThat(ByteSizes.parse("2GiB")).hasValue(2L << 30);
        for (String text : new String[] {"", "x", "-1", "1.5KiB", "1TiB", "1 KiB", "KiB"}) {
            assertThat(ByteSizes.parse(text)).as(text).isEmpty();
        }
    }

    @Test
    void aSizeIsShownInTheGreatestUnitThatDividesIt() {
        assertThat(ByteSizes.exact(65_536)).isEqualTo("64KiB");
        assertThat(ByteSizes.exact(1_000)).isEqualTo("1000B");
        assertThat(ByteSizes.exact(1 << 20)).isEqualTo("1MiB");
        assertThat(ByteSizes.exact(0)).isEqualTo("0B");
    }
}
