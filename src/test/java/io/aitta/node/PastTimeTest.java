package io.aitta.node;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class PastTimeTest {
    @Test
    void aTimeInTheFutureAgesFromTheMomentAtWhichThatIsSeen() {
        var time = new PastTime();
        assertThat(time.of(9_000, 9_001)).as("the clock is still ahead").isEqualTo(9_000);
        assertThat(time.of(9_000, 100)).isEqualTo(100);
        assertThat(time.of(9_000, 500)).isEqualTo(100);
        assertThat(time.of(600, 601)).as("a new report").isEqualTo(600);
    }
}
