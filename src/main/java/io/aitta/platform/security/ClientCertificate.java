package io.aitta.platform.security;

import io.aitta.proto.v1.ErrorReason;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.time.Instant;
import java.util.Optional;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * The certificate that a client has proved to own in its TLS handshake. It can become invalid while the connection is
 * open: by expiring, or because its authority is removed. Thread-safe.
 */
final class ClientCertificate {
    private record Verdict(ClientAuthorities by, boolean isTrusted) {}

    private final X509Certificate[] chain;
    private final Supplier<ClientAuthorities> authorities;
    private final long expiresMillis;
    private final Optional<String> identity;
    private volatile Verdict verdict;
    private volatile boolean hasExpired;

    /**
     * @param acceptedBy the authorities that have verified the chain in the handshake
     * @param authorities returns those in use now
     */
    ClientCertificate(X509Certificate[] chain, ClientAuthorities acceptedBy, Supplier<ClientAuthorities> authorities) {
        this.chain = chain;
        this.authorities = authorities;
        verdict = new Verdict(acceptedBy, true);
        identity = CertificateIdentity.of(chain[0]);
        expiresMillis = Stream.of(chain)
                .mapToLong(certificate -> certificate.getNotAfter().toInstant().toEpochMilli())
                .min()
                .orElseThrow();
    }

    /** See {@link CertificateIdentity#of}. */
    Optional<String> identity() {
        return identity;
    }

    /** Whether the connection may stay open. Cheap, except for the first call after the authorities were reloaded. */
    boolean isValid() {
        return !hasExpired && System.currentTimeMillis() <= expiresMillis && isTrusted();
    }

    /**
     * @param nowMillis the cluster's time. The handshake has used the machine's clock, which may be behind
     * @throws AccessDenied if the certificate has expired, or is no longer trusted
     */
    void requireValid(long nowMillis) {
        if (nowMillis > expiresMillis) {
            hasExpired = true;
        }
        if (hasExpired || !isTrusted()) {
            throw new AccessDenied(
                    ErrorReason.STALE_CERTIFICATE,
                    "the client certificate of this connection "
                            + (hasExpired
                                    ? "expired at " + Instant.ofEpochMilli(expiresMillis)
                                    : "is from an authority that is no longer trusted")
                            + "; connect again with a new one");
        }
    }

    private boolean isTrusted() {
        var now = authorities.get();
        var last = verdict;
        if (last.by() != now) {
            try {
                now.checkClientTrusted(chain, chain[0].getPublicKey().getAlgorithm());
                last = new Verdict(now, true);
            } catch (CertificateException untrusted) {
                last = new Verdict(now, false);
            }
            verdict = last;
        }
        return last.isTrusted();
    }
}
