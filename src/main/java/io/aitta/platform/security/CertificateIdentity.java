package io.aitta.platform.security;

import io.aitta.common.UserSyntax;
import java.security.cert.CertificateParsingException;
import java.security.cert.X509Certificate;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import javax.naming.NamingException;
import javax.naming.ldap.LdapName;
import javax.naming.ldap.Rdn;

/** Reads whom a certificate names. {@link ClientAuthorities} decides whether its issuer may vouch for that name. */
final class CertificateIdentity {
    /** The rules of {@link #of}, for a client whose certificate breaks them. */
    static final String RULES = "the client certificate must have one SPIFFE id, or else one common name. A SPIFFE id"
            + " counts only if it has a path, and its certificate has no other URI and cannot sign certificates or"
            + " revocation lists";

    /** The type of a subject alternative name that is a URI, in RFC 5280. */
    private static final Integer URI_NAME = 6;

    // Bits of the key usage extension, in RFC 5280.
    private static final int KEY_CERT_SIGN = 5;
    private static final int CRL_SIGN = 6;

    private CertificateIdentity() {}

    /**
     * The SPIFFE id, or else {@code CN=} and the common name; empty if the certificate breaks the {@link #RULES}, which
     * for a SPIFFE id are those of the standard X509-SVID, section 5.2. A certificate has only one identity, so that
     * revoking the user of its SPIFFE id does not turn its owner into the user of its common name.
     */
    static Optional<String> of(X509Certificate certificate) {
        try {
            var uris = uris(certificate);
            if (uris.stream().anyMatch(CertificateIdentity::isSpiffeId)) {
                return single(uris).filter(id -> hasPath(id) && !canSign(certificate));
            }
            return single(commonNames(certificate));
        } catch (CertificateParsingException | NamingException malformed) {
            return Optional.empty();
        }
    }

    /** The trust domains of a certificate's SPIFFE ids, such as {@code example.org}. */
    static List<String> trustDomains(X509Certificate certificate) throws CertificateParsingException {
        return uris(certificate).stream()
                .filter(CertificateIdentity::isSpiffeId)
                .map(id -> id.substring(UserSyntax.SPIFFE_PREFIX.length()).split("/", 2)[0])
                .toList();
    }

    private static Optional<String> single(List<String> names) {
        return names.size() == 1 ? Optional.of(names.get(0)) : Optional.empty();
    }

    private static boolean isSpiffeId(String uri) {
        return uri.startsWith(UserSyntax.SPIFFE_PREFIX);
    }

    private static boolean hasPath(String spiffeId) {
        return spiffeId.indexOf('/', UserSyntax.SPIFFE_PREFIX.length()) >= 0;
    }

    private static boolean canSign(X509Certificate certificate) {
        boolean[] usage = certificate.getKeyUsage();
        return certificate.getBasicConstraints() >= 0 || (usage != null && (usage[KEY_CERT_SIGN] || usage[CRL_SIGN]));
    }

    private static List<String> uris(X509Certificate certificate) throws CertificateParsingException {
        return Optional.ofNullable(certificate.getSubjectAlternativeNames()).orElse(List.of()).stream()
                .filter(name -> URI_NAME.equals(name.get(0)))
                .map(name -> String.valueOf(name.get(1)))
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
}
