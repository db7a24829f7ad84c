package io.aitta.client.transport;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.client.Endpoint;
import io.grpc.Metadata;
import io.grpc.Status;
import java.security.cert.CertificateExpiredException;
import javax.net.ssl.SSLHandshakeException;
import org.junit.jupiter.api.Test;

class FailuresTest {
    @Test
    void aCertificateThatHasRunOutIsCalledSo() {
        var handshake = new SSLHandshakeException("PKIX path validation failed");
        handshake.initCause(new CertificateExpiredException("NotAfter: Thu Dec 17 20:10:57 UTC 2026"));
        var status = Status.UNAVAILABLE.withDescription("io exception").withCause(handshake);
        assertThat(Failures.of(status, new Metadata(), false, false, new Endpoint("a", 7400)))
                .hasMessageContaining(
                        "node a:7400 cannot be reached: its certificate has expired (NotAfter: Thu Dec 17");
    }
}
