package io.aitta.platform.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Checks that a node accepts the example configuration files under deploy/. */
class DeployedConfigTest {
    @ParameterizedTest
    @CsvSource({"node.conf, SEGMENTS", "node-h2.conf, H2", "node-postgres.conf, POSTGRES"})
    void theConfigurationFilesUnderDeployAreValid(String file, String backend) {
        var settings = Settings.load(TestSettings.options(Optional.of(Path.of("deploy", file)), Map.of()));

        assertThat(settings.node().seeds()).hasSize(3);
        assertThat(settings.config().getString("aitta.journal.backend")).isEqualToIgnoringCase(backend);
    }
}
