package io.aitta.client.transport;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.client.AittaException.OutcomeUnknown;
import io.aitta.client.AittaException.Unavailable;
import io.aitta.client.Endpoint;
import io.aitta.proto.v1.CallError;
import io.grpc.Metadata;
import io.grpc.Status;
import io.grpc.internal.GrpcUtil;
import java.security.cert.CertificateExpiredException;
import javax.net.ssl.SSLHandshakeException;
import org.junit.jupiter.api.Test;

class FailuresTest {
    @Test
    void anExpiredCertificateIsReportedAsExpired() {
        var handshake = new SSLHandshakeException("PKIX path validation failed");
        handshake.initCause(new CertificateExpiredException("NotAfter: Thu Dec 17 20:10:57 UTC 2026"));
        var status = Status.UNAVAILABLE.withDescription("io exception").withCause(handshake);
        assertThat(Failures.of(status, new Metadata(), false, false, new Endpoint("a", 7400)))
                .hasMessageContaining(
                        "node a:7400 cannot be reached: its certificate has expired (NotAfter: Thu Dec 17");
    }

    @Test
    void aReasonThatTheClientDoesNotKnowIsNotLost() {
        var node = new Endpoint("a", 7400);
        var error = CallError.newBuilder()
                .setCode(Status.Code.UNAUTHENTICATED.value())
                .setMessage("no");

        assertThat(Failures.of(error.build(), false, node, null)).hasMessageContaining("UNAUTHENTICATED");
        assertThat(Failures.of(error.setReason("OF_A_NEWER_NODE").build(), false, node, null))
                .hasMessageContaining("OF_A_NEWER_NODE");
    }

    @Test
    void tooManyPingsCountsAsALostConnectionAndNotAsARejection() {
        var goAway = GrpcUtil.Http2Error.ENHANCE_YOUR_CALM.status().augmentDescription("debug data: too_many_pings");
        var node = new Endpoint("a", 7400);

        assertThat(Failures.of(goAway, new Metadata(), true, false, node)).isInstanceOf(Unavailable.class);
        assertThat(Failures.of(goAway, new Metadata(), true, true, node)).isInstanceOf(OutcomeUnknown.class);
    }
}
