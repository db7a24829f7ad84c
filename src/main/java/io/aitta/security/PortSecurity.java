package io.aitta.security;

import java.util.Optional;

/**
 * The security settings of a port.
 *
 * @param tls empty if connections are not encrypted
 * @param quotas the per-table rate limits
 */
public record PortSecurity(Authorizer access, AuditLog audit, Optional<Tls> tls, Quotas quotas) {
    /** No protection, for a port that only this machine can reach. */
    public static final PortSecurity NONE =
            new PortSecurity(Authorizer.OPEN, new AuditLog(), Optional.empty(), Quotas.none());

    /** Whether authentication is disabled because no tokens are configured. */
    public boolean isOpen() {
        return access == Authorizer.OPEN;
    }
}
