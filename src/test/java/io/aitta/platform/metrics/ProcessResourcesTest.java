package io.aitta.platform.metrics;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ProcessResourcesTest {
    @ParameterizedTest
    @CsvSource({"50000 100000, 0.5", "800000 100000, 4", "max 100000, 4", "-1 100000, 4", "'', 4"})
    void aCpuQuotaLimitsTheCores(String quota, double cores) {
        assertThat(ProcessResources.cores(quota + "\n", 4)).isEqualTo(cores);
    }
}
