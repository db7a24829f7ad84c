package io.aitta.platform.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.proto.v1.SettingValue;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LiveSettingsTest {
    private static final String TIME = "aitta.limits.execution-time";

    @TempDir
    private Path dir;

    private Settings file(String text) throws IOException {
        return Settings.load(
                TestSettings.options(Optional.of(Files.writeString(dir.resolve("n.conf"), text)), Map.of()));
    }

    private static SettingValue shown(LiveSettings live, String key) {
        return new SettingsReport(live).values().get(key);
    }

    @Test
    void theClusterTakesPrecedenceOverTheFileAndTheFileOverTheDefault() throws IOException {
        var live = new LiveSettings(file(TIME + " = 2s"));
        var seen = new ArrayList<Long>();
        live.follow(settings -> settings.executionTime().toSeconds(), seen::add);

        live.setClusterValues(Map.of(TIME, "30s"));
        var edited = file("\n" + TIME + " = 3s");
        live.reload(() -> edited);
        assertThat(shown(live, TIME).getOrigin()).isEqualTo("cluster");
        assertThat(live.defaultDeadline()).isEqualTo(Duration.ofSeconds(35));
        live.setClusterValues(Map.of());
        assertThat(shown(live, TIME).getOrigin()).endsWith("n.conf:2");
        var emptied = file("");
        live.reload(() -> emptied);

        assertThat(shown(live, TIME).getOrigin()).isEqualTo("default");
        assertThat(seen).containsExactly(2L, 30L, 3L, 5L);
    }

    @Test
    void aReloadedSettingThatNeedsARestartIsOnlyReported() throws IOException {
        var live = new LiveSettings(file(""));
        var edited = file("aitta.limits.keys-per-request = 7");
        live.reload(() -> edited);

        assertThat(live.current().limits().keysPerRequest()).isEqualTo(10_000);
        assertThat(live.afterRestart()).containsOnlyKeys("aitta.limits.keys-per-request");
        assertThat(shown(live, "aitta.limits.keys-per-request").getAfterRestart())
                .isEqualTo("7");
    }

    @Test
    void anInvalidFileChangesNothingEvenWhereTheClusterHidesItsValue() throws IOException {
        var live = new LiveSettings(file(""));
        live.follow(QuotaSettings::read);
        live.setClusterValues(Map.of("aitta.quota.user.ann", "keys=1"));
        var invalid = file(TIME + " = 1s, aitta.quota.user.ann = fast");

        assertThatThrownBy(() -> live.reload(() -> invalid)).hasMessageContaining("n.conf:1");
        assertThat(live.current().executionTime()).hasSeconds(5);
        assertThat(live.hasRejectedFiles()).isTrue();
        var valid = file("");
        live.reload(() -> valid);
        assertThat(live.hasRejectedFiles()).isFalse();
    }

    @Test
    void aValueOfTheClusterThatThisReleaseCannotUseIsIgnored() {
        var live = TestSettings.live(Map.of());
        live.setClusterValues(Map.of(TIME, "soon", "aitta.new.key", "1", "aitta.slow-log.entries", "7"));

        assertThat(live.current().executionTime()).hasSeconds(5);
        assertThat(shown(live, "aitta.slow-log.entries").getValue()).isEqualTo("7");
    }

    @Test
    void aChangeIsRejectedWithWhatWouldBeRight() {
        var live = TestSettings.live(Map.of());
        live.follow(LogLevelSettings::read);
        live.follow(QuotaSettings::read);
        Map.of(
                        TIME,
                        "a time from 100 ms to 300 s",
                        "aitta.store.block-cache",
                        "needs a restart",
                        "aitta.limits.executiontime",
                        "did you mean " + TIME,
                        "aitta.quota.user",
                        "needs a name",
                        "aitta.quota.table.a*b",
                        "is not a table pattern",
                        "aitta.log-level.a\"b",
                        "is not a key",
                        "aitta.log-level.aitta.audit",
                        "the audit log cannot be turned off")
                .forEach((key, advice) -> assertThatThrownBy(() -> live.check(key, "OFF"))
                        .isInstanceOf(ConfigException.class)
                        .hasMessageContaining(advice));
    }

    @Test
    void aNameWithDotsIsOneKeyWhetherOrNotAFileQuotesIt() throws IOException {
        var live = new LiveSettings(file("aitta.log-level { a.b = INFO, \"c.d\" = INFO }"));
        live.setClusterValues(
                Map.of("aitta.log-level.a", "WARN", "aitta.log-level.a.b", "OFF", "aitta.log-level.c.d", "OFF"));

        assertThat(LogLevelSettings.read(live.current()).levels())
                .isEqualTo(Map.of("a", "WARN", "a.b", "OFF", "c.d", "OFF"));
    }
}
