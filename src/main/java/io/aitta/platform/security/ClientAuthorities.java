package io.aitta.platform.security;

import io.aitta.platform.config.ConfigException;
import java.io.IOException;
import java.nio.file.Path;
import java.security.cert.CertificateException;
import java.security.cert.X509CertSelector;
import java.security.cert.X509Certificate;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import javax.net.ssl.X509TrustManager;

/**
 * The authorities whose certificates identify users ({@code tls.client-authorities}). They must be separate from the
 * authorities of the nodes, because anyone with a node's certificate can join the cluster. Immutable.
 *
 * <p>An authority with a SPIFFE id belongs to the trust domain of that id, and vouches only for SPIFFE ids in that
 * domain. The other authorities vouch for common names, and for the trust domains that have no authority of their own.
 */
final class ClientAuthorities implements X509TrustManager {
    private static final String NAME_CONSTRAINTS = "2.5.29.30";

    private final Path file;
    private final List<X509Certificate> authorities;
    private final X509TrustManager trust;

    /** @throws ConfigException if the file is invalid */
    ClientAuthorities(Path file) {
        this.file = file;
        authorities = Pem.certificates(file);
        trust = Tls.trustManager(authorities);
    }

    Path file() {
        return file;
    }

    /**
     * @param ofNodes the authorities for nodes, from {@code nodesFile}
     * @param nodeChain this node's certificate for other nodes, with its intermediate certificates
     * @throws ConfigException if one certificate could be valid for both a client and a node
     */
    void requireSeparateFrom(Path nodesFile, List<X509Certificate> ofNodes, List<X509Certificate> nodeChain) {
        boolean sharesKey = authorities.stream()
                .map(X509Certificate::getPublicKey)
                .anyMatch(key ->
                        ofNodes.stream().anyMatch(other -> other.getPublicKey().equals(key)));
        if (sharesKey
                || hasSignedAny(ofNodes, authorities)
                || hasSignedAny(authorities, ofNodes)
                || hasSignedAny(authorities, nodeChain)) {
            throw new ConfigException("the authorities for clients in " + file + " overlap with those for nodes in "
                    + nodesFile + ", so a client could join the cluster. Use two authorities, neither of which has"
                    + " signed the other");
        }
    }

    private static boolean hasSignedAny(List<X509Certificate> issuers, List<X509Certificate> certificates) {
        return issuers.stream()
                .anyMatch(issuer -> certificates.stream().anyMatch(certificate -> Tls.hasSigned(issuer, certificate)));
    }

    /**
     * Checks that a peer on a port for nodes has no client's certificate. {@link #requireSeparateFrom} sees only the two
     * files, but a peer can present an intermediate certificate that links a client authority to a node authority.
     */
    void requireNoClient(X509Certificate[] chain) throws CertificateException {
        if (hasSignedAny(authorities, List.of(chain))) {
            throw new CertificateException("this is the certificate of a client, not of a node");
        }
    }

    @Override
    public void checkClientTrusted(X509Certificate[] chain, String authType) throws CertificateException {
        // Java skips this check for a certificate that is itself trusted.
        for (X509Certificate certificate : chain) {
            certificate.checkValidity();
        }
        var entitled = entitledToIssue(chain[0]);
        if (entitled.isEmpty()) {
            throw new CertificateException("no authority in " + file
                    + " may issue the names of this certificate, because of its trust domain or its name constraints");
        }
        (entitled.equals(authorities) ? trust : Tls.trustManager(entitled)).checkClientTrusted(chain, authType);
    }

    /** The authorities that may vouch for the names in a client's certificate, whichever of them has signed it. */
    private List<X509Certificate> entitledToIssue(X509Certificate client) throws CertificateException {
        var domains = CertificateIdentity.trustDomains(client);
        var ofDomain = new ArrayList<X509Certificate>();
        var general = new ArrayList<X509Certificate>();
        for (var authority : authorities) {
            var own = CertificateIdentity.trustDomains(authority);
            if (own.isEmpty()) {
                general.add(authority);
            } else if (!Collections.disjoint(own, domains)) {
                ofDomain.add(authority);
            }
        }
        return (ofDomain.isEmpty() ? general : ofDomain)
                .stream().filter(authority -> permitsNames(authority, client)).toList();
    }

    /** Java's path validation applies the name constraints of intermediate certificates, but not those of a trusted one. */
    private static boolean permitsNames(X509Certificate authority, X509Certificate client) {
        byte[] extension = authority.getExtensionValue(NAME_CONSTRAINTS);
        if (extension == null) {
            return true;
        }
        // The value is inside a DER octet string: a tag, and a length that is one byte, or 0x80 + n followed by n
        // bytes.
        int headerBytes = 2 + (extension[1] < 0 ? extension[1] & 0x7f : 0);
        var selector = new X509CertSelector();
        try {
            selector.setNameConstraints(Arrays.copyOfRange(extension, headerBytes, extension.length));
            return selector.match(client);
        } catch (IOException | RuntimeException unsupported) {
            // RFC 5280, 4.2.1.10: a name whose constraint cannot be evaluated is rejected, such as a URI without a host
            // name.
            return false;
        }
    }

    @Override
    public void checkServerTrusted(X509Certificate[] chain, String authType) throws CertificateException {
        throw new CertificateException("these authorities are only for clients");
    }

    @Override
    public X509Certificate[] getAcceptedIssuers() {
        return trust.getAcceptedIssuers();
    }
}
