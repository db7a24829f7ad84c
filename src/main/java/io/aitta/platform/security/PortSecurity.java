package io.aitta.platform.security;

import java.util.List;
import java.util.Optional;

/**
 * The security settings of a port.
 *
 * @param tls empty if connections are not encrypted
 * @param quotas the rate limits of tables and users
 */
public record PortSecurity(Authorizer access, AuditLog audit, Optional<Tls> tls, Quotas quotas) {
    /** No protection, for a port that only this machine can reach. */
    public static final PortSecurity NONE =
            new PortSecurity(Authorizer.OPEN, new AuditLog(), Optional.empty(), Quotas.none());

    /** For a port that only this machine can reach, and that only the holder of the token may use. */
    public static PortSecurity ofToken(String token) {
        String line = TokenFile.line("owner", token, Grant.parse("admin"));
        var access = new TokenAuthorizer(TokenFile.parse(List.of(line), "the port's token"));
        return new PortSecurity(access, new AuditLog(), Optional.empty(), Quotas.none());
    }

    /** Whether authentication is disabled because no tokens are configured. */
    public boolean isOpen() {
        return access.isOpen();
    }
}
