package io.aitta.platform.security;

import io.aitta.platform.config.ConfigException;
import io.aitta.platform.config.ConfigSection;
import io.aitta.platform.config.LocalPaths;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * The PEM files for one kind of connection.
 *
 * @param certificate the node's certificate, followed by any intermediate certificates
 * @param key the private key of the certificate, in PKCS #8 and without a password
 * @param authorities the other side must present a certificate signed by one of these CAs; if absent, none is required
 */
public record TlsFiles(Path certificate, Path key, Optional<Path> authorities) {
    /**
     * Reads the file names from a configuration section.
     *
     * @param name the section's path, for error messages
     * @param mutual whether the other side must present a certificate too, which requires the key {@code authorities}
     * @return empty if the section sets none of the files
     */
    static Optional<TlsFiles> read(ConfigSection section, String name, boolean mutual) {
        String certificate = section.string("certificate");
        String key = section.string("key");
        String authorities = mutual ? section.string("authorities") : "";
        if (certificate.isEmpty() && key.isEmpty() && authorities.isEmpty()) {
            return Optional.empty();
        }
        if (certificate.isEmpty() || key.isEmpty() || mutual && authorities.isEmpty()) {
            throw new ConfigException(name + " must set all of certificate, key" + (mutual ? " and authorities" : "")
                    + ", or none of them");
        }
        return Optional.of(new TlsFiles(
                LocalPaths.of(certificate),
                LocalPaths.of(key),
                mutual ? Optional.of(LocalPaths.of(authorities)) : Optional.empty()));
    }

    List<Path> all() {
        var all = new ArrayList<Path>(List.of(certificate, key));
        authorities.ifPresent(all::add);
        return all;
    }
}
