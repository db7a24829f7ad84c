package io.aitta.integrations.compare;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import org.junit.jupiter.api.Test;

class LoadsTrialTest {
    private static final LoadsTrial.Data GIGABYTE = new LoadsTrial.Data(1_000_000, 984);

    @Test
    void theRatesCountKeysAndValues() {
        assertThat(GIGABYTE.rates(Duration.ofSeconds(36))).containsExactly("36.0 s", "28", "27,800");
    }

    @Test
    void eachKeyHasAValueOfItsOwn() {
        assertThat(GIGABYTE.value(7)).hasSize(984).isEqualTo(GIGABYTE.value(7)).isNotEqualTo(GIGABYTE.value(8));
    }
}
