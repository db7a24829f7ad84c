package io.aitta.platform.security;

import io.aitta.common.UserSyntax;
import io.aitta.proto.v1.ErrorReason;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;
import java.util.stream.Stream;
import javax.naming.NamingException;
import javax.naming.ldap.LdapName;
import javax.naming.ldap.Rdn;

/**
 * The certificate that a client has proved to own in its TLS handshake. It can become invalid while the connection is
 * open: by expiring, or because its authority is removed. Thread-safe.
 */
final class ClientCertificate {
    /** The type of a subject alternative name that is a URI, in RFC 5280. */
    private static final Integer URI_NAME = 6;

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
        identity = identityOf(chain[0]);
        expiresMillis = Stream.of(chain)
                .mapToLong(certificate -> certificate.getNotAfter().toInstant().toEpochMilli())
                .min()
                .orElseThrow();
    }

    /**
     * The SPIFFE id, or else {@code CN=} and the common name; empty if there is none, or several. A certificate has only
     * one identity, so that revoking the user of its SPIFFE id does not turn its owner into the user of its common name.
     */
    Optional<String> identity() {
        return identity;
    }

    private static Optional<String> identityOf(X509Certificate certificate) {
        try {
            var identities = spiffeIds(certificate);
            if (identities.isEmpty()) {
                identities = commonNames(certificate);
            }
            return identities.size() == 1 ? Optional.of(identities.get(0)) : Optional.empty();
        } catch (CertificateException | NamingException malformed) {
            return Optional.empty();
        }
    }

    private static List<String> spiffeIds(X509Certificate certificate) throws CertificateException {
        return Optional.ofNullable(certificate.getSubjectAlternativeNames()).orElse(List.of()).stream()
                .filter(name -> URI_NAME.equals(name.get(0)))
                .map(name -> String.valueOf(name.get(1)))
                .filter(uri -> uri.startsWith(UserSyntax.SPIFFE_PREFIX))
                .toList();
    }

    private static List<String> commonNames(X509Certificate certificate) throws NamingException {
        var names = new ArrayList<String>();
        for (Rdn part : new LdapName(certificate.getSubjectX500Principal().getName()).getRdns()) {
            var values = part.toAttributes().get("CN");
            for (int i = 0; values != null && i < values.size(); i++) {
                if (!(values.get(i) instanceof String name)) {
                    return List.of();
                }
                names.add(UserSyntax.COMMON_NAME_PREFIX + name);
            }
        }
        return List.copyOf(names);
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
