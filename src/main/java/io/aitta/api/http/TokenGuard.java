package io.aitta.api.http;

import io.aitta.api.ApiException;
import io.aitta.platform.security.AccessDenied;
import io.aitta.platform.security.Authorizer;
import io.aitta.platform.security.Principal;
import io.aitta.platform.security.TlsConnection;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.Locale;
import java.util.Optional;
import org.apache.pekko.http.javadsl.model.HttpRequest;
import org.jspecify.annotations.Nullable;

/**
 * The guard of a cluster with tokens. It identifies the caller, whose grants then decide as they do on the gRPC port. If
 * the port listens only on loopback, the state of the cluster can be read without a token.
 *
 * <p>The token comes as {@code Bearer}, or as the password of {@code Basic}, which browsers can send.
 */
public final class TokenGuard implements HttpGuard {
    private static final int MAX_ENCODED = 2_048;

    private final Authorizer access;
    /**
     * Decides which local callers may read the cluster's state without a token; empty if a token is always required.
     */
    private final Optional<HttpGuard> loopbackGuard;

    /**
     * For a port that listens only on loopback.
     *
     * @param ownHost the host name of this node
     */
    public TokenGuard(Authorizer access, String ownHost) {
        this.access = access;
        this.loopbackGuard = Optional.of(new LoopbackGuard(ownHost));
    }

    /**
     * For a port that other machines can reach. A caller's loopback address proves nothing there: port forwarding and
     * sidecar proxies give one to remote callers.
     */
    public TokenGuard(Authorizer access) {
        this.access = access;
        this.loopbackGuard = Optional.empty();
    }

    @Override
    public Verdict judge(HttpRequest request, RequestedAction wanted) {
        if (wanted.need() == RequiredPermission.NOTHING) {
            return Verdict.admitted(UNKNOWN_CALLER);
        }
        try {
            Principal caller = access.caller(authorization(request), TlsConnection.of(request));
            return new Verdict(caller.name(), rejection(caller, wanted), () -> rejection(caller, wanted), caller);
        } catch (AccessDenied denied) {
            boolean isOpen = wanted.need() == RequiredPermission.READ
                    && loopbackGuard
                            .filter(guard ->
                                    guard.judge(request, wanted).rejection().isEmpty())
                            .isPresent();
            return isOpen
                    ? Verdict.admitted(UNKNOWN_CALLER)
                    : Verdict.rejected(UNKNOWN_CALLER, ApiException.of(denied));
        }
    }

    private static Optional<ApiException> rejection(Principal caller, RequestedAction wanted) {
        try {
            wanted.permission().accept(caller);
            return Optional.empty();
        } catch (AccessDenied denied) {
            return Optional.of(ApiException.of(denied));
        }
    }

    /**
     * Returns the token as {@code Bearer TOKEN}, even if it came as the password of {@code Basic}; null if there is
     * none.
     */
    private static @Nullable String authorization(HttpRequest request) {
        String header =
                request.getHeader("authorization").map(found -> found.value()).orElse(null);
        if (header == null || !header.toLowerCase(Locale.ROOT).startsWith("basic ") || header.length() > MAX_ENCODED) {
            return header;
        }
        try {
            String userAndPassword = new String(
                    Base64.getDecoder()
                            .decode(header.substring("basic ".length()).strip()),
                    StandardCharsets.UTF_8);
            return "Bearer " + userAndPassword.substring(userAndPassword.indexOf(':') + 1);
        } catch (IllegalArgumentException garbage) {
            // Not null, or the request would run as the user of the client's certificate.
            return "";
        }
    }
}
