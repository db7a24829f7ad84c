package io.aitta.api.http;

import io.aitta.api.ApiException;
import io.aitta.common.OutsideText;
import io.aitta.platform.security.Authorizer;
import io.aitta.proto.v1.ErrorReason;
import java.net.InetAddress;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import org.apache.pekko.http.javadsl.model.AttributeKeys;
import org.apache.pekko.http.javadsl.model.HttpRequest;
import org.apache.pekko.http.javadsl.model.RemoteAddress;
import org.apache.pekko.http.javadsl.model.headers.Host;

/**
 * The access rules for a node without tokens. Local callers may do everything, and remote callers may only use the
 * health checks. Requests that other sites make through a local browser are detected by their host name and rejected.
 *
 * @param ownHosts the names and addresses of this node
 * @param everyone whether remote callers have the same rights as local ones
 */
public record LoopbackGuard(List<String> ownHosts, boolean everyone) implements HttpGuard {
    private static final Pattern ADDRESS = Pattern.compile("[0-9.]+|\\[?[0-9a-fA-F:.]*:[0-9a-fA-F:.]*]?");

    private static final String ANYONE = Authorizer.OPEN.caller(null).name();

    public LoopbackGuard(String ownHost) {
        this(List.of(ownHost), false);
    }

    @Override
    public Verdict judge(HttpRequest request, RequestedAction wanted) {
        return new Verdict(ANYONE, rejection(request, wanted));
    }

    private Optional<ApiException> rejection(HttpRequest request, RequestedAction wanted) {
        if (wanted.need() == RequiredPermission.NOTHING) {
            return Optional.empty();
        }
        boolean isLocal = request.getAttribute(AttributeKeys.remoteAddress)
                .flatMap(RemoteAddress::getAddress)
                .filter(InetAddress::isLoopbackAddress)
                .isPresent();
        if (!isLocal && !everyone) {
            return Optional.of(ApiException.of(
                    ErrorReason.NOT_ON_LOOPBACK,
                    "without tokens, this port serves only clients on its own machine, except at /startup, /ready and"
                            + " /alive"));
        }
        // Another site may have pointed its own host name at this address (DNS rebinding).
        return request.getHeader(Host.class)
                .map(host -> host.host().address())
                .filter(host -> !isOurs(host))
                .map(host -> ApiException.of(
                        ErrorReason.HOST_NOT_ALLOWED,
                        "the host name '" + OutsideText.name(host)
                                + "' is not accepted; use an IP address, localhost or "
                                + String.join(" or ", ownHosts)));
    }

    private boolean isOurs(String host) {
        return host.isEmpty()
                || host.equalsIgnoreCase("localhost")
                || ownHosts.stream().anyMatch(host::equalsIgnoreCase)
                || ADDRESS.matcher(host).matches();
    }
}
