package io.aitta.platform.config;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.proto.v1.ConfigEntry;
import io.aitta.proto.v1.GetConfigRequest;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class SettingsReportTest {
    private static List<ConfigEntry> report(Map<String, ?> values, String prefix) {
        var settings = new LiveSettings(TestSettings.DEFAULTS.current().with(values));
        return new SettingsReport(settings)
                .getConfig(GetConfigRequest.newBuilder().setPrefix(prefix).build())
                .toCompletableFuture()
                .join()
                .getSettingsList();
    }

    @Test
    void aSettingIsReportedWithItsOrigin() {
        assertThat(report(Map.of("aitta.node.seeds", List.of("a:1", "b:2"), "aitta.limits.key-bytes", "1 KiB"), ""))
                .extracting(setting -> setting.getKey() + " = " + setting.getValue())
                .containsSubsequence("aitta.limits.key-bytes = 1 KiB", "aitta.node.seeds = [\"a:1\",\"b:2\"]");
        assertThat(report(Map.of(), "aitta.slow-log.entries"))
                .singleElement()
                .satisfies(setting -> assertThat(setting.getOrigin()).isEqualTo("default"));
    }

    @Test
    void aSectionIsNotConfusedWithASectionThatHasTheSamePrefix() {
        assertThat(report(Map.of("aitta.https.port", 2), "aitta.http")).hasSize(1);
        assertThat(report(Map.of("aitta.https.port", 2), "aitta.http.")).hasSize(1);
    }

    @Test
    void secretsAreMasked() {
        var values = Map.of(
                "aitta.journal.postgres.password", "hunter2",
                "aitta.journal.postgres.url", "jdbc:postgresql://u:hunter2@db/x?user=u&password=hunter2&ssl=true",
                "aitta.a.keystore-password", "",
                "aitta.a.api-token", "hunter2",
                "aitta.a.tokens-file", "/etc/aitta/tokens",
                "aitta.quota.user.token", "keys=1");
        var report = report(values, "");
        assertThat(report.toString()).doesNotContain("hunter2");
        assertThat(report)
                .filteredOn(setting -> values.containsKey(setting.getKey()))
                .extracting(ConfigEntry::getValue)
                .containsExactly(
                        "***",
                        "",
                        "/etc/aitta/tokens",
                        "***",
                        "jdbc:postgresql://u:***@db/x?user=u&password=***&ssl=true",
                        "keys=1");
    }

    /** Checks all existing settings. A setting is masked if its name looks like a secret, so other settings need other names. */
    @Test
    void onlyTheExpectedSettingsAreMasked() {
        assertThat(report(Map.of(), ""))
                .filteredOn(ConfigEntry::getSecret)
                .extracting(ConfigEntry::getKey)
                .contains("aitta.journal.postgres.password")
                .allMatch(key -> key.contains("password") || key.contains("secret") || key.contains("token"));
    }
}
