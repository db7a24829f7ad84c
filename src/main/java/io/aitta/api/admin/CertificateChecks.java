package io.aitta.api.admin;

import static io.aitta.proto.v1.CheckKind.CHECK_KIND_CERTIFICATE;
import static io.aitta.proto.v1.CheckVerdict.CHECK_VERDICT_CRITICAL;
import static io.aitta.proto.v1.CheckVerdict.CHECK_VERDICT_DEGRADED;

import io.aitta.common.NodeId;
import io.aitta.proto.record.v1.NodeReport;
import io.aitta.proto.v1.CertificateExpiry;
import io.aitta.proto.v1.NodeVitals;
import java.time.Instant;
import java.util.Collections;
import java.util.HashSet;

/** The rules of {@code aitta check} for certificates and the other security files. */
record CertificateChecks(ClusterState cluster, Findings findings) {
    /**
     * Reports certificates that are due for renewal. A node whose own certificate has expired cannot reconnect after a
     * restart, so that finding is critical and is reported even without {@code withAdvice}.
     */
    void certificates(NodeVitals vitals, boolean withAdvice) {
        var reported = new HashSet<String>();
        for (CertificateExpiry certificate : vitals.getCertificatesList()) {
            boolean isAuthority = certificate.getUse().equals("node-ca");
            boolean hasExpired = certificate.getNotAfterMillis() < cluster.nowMillis();
            boolean isCritical = hasExpired && !isAuthority;
            // Report each file once: the same certificate often serves both clients and other nodes.
            if (certificate.getRenewalDue() && (isCritical || withAdvice) && reported.add(certificate.getFile())) {
                findings.about(
                        isCritical ? CHECK_VERDICT_CRITICAL : CHECK_VERDICT_DEGRADED,
                        CHECK_KIND_CERTIFICATE,
                        vitals.getNode(),
                        "has a " + (isAuthority ? "CA certificate" : "certificate")
                                + (hasExpired ? " that expired at " : " that expires at ")
                                + Instant.ofEpochMilli(certificate.getNotAfterMillis()) + ". Replace "
                                + certificate.getFile() + "; the node reloads it without a restart");
            }
        }
    }

    /** Open connections hide these problems until a node restarts, so the findings also stop a rolling restart. */
    void securityFiles(NodeId node, NodeReport report) {
        var security = report.getSecurity();
        for (String problem : security.getUnusableFilesList()) {
            findings.about(
                    CHECK_VERDICT_DEGRADED,
                    CHECK_KIND_CERTIFICATE,
                    node.value(),
                    "has an unusable file: " + problem + ". Correct the file; the node reloads it without a restart");
        }
        var rejecting = cluster.reports().nodes().entrySet().stream()
                .filter(other -> !other.getKey().equals(node) && rejects(other.getValue(), report))
                .map(other -> other.getKey().value())
                .sorted()
                .toList();
        if (!rejecting.isEmpty()) {
            findings.about(
                    CHECK_VERDICT_DEGRADED,
                    CHECK_KIND_CERTIFICATE,
                    node.value(),
                    "has a certificate whose authority is not trusted by " + String.join(", ", rejecting)
                            + ", so new connections fail. Add that authority to node-tls.authorities on all nodes");
        }
    }

    /** Whether a node would reject the certificate of a peer. False if either of them reports no keys. */
    private static boolean rejects(NodeReport node, NodeReport peer) {
        var trusted = node.getSecurity().getTrustedKeysList();
        var chain = peer.getSecurity().getChainKeysList();
        return !trusted.isEmpty() && !chain.isEmpty() && Collections.disjoint(trusted, chain);
    }
}
