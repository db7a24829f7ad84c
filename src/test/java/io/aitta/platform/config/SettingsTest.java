package io.aitta.platform.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class SettingsTest {
    @TempDir
    Path directory;

    @Test
    void theDefaultsApplyWithoutConfiguration() {
        Settings settings = Settings.load(ServeOptions.NONE);
        assertThat(settings.node().id()).isEmpty();
        assertThat(settings.node().host()).isEqualTo("127.0.0.1");
        assertThat(settings.node().clusterPort()).isEqualTo(7401);
        assertThat(settings.grpc())
                .isEqualTo(new GrpcSettings(
                        7400, 4096, Duration.ofSeconds(10), Duration.ofSeconds(60), Duration.ofMinutes(2), 65 << 20));
        assertThat(settings.http().port()).isEqualTo(7402);
        assertThat(settings.sentinel()).as("an upgraded node opens no new port").isEqualTo(SentinelSettings.OFF);
        assertThat(settings.redis())
                .isEqualTo(new RedisSettings(true, 7403, 10_000, OptionalInt.empty(), false, false));
        assertThat(settings.limits())
                .isEqualTo(new LimitSettings(0, 16 << 20, 10_000, 64 << 20, 4096, 0, 16_384, 16_384, 1024));
    }

    @Test
    void flagsTakePrecedenceOverOverridesAndOverridesOverTheFile() {
        var options = new ServeOptions(
                Optional.of(file("aitta { grpc.port = 1, http.port = 2, node { zone = a, weight = 3 } }")),
                Map.of(
                        "--node-id",
                        "n7",
                        "--data-dir",
                        "/data/7",
                        "--host",
                        "host7",
                        "--grpc-port",
                        10,
                        "--cluster-port",
                        11,
                        "--seeds",
                        List.of("a:1", "[::1]:2")),
                Map.of("aitta.grpc.port", "20", "aitta.http.port", "21"));
        Settings settings = Settings.load(options);
        assertThat(settings.grpc().port()).isEqualTo(10);
        assertThat(settings.http().port()).isEqualTo(21);
        assertThat(settings.node().zone()).isEqualTo("a");
        assertThat(settings.node().weight()).isEqualTo(3);
        assertThat(settings.node().id())
                .hasValueSatisfying(id -> assertThat(id.value()).isEqualTo("n7"));
        assertThat(settings.node().dataDir()).isEqualTo(Path.of("/data/7"));
        assertThat(settings.node().host()).isEqualTo("host7");
        assertThat(settings.node().clusterPort()).isEqualTo(11);
        assertThat(settings.node().seeds()).containsExactly("a:1", "[::1]:2");
    }

    @Test
    void aListCanBeOverriddenWithCommaSeparatedElements() {
        var options = overriding("aitta.node.seeds", "a:1,b:2");
        assertThat(Settings.load(options).node().seeds()).containsExactly("a:1", "b:2");
    }

    @Test
    void librariesKeysAndSubstitutionsPassThrough() {
        Path file = file("here = east\naitta.node.zone = ${here}-1\npekko.loglevel = DEBUG");
        Settings settings = Settings.load(with(file));
        assertThat(settings.node().zone()).isEqualTo("east-1");
        assertThat(settings.config().getString("pekko.loglevel")).isEqualTo("DEBUG");
    }

    @Test
    void anUnknownKeyIsNamedWithItsOriginAndTheMostSimilarKey() {
        Path file = file("# mine\naitta {\n  grpc.prot = 7400\n}");
        rejected(with(file), "unknown key aitta.grpc.prot in " + file + ":3; did you mean aitta.grpc.port?");
        rejected(
                overriding("aitta.limits.value-byte", "1"),
                "unknown key aitta.limits.value-byte in the command line; did you mean aitta.limits.value-bytes?");
    }

    @Test
    void aRemovedKeyIsNotMistakenForAMisspeltOne() {
        rejected(overriding("aitta.split.spread-size", "64 MiB"), "no longer exists. Remove it");
        rejected(overriding("aitta.security.quota-file", "quotas"), "no longer exists", "aitta.quota.table");
    }

    @Test
    void anUnknownKeyWithoutASimilarKeyIsNamedToo() {
        rejected(overriding("aitta.zebra.stripes", "1"), "unknown key aitta.zebra in the command line;");
        rejected(with(file("aita.grpc.port = 1")), "unknown key aita in", "did you mean aitta?");
    }

    @Test
    void aSectionInPlaceOfAValueIsRejectedAndViceVersa() {
        rejected(overriding("aitta.grpc", "7400"), "aitta.grpc (the command line) is a section with keys of its own");
        rejected(with(file("aitta.grpc.port.number = 1")), "aitta.grpc.port", ":1) is one value, not a section");
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "aitta.grpc.port | 70000 | a whole number from 0 to 65,535",
                "aitta.grpc.port | http | a whole number from 0 to 65,535",
                "aitta.http.port | -1 | a whole number from 0 to 65,535",
                "aitta.node.weight | 10001 | a whole number from 0 to 10,000",
                "aitta.node.bind | 0.0.0.0:7400 | a name or address of this machine without a port",
                "aitta.external.host | db.example.com:7400 | a name or address by which clients outside",
                "aitta.external.redis-port | 6379 | set together with aitta.external.host",
                "aitta.external.grpc-port | 0 | a port from 1 to 65,535, or auto",
                "aitta.redis.external-listener | 7405 | set together with aitta.external.host",
                "aitta.sentinel.port | on | a port from 0 to 65,535, or off",
                "aitta.sentinel.external-listener | 7407 | set together with aitta.redis.external-listener",
                "aitta.node.host | 0.0.0.0 | a name or address by which other nodes",
                "aitta.node.zone | a/b | 1 to 64 letters",
                "aitta.node.data-dir | ' ' | the name of a directory",
                "aitta.node.host | a_b | a name or address by which other nodes",
                "aitta.node.seeds | ::1:7401 | HOST:PORT of other nodes",
                "aitta.node.seeds | a_b:7401 | HOST:PORT of other nodes",
                "aitta.node.seeds | a | HOST:PORT of other nodes",
                "aitta.node.seeds | a:0 | HOST:PORT of other nodes",
                "aitta.grpc.default-deadline | soon | a time from 1 ms to 3600 s",
                "aitta.grpc.default-deadline | 300 | a time from 1 ms to 3600 s, with a unit",
                "aitta.grpc.default-deadline | 2 minutes | no longer than aitta.grpc.max-deadline",
                "aitta.limits.value-bytes | 257 MiB | a size from 1 to 268,435,456 bytes",
                "aitta.limits.request-bytes | 1 KiB | auto, or at least four times key-bytes",
                "aitta.limits.request-bytes | 289 MiB | a size from 1 to 301,989,888 bytes",
            })
    void theErrorForAnInvalidValueNamesTheAllowedOnes(String key, String value, String right) {
        rejected(overriding(key, value), key + " = ", value, "(the command line): must be " + right);
    }

    @Test
    void anInvalidFlagIsNamed() {
        var port = new ServeOptions(Optional.empty(), Map.of("--node-id", "N 1", "--grpc-port", 99_999), Map.of());
        rejected(port, "aitta.grpc.port = 99999 (--grpc-port)");
    }

    @Test
    void aNodeIdWithOddCharactersIsRejected() {
        rejected(overriding("aitta.node.id", "N 1"), "node id 'N 1' is not 1 to 40 characters");
    }

    @Test
    void aMissingOrMalformedFileIsNamed() {
        Path missing = directory.resolve("none.conf");
        rejected(with(missing), "--config " + missing + ": there is no such file");
        Path broken = file("aitta {\n  grpc.port = ");
        rejected(with(broken), "--config " + broken + " cannot be read");
        Path dangling = file("aitta.node.zone = ${nowhere}");
        rejected(with(dangling), "--config " + dangling, "nowhere");
    }

    @Test
    void anOverrideWithAnInvalidKeyIsRejected() {
        rejected(overriding("aitta..port", "1"), "'aitta..port' is not a configuration key");
    }

    private static void rejected(ServeOptions options, String... parts) {
        assertThatThrownBy(() -> Settings.load(options))
                .isInstanceOf(ConfigException.class)
                .hasMessageContainingAll(parts);
    }

    private static ServeOptions overriding(String key, String value) {
        return TestSettings.options(Optional.empty(), Map.of(key, value));
    }

    private static ServeOptions with(Path file) {
        return TestSettings.options(Optional.of(file), Map.of());
    }

    private Path file(String text) {
        try {
            return Files.writeString(directory.resolve("aitta.conf"), text);
        } catch (IOException failure) {
            throw new AssertionError(failure);
        }
    }

    @Test
    void keysMayHaveEightKibibytesUnlessTheLimitIsConfigured() {
        assertThat(Settings.of(Map.of()).limits().maxKeyBytes()).isEqualTo(8 << 10);
        var configured = Settings.of(Map.of("aitta.limits.key-bytes", "2 KiB")).limits();
        assertThat(configured.maxKeyBytes()).isEqualTo(2 << 10);
    }

    @Test
    void eachSizeLimitIsDerivedFromTheOtherLimitAndTheMemory() {
        var raised = Settings.of(Map.of("aitta.limits.value-bytes", "256 MiB")).limits();
        assertThat(raised.requestBytes()).isEqualTo(288 << 20);
        assertThatThrownBy(raised::requireHeap).hasMessageContaining("needs a heap of 8192 MiB");

        var lowered = Settings.of(Map.of("aitta.limits.memory", "32 MiB")).limits();
        assertThat(List.of(lowered.valueBytes(), lowered.requestBytes())).containsExactly(2 << 20, 8 << 20);
    }
}
