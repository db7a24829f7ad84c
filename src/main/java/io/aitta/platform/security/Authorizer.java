package io.aitta.platform.security;

import io.aitta.proto.v1.User;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** Authenticates and authorizes the requests of all ports. Thread-safe, never blocks. */
@FunctionalInterface
public interface Authorizer {
    /** Allows all requests, for ever. */
    Authorizer OPEN = new Authorizer() {
        private final Principal anyone = new Anyone(() -> true);

        @Override
        public Principal caller(@Nullable String authorization) {
            return anyone;
        }

        @Override
        public boolean isOpen() {
            return true;
        }
    };

    /** Whether anybody may do anything now. That can end at any time, also for the callers of open connections. */
    default boolean isOpen() {
        return false;
    }

    /**
     * Returns the caller of a request.
     *
     * @param authorization the value of the header {@code authorization}, such as {@code Bearer TOKEN}; null if it is
     *     missing
     * @throws AccessDenied if there is no token, or it is unknown; with the reason STARTING if the node cannot tell yet
     */
    Principal caller(@Nullable String authorization);

    /**
     * Like {@link #caller(String)}, but a request without the header belongs to the user of the client's certificate. A
     * token always takes precedence, even a wrong one, so that a mistake never runs a request as another user.
     *
     * @param connection null if the client has no certificate
     */
    default Principal caller(@Nullable String authorization, @Nullable TlsConnection connection) {
        return caller(authorization);
    }

    /** The users in this node's token file, one for each line, without their token hashes. */
    default List<User> tokenFileUsers() {
        return List.of();
    }

    /** The users from the cluster's topology that this node accepts, sorted by name, including their token hashes. */
    default List<User> clusterUsers() {
        return List.of();
    }
}
