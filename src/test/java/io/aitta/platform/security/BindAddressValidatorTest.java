package io.aitta.platform.security;

import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.platform.config.ConfigException;
import io.aitta.platform.config.ResourceUnavailableException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class BindAddressValidatorTest {
    private static final Optional<Path> TOKENS = Optional.of(Path.of("tokens"));
    private static final Optional<TlsFiles> TLS =
            Optional.of(new TlsFiles(Path.of("c"), Path.of("k"), Optional.of(Path.of("a"))));

    @ParameterizedTest
    @ValueSource(strings = {"127.0.0.1", "127.8.0.3", "localhost", "::1", "no-such-host.invalid"})
    void aLoopbackAddressNeedsNoProtection(String host) {
        assertThatCode(() -> BindAddressValidator.check(host, settings(false, false, false, false)))
                .doesNotThrowAnyException();
    }

    @ParameterizedTest
    @ValueSource(strings = {"10.0.0.1", "192.0.2.7", "2001:db8::1", "0.0.0.0", "::"})
    void anUnprotectedPublicAddressIsRejectedWithTheMissingSettingsAndAdvice(String host) {
        assertThatThrownBy(() -> BindAddressValidator.check(host, settings(false, false, false, false)))
                .isInstanceOf(ConfigException.class)
                .hasMessageContainingAll(
                        "listen on " + host,
                        "aitta.security.tls",
                        "aitta.security.node-tls",
                        "aitta.security.token-file",
                        "127.0.0.1",
                        "--insecure");
    }

    @Test
    void aPublicAddressNeedsTokensClientTlsAndNodeTls() {
        assertRejected(settings(false, false, true, true), "aitta.security.token-file");
        assertRejected(settings(false, true, false, true), "aitta.security.tls");
        assertRejected(settings(false, true, true, false), "aitta.security.node-tls");
        assertThatCode(() -> BindAddressValidator.check("10.0.0.1", settings(false, true, true, true)))
                .doesNotThrowAnyException();
    }

    @Test
    void theInsecureFlagAllowsAnUnprotectedAddress() {
        assertThatCode(() -> BindAddressValidator.check("10.0.0.1", settings(true, false, false, false)))
                .doesNotThrowAnyException();
    }

    @Test
    void aNodeOnLoopbackMayNotHaveSeedsOnOtherMachines() {
        var seeds = List.of("127.0.1.1:7401", "192.0.2.7:7401", "[2001:db8::1]:7401");
        assertThatThrownBy(() -> BindAddressValidator.checkSeeds("127.0.1.1", seeds))
                .isInstanceOf(ResourceUnavailableException.class)
                .hasMessageContainingAll(
                        "aitta.node.host = 127.0.1.1", ": 192.0.2.7:7401, [2001:db8::1]:7401.", "--host");
        var here = List.of("127.0.0.1:7411", "[::1]:7401", "no-such-host.invalid:7401");
        assertThatCode(() -> BindAddressValidator.checkSeeds("localhost", here)).doesNotThrowAnyException();
        for (String host : List.of("192.0.2.8", "no-such-host.invalid")) {
            assertThatCode(() -> BindAddressValidator.checkSeeds(host, seeds)).doesNotThrowAnyException();
        }
    }

    private static void assertRejected(SecuritySettings settings, String missing) {
        assertThatThrownBy(() -> BindAddressValidator.check("10.0.0.1", settings))
                .hasMessageContaining(missing);
    }

    private static SecuritySettings settings(boolean insecure, boolean tokens, boolean tls, boolean nodeTls) {
        return new SecuritySettings(
                insecure,
                tokens ? TOKENS : Optional.empty(),
                tls ? TLS : Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                nodeTls ? TLS : Optional.empty(),
                Duration.ofSeconds(5),
                Duration.ofMinutes(5));
    }
}
