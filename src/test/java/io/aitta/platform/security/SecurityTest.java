package io.aitta.platform.security;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.aitta.platform.config.ConfigException;
import io.aitta.platform.config.TestSettings;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Tests that a node reads tokens and certificates again when their files change, and rejects bad settings. */
@Timeout(60)
class SecurityTest {
    @TempDir
    private Path dir;

    @Test
    void changedFilesAreReloadedUnlessTheyAreInvalid() throws Exception {
        String old = Tokens.create();
        String young = Tokens.create();
        var tokens = write("tokens", line(old));
        try (var security = Security.open(
                TestSettings.with(Map.of(
                        "aitta.security.token-file", tokens.toString(), "aitta.security.reload-interval", "100ms")),
                System::currentTimeMillis)) {
            var access = security.protection().access();
            assertThat(access.caller("Bearer " + old).name()).isEqualTo("app");

            write("tokens", "app is no line of tokens");
            eventually(() -> security.report().getUnusableFilesCount() == 1);
            assertThat(access.caller("Bearer " + old).name()).isEqualTo("app");

            write("tokens", line(young));
            eventually(() -> catchThrowable(() -> access.caller("Bearer " + old)) != null);
            assertThat(access.caller("Bearer " + young).name()).isEqualTo("app");
        }
    }

    /** A file may become readable without any change to its time, size and inode, for example by chmod. */
    @Test
    void aFileThatCouldNotBeUsedIsReadAgainEvenIfItLooksTheSame() throws Exception {
        String young = Tokens.create();
        String right = line(young);
        var tokens = write("tokens", line(Tokens.create()));
        try (var security = Security.open(
                TestSettings.with(Map.of(
                        "aitta.security.token-file", tokens.toString(), "aitta.security.reload-interval", "100ms")),
                System::currentTimeMillis)) {
            write("tokens", "x".repeat(right.length()));
            var time = Files.getLastModifiedTime(tokens);
            eventually(() -> security.report().getUnusableFilesCount() == 1);
            Files.write(tokens, List.of(right));
            Files.setLastModifiedTime(tokens, time);
            var access = security.protection().access();
            eventually(() -> catchThrowable(() -> access.caller("Bearer " + young)) == null);
        }
    }

    @Test
    void missingOrIncompleteSettingsAreRejectedAtStartup() {
        assertThatThrownBy(() -> Security.open(
                        TestSettings.with(Map.of("aitta.security.token-file", "/no/such/tokens")),
                        System::currentTimeMillis))
                .isInstanceOf(ConfigException.class)
                .hasMessageContaining("/no/such/tokens");
        assertThatThrownBy(() -> Security.open(
                        TestSettings.with(Map.of("aitta.security.tls.certificate", "/c")), System::currentTimeMillis))
                .isInstanceOf(ConfigException.class)
                .hasMessageContaining("aitta.security.tls must set all of certificate, key");
        assertThatThrownBy(() -> Security.open(
                        TestSettings.with(Map.of(
                                "aitta.security.node-tls.certificate", "/c", "aitta.security.node-tls.key", "/k")),
                        System::currentTimeMillis))
                .isInstanceOf(ConfigException.class)
                .hasMessageContaining("aitta.security.node-tls must set all of certificate, key and authorities");
        assertThatThrownBy(() -> Security.open(
                        TestSettings.with(Map.of("aitta.node.host", "192.0.2.1")), System::currentTimeMillis))
                .isInstanceOf(ConfigException.class)
                .hasMessageContaining("--insecure");
    }

    private static String line(String token) {
        return TokenFile.line("app", token, Grant.parse("admin"));
    }

    private Path write(String name, String line) throws Exception {
        // Two versions of the same size would look the same if they were written within one tick of the file system's
        // clock. So each version is a new file.
        var next = Files.write(dir.resolve(name + ".next"), List.of(line));
        return Files.move(next, dir.resolve(name), StandardCopyOption.REPLACE_EXISTING);
    }

    private static void eventually(BooleanSupplier condition) throws InterruptedException {
        long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(20);
        while (!condition.getAsBoolean()) {
            assertThat(System.nanoTime()).isLessThan(end);
            TimeUnit.MILLISECONDS.sleep(20);
        }
    }
}
