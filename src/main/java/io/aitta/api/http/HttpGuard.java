package io.aitta.api.http;

import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.platform.security.Principal;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.apache.pekko.http.javadsl.model.HttpRequest;

/**
 * Decides whether an HTTP request is allowed. It is called once for every request, before anything else is done with
 * it. Thread-safe; never blocks.
 */
public interface HttpGuard {
    /** The kind of permission that a request needs. */
    enum RequiredPermission {
        /** No permission: health checks, and pages without data. */
        NOTHING,
        /** Read the cluster's state: topology, settings, metrics. */
        READ,
        /** Read keys and values of a table. */
        READ_DATA,
        /** Write and delete keys of a table. */
        WRITE_DATA,
        /** Read data that only administrators may see, such as users or parts of keys. */
        READ_AS_ADMIN,
        /** Change the cluster, or this node. */
        CHANGE
    }

    /**
     * The action that a request asks for.
     *
     * @param action the action's name in the audit log, such as {@code DrainNode}; the URL path if the request matches
     *     no API operation
     * @param permission throws {@link io.aitta.platform.security.AccessDenied} if the request line shows that a caller
     *     lacks a grant. {@link ApiServer} checks the keys and the body later
     */
    record RequestedAction(RequiredPermission need, String action, Consumer<Principal> permission) {}

    /**
     * The authorization decision for a request.
     *
     * @param who the caller's name for the audit log, or {@link #UNKNOWN_CALLER} if the caller was not identified
     * @param rejection UNAUTHENTICATED if a token might help, PERMISSION_DENIED if not; empty if the request is allowed
     * @param recheck returns the rejection that the same request would get now; must be cheap
     * @param caller whose grants apply to the rest of the request
     */
    record Verdict(
            String who, Optional<ApiException> rejection, Supplier<Optional<ApiException>> recheck, Principal caller) {
        /** A decision that never changes, and that does not depend on grants. */
        public Verdict(String who, Optional<ApiException> rejection) {
            this(who, rejection, () -> rejection, Call.UNRESTRICTED);
        }

        static Verdict admitted(String who) {
            return new Verdict(who, Optional.empty());
        }

        static Verdict rejected(String who, ApiException why) {
            return new Verdict(who, Optional.of(why));
        }
    }

    String UNKNOWN_CALLER = "-";

    /**
     * Authorizes a request.
     *
     * @param request the request, whose body must not be read. The caller's address is in its attribute
     *     {@code remoteAddress}
     */
    Verdict judge(HttpRequest request, RequestedAction wanted);
}
