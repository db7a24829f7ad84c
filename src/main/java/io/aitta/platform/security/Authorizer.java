package io.aitta.platform.security;

import com.google.protobuf.ByteString;
import io.aitta.common.keys.KeyPrefixes;
import io.aitta.proto.v1.User;
import java.util.List;
import org.jspecify.annotations.Nullable;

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
        public User describe() {
            return User.newBuilder()
                    .setName(name())
                    .addGrants(Role.ADMIN.word())
                    .build();
        }

        @Override
        public void requireKnown() {}

        @Override
        public void require(Role role, String table, ByteString key) {}

        @Override
        public boolean has(Role role, String table, ByteString key) {
            return true;
        }

        @Override
        public KeyPrefixes keys(Role role, String table) {
            return KeyPrefixes.ALL;
        }

        @Override
        public void requireFlush(String table) {}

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
