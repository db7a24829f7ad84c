package io.aitta.node;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.common.NodeId;
import io.aitta.platform.config.TestSettings;
import io.aitta.platform.security.Security;
import io.aitta.platform.security.TestCa;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The metrics of certificates, from real files. */
class CertificateMetersTest {
    private static final String EXPIRY = "aitta.certificate.expiry.timestamp.seconds";
    private static final String DUE = "aitta.certificate.renewal.due";

    private final Instant now = Instant.now().truncatedTo(ChronoUnit.SECONDS);
    private final MeterRegistry registry = new SimpleMeterRegistry();

    @TempDir
    private Path dir;

    @Test
    void theMetersFollowReloadsAndTheAuthorityInUse() throws IOException {
        var old = TestCa.valid(dir.resolve("old"), day(-300), day(5)).node("n1=127.0.0.1", day(-80), day(4));
        var next = TestCa.valid(dir.resolve("next"), day(-1), day(900)).node("n1=127.0.0.1", day(-1), day(2));
        install("ca.crt", old.authority(), next.authority());
        install("n1.crt", old.certificate("n1"));
        install("n1.key", old.key("n1"));

        try (var security = Security.open(
                TestSettings.with(Map.of(
                        "aitta.security.tls.certificate", old.certificate("n1").toString(),
                        "aitta.security.tls.key", old.key("n1").toString(),
                        "aitta.security.node-tls.certificate",
                                dir.resolve("n1.crt").toString(),
                        "aitta.security.node-tls.key", dir.resolve("n1.key").toString(),
                        "aitta.security.node-tls.authorities",
                                dir.resolve("ca.crt").toString(),
                        "aitta.security.reload-interval", "100ms")),
                System::currentTimeMillis)) {
            new NodeMeters(registry, new NodeId("n1"), null).ofCertificates(security::certificates);
            assertCertificate("node-tls", day(4), true);
            assertCertificate("node-ca", day(5), true);

            install("n1.crt", next.certificate("n1"));
            install("n1.key", next.key("n1"));
            Await.until("the files are reloaded", Duration.ofSeconds(20), () -> value(DUE, "node-ca") == 0);
            // Two days are most of this one's lifetime.
            assertCertificate("node-tls", day(2), false);
            assertCertificate("node-ca", day(900), false);
            assertCertificate("tls", day(4), true);
        }
    }

    private void assertCertificate(String use, Instant expires, boolean isDue) {
        assertThat(value(EXPIRY, use)).as(use).isEqualTo(expires.getEpochSecond());
        assertThat(value(DUE, use)).as(use).isEqualTo(isDue ? 1 : 0);
    }

    private double value(String name, String use) {
        return registry.get(name).tag("use", use).gauge().value();
    }

    private Instant day(int fromNow) {
        return now.plus(Duration.ofDays(fromNow));
    }

    private void install(String name, Path... parts) throws IOException {
        var text = new StringBuilder();
        for (Path part : parts) {
            text.append(Files.readString(part));
        }
        Files.move(Files.writeString(dir.resolve("new"), text), dir.resolve(name), StandardCopyOption.ATOMIC_MOVE);
    }
}
