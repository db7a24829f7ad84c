package io.aitta.platform.security;

import io.aitta.proto.v1.User;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The authorizer of a node without a token file. It is open only while the cluster has no users, so a setting that was
 * forgotten on one node does not expose a protected cluster.
 */
final class OpenUntilUsers implements Authorizer {
    private final TokenAuthorizer users;
    private final Principal anyone = new Anyone(this::isOpen);

    /** @param users has no token file, and is kept up to date with the cluster's users */
    OpenUntilUsers(TokenAuthorizer users) {
        this.users = users;
    }

    @Override
    public boolean isOpen() {
        return users.clusterUsers().isEmpty();
    }

    @Override
    public Principal caller(@Nullable String authorization) {
        return caller(authorization, null);
    }

    @Override
    public Principal caller(@Nullable String authorization, @Nullable TlsConnection connection) {
        return isOpen() ? anyone : users.caller(authorization, connection);
    }

    @Override
    public List<User> clusterUsers() {
        return users.clusterUsers();
    }
}
