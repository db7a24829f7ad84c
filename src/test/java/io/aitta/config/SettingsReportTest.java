package io.aitta.config;

import static org.assertj.core.api.Assertions.assertThat;

import com.typesafe.config.ConfigFactory;
import io.aitta.proto.v1.ConfigEntry;
import java.util.Map;
import org.junit.jupiter.api.Test;

class SettingsReportTest {
    @Test
    void aSettingIsReportedWithItsOrigin() {
        var config = ConfigFactory.parseString("aitta { node.seeds = [\"a:1\", \"b:2\"], limits.key-bytes = 1 KiB }");
        assertThat(SettingsReport.of(config, ""))
                .extracting(setting -> setting.getKey() + " = " + setting.getValue())
                .containsExactly("aitta.limits.key-bytes = 1 KiB", "aitta.node.seeds = [\"a:1\",\"b:2\"]");
        assertThat(SettingsReport.of(ConfigFactory.defaultReference(), "aitta.http.port"))
                .singleElement()
                .satisfies(setting -> assertThat(setting.getOrigin()).contains("reference.conf"));
    }

    @Test
    void aSectionIsNotConfusedWithASectionThatHasTheSamePrefix() {
        var config = ConfigFactory.parseString("aitta { http.port = 1, https.port = 2 }");
        assertThat(SettingsReport.of(config, "aitta.http")).hasSize(1);
        assertThat(SettingsReport.of(config, "aitta.http.")).hasSize(1);
    }

    @Test
    void secretsAreMasked() {
        var config = ConfigFactory.parseMap(Map.of(
                "aitta.journal.postgres.password", "hunter2",
                "aitta.journal.postgres.url", "jdbc:postgresql://u:hunter2@db/x?user=u&password=hunter2&ssl=true",
                "aitta.a.keystore-password", "",
                "aitta.a.api-token", "hunter2",
                "aitta.a.tokens-file", "/etc/aitta/tokens"));
        var report = SettingsReport.of(config, "");
        assertThat(report.toString()).doesNotContain("hunter2");
        assertThat(report)
                .extracting(ConfigEntry::getValue)
                .containsExactly(
                        "***",
                        "",
                        "/etc/aitta/tokens",
                        "***",
                        "jdbc:postgresql://u:***@db/x?user=u&password=***&ssl=true");
    }

    /** Checks all existing settings. A setting is masked if its name looks like a secret, so other settings need other names. */
    @Test
    void onlyTheExpectedSettingsAreMasked() {
        assertThat(SettingsReport.of(ConfigFactory.defaultReference(), ""))
                .filteredOn(ConfigEntry::getSecret)
                .extracting(ConfigEntry::getKey)
                .contains("aitta.journal.postgres.password")
                .allMatch(key -> key.contains("password") || key.contains("secret") || key.contains("token"));
    }
}
