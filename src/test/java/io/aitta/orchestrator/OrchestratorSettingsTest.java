package io.aitta.orchestrator;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.typesafe.config.ConfigFactory;
import io.aitta.platform.config.ConfigException;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class OrchestratorSettingsTest {
    @ParameterizedTest
    @ValueSource(strings = {"repair-after", "return-primary-after", "target-timeout", "report-window"})
    void aTimeWithoutAUnitIsRejected(String key) {
        var config = ConfigFactory.parseString("aitta.orchestrator." + key + " = 300")
                .withFallback(ConfigFactory.defaultReference());
        assertThatThrownBy(() -> OrchestratorSettings.from(config))
                .isInstanceOf(ConfigException.class)
                .hasMessageContainingAll(key + " = 300", "with a unit");
    }
}
