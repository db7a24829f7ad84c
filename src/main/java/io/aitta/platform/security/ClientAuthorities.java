package io.aitta.platform.security;

import io.aitta.platform.config.ConfigException;
import java.nio.file.Path;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.util.List;
import javax.net.ssl.X509TrustManager;

/**
 * The authorities whose certificates identify users ({@code tls.client-authorities}). They must be separate from the
 * authorities of the nodes, because anyone with a node's certificate can join the cluster. Immutable.
 */
final class ClientAuthorities implements X509TrustManager {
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
        trust.checkClientTrusted(chain, authType);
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
