package io.aitta.security;

import io.aitta.proto.v1.User;
import java.util.List;

/** Authenticates and authorizes the requests of all ports. Thread-safe, never blocks. */
@FunctionalInterface
public interface Authorizer {
    /** Allows all requests. Used if no tokens are configured. */
    Authorizer OPEN = authorization -> new Principal() {
        @Override
        public String name() {
            return "anyone";
        }

        @Override
        public void requireKnown() {}

        @Override
        public void require(Role role, String table) {}

        @Override
        public void requireEverywhere(Role role) {}

        @Override
        public void requireScripts() {}
    };

    /**
     * Returns the caller of a request.
     *
     * @param authorization the value of the header {@code authorization}, such as {@code Bearer TOKEN}; null if it is
     *     missing
     * @throws AccessDenied if there is no token, or it is unknown; with the reason STARTING if the node cannot tell yet
     */
    Principal caller(String authorization);

    /** The users of this node's token file: one for each line, without its hash. */
    default List<User> tokenFileUsers() {
        return List.of();
    }

    /** The users of the cluster that this node accepts, sorted by name. They have the hashes of their tokens. */
    default List<User> clusterUsers() {
        return List.of();
    }
}
