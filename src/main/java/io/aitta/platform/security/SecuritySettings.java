package io.aitta.platform.security;

import io.aitta.platform.config.ConfigException;
import io.aitta.platform.config.ConfigSection;
import io.aitta.platform.config.LocalPaths;
import io.aitta.platform.config.Settings;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;

/**
 * The section {@code aitta.security}.
 *
 * @param insecure whether other machines may reach a node that is not protected
 * @param tokens the file of tokens; if absent, all requests are allowed
 * @param tls for the ports that clients use: gRPC, HTTP and Redis; empty if they are not encrypted
 * @param issuers the authorities that clients trust, to validate the certificate of {@code tls}; empty if not known
 * @param clientAuthorities the authorities whose certificates identify users; empty if clients are not asked for any
 * @param nodeTls for connections between nodes; empty if they are not encrypted
 * @param reloadInterval how often the files are checked for changes
 * @param maxUserStaleness for how long a node that is cut off accepts the cluster's users
 */
public record SecuritySettings(
        boolean insecure,
        Optional<Path> tokens,
        Optional<TlsFiles> tls,
        Optional<Path> issuers,
        Optional<Path> clientAuthorities,
        Optional<TlsFiles> nodeTls,
        Duration reloadInterval,
        Duration maxUserStaleness) {
    private static final String SECTION = "aitta.security";

    public SecuritySettings {
        if (clientAuthorities.isPresent() && (tls.isEmpty() || tokens.isEmpty())) {
            throw new ConfigException(SECTION + ".tls.client-authorities needs tls.certificate, and a token-file with"
                    + " the first administrator; without that file, anybody may do anything");
        }
    }

    /** @throws ConfigException if a setting is invalid; the message names its key */
    public static SecuritySettings read(Settings settings) {
        ConfigSection section = settings.section(SECTION);
        return new SecuritySettings(
                section.flag("insecure"),
                file(section.string("token-file")),
                TlsFiles.read(settings.section(SECTION + ".tls"), SECTION + ".tls", false),
                file(settings.section(SECTION + ".tls").string("issuers")),
                file(settings.section(SECTION + ".tls").string("client-authorities")),
                TlsFiles.read(settings.section(SECTION + ".node-tls"), SECTION + ".node-tls", true),
                section.duration("reload-interval", Duration.ofMillis(100), Duration.ofHours(1)),
                section.duration("max-user-staleness", Duration.ofSeconds(5), Duration.ofDays(365)));
    }

    private static Optional<Path> file(String name) {
        return name.isEmpty() ? Optional.empty() : Optional.of(LocalPaths.of(name));
    }
}
