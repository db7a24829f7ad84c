package io.aitta.redis.port;

import io.aitta.api.ApiException;
import io.aitta.platform.security.AccessDenied;
import io.aitta.platform.security.Authorizer;
import io.aitta.platform.security.PortSecurity;
import io.aitta.platform.security.Principal;
import io.aitta.platform.security.Quotas;
import io.aitta.platform.security.Role;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.port.Command.Permission;
import io.aitta.redis.port.resp.Errors;
import java.util.List;
import java.util.function.Consumer;

/** Authenticates clients, and checks their permissions and quotas. Rejections go to the audit log. Thread-safe. */
public final class Permissions {
    private final PortSecurity protection;

    public Permissions(PortSecurity protection) {
        this.protection = protection;
    }

    /** Whether authentication is disabled because no tokens are configured. */
    public boolean isOpen() {
        return protection.isOpen();
    }

    /** Authenticates a client that has not sent AUTH: by its certificate, or as anyone if no tokens are configured. */
    public void authenticateImplicitly(Client client) {
        try {
            client.caller = isOpen() || hasCertificate(client) ? access().caller(null, client.tls) : null;
        } catch (AccessDenied unknownCertificate) {
            // The client may still send AUTH. Any other command gets the reason from notAuthenticated().
            client.caller = null;
        }
    }

    private static boolean hasCertificate(Client client) {
        return client.tls != null && client.tls.hasCertificate();
    }

    private RedisException notAuthenticated(Request request) {
        if (hasCertificate(request.client)) {
            try {
                access().caller(null, request.client.tls);
            } catch (AccessDenied denied) {
                audit(request.client, request.command.name(), denied);
                return Errors.of(ApiException.of(denied));
            }
        }
        return Errors.of(ApiException.of(ErrorReason.NO_TOKEN, "the client has not authenticated"));
    }

    /** @throws AccessDenied if the token is not known */
    Principal identify(Client client, String token) {
        try {
            return protection.access().caller("Bearer " + token);
        } catch (AccessDenied denied) {
            audit(client, "auth", denied);
            throw denied;
        }
    }

    /**
     * Closes the connection if its token is no longer valid, as Redis does for a deleted user. Also closes it if its
     * subscriptions, its cache or its MONITOR have lost a grant, whose messages would otherwise stop silently. Any thread may call this.
     */
    public void disconnectIfRevoked(Client client, boolean isMonitor) {
        var caller = client.caller;
        if (caller == null || client.outbox.isDisconnected()) {
            return;
        }
        try {
            caller.requireKnown();
            for (var removed : caller.takeRemovedGrants()) {
                if (isMonitor && removed.role() == Role.ADMIN) {
                    caller.require(Role.ADMIN, removed.tables());
                } else if ((client.subscriptionCount() > 0 || client.tracker() != null) && !client.isOnSentinelPort) {
                    caller.require(Role.READ_ONLY, removed.tables(), removed.keyPrefix());
                }
            }
        } catch (AccessDenied denied) {
            protection
                    .audit()
                    .rejected(
                            caller.name(),
                            client.address,
                            "redis connection",
                            denied.reason().name(),
                            denied.logged());
            client.outbox.disconnect();
        }
    }

    public Authorizer access() {
        return protection.access();
    }

    /** @throws RedisException if the client has not authenticated, or lacks the permission for the command */
    void admit(Request request) {
        if (request.command.right() != Permission.OPEN && !(isOpen() && request.client.caller != null)) {
            require(request, caller -> CommandRights.require(caller, request));
        }
    }

    /** @param query checks a permission of the client; throws {@link AccessDenied} if it is missing */
    private void require(Request request, Consumer<Principal> query) {
        // Read the caller once: Waiter.recheckPermissions calls this on another thread, and RESET clears the caller.
        var caller = request.client.caller;
        if (caller == null) {
            throw notAuthenticated(request);
        }
        requireOf(caller, request, query);
    }

    /** Like {@link #require}, for a caller that the request's client is about to become. */
    void requireOf(Principal caller, Request request, Consumer<Principal> query) {
        try {
            query.accept(caller);
        } catch (AccessDenied denied) {
            audit(request.client, request.command.name(), denied);
            throw Errors.of(ApiException.of(denied));
        }
    }

    public void auditChange(Request request, String detail) {
        var client = request.client;
        protection
                .audit()
                .requested(
                        client.authenticatedCaller().name(),
                        client.address,
                        "redis " + request.command.name(),
                        detail,
                        "done");
    }

    private void audit(Client client, String action, AccessDenied denied) {
        var caller = client.caller;
        String who = caller == null ? "-" : caller.name();
        protection
                .audit()
                .rejected(
                        who, client.address, "redis " + action, denied.reason().name(), denied.logged());
    }

    /** @throws RedisException if the quota of the client's table is exhausted */
    void takeQuota(Request request) {
        if (!protection.quotas().isEmpty()) {
            takeQuota(request.client.table, List.of(request));
        }
    }

    /**
     * Charges requests to a table's quota, either all of them or none. It skips requests that were already charged to
     * this table, and commands that need neither the read nor the write permission, such as PING.
     *
     * @throws RedisException if the table's quota is exhausted
     */
    void takeQuota(String table, List<Request> requests) {
        if (protection.quotas().isEmpty()) {
            return;
        }
        int keys = 0;
        int bytes = 0;
        for (var request : requests) {
            if (needsQuota(request) && !table.equals(request.countedFor)) {
                keys += keyCount(request);
                bytes += request.byteCount;
            }
        }
        takeQuota(table, keys, bytes);
        requests.forEach(request -> request.countedFor = table);
    }

    /** @throws RedisException if the table's quota is exhausted */
    public void takeQuota(String table, int keys, int bytes) {
        if (keys > 0 && !protection.quotas().isEmpty()) {
            protection.quotas().take("", table, keys, bytes).ifPresent(exceeded -> {
                throw Errors.of(ApiException.of(
                        ErrorReason.QUOTA_EXCEEDED,
                        exceeded.subject() + " exceed its quota per second; try again in " + exceeded.waitMillis()
                                + " ms"));
            });
        }
    }

    /** Charges a request to the quota of its user: see {@link Quotas#reserveForUser}. The request may be invalid. */
    long reserveUserQuota(Request request) {
        var caller = request.client.caller;
        if (caller == null || !protection.quotas().limitsUser(caller.name()) || !needsQuota(request)) {
            return 0;
        }
        int keys;
        try {
            keys = request.command.takes(request.size()) ? keyCount(request) : 1;
        } catch (RedisException malformed) {
            // The client gets this error when the request is planned.
            keys = 1;
        }
        return protection.quotas().reserveForUser(caller.name(), keys, request.byteCount);
    }

    private static boolean needsQuota(Request request) {
        return request.command.right() == Permission.READ || request.command.right() == Permission.WRITE;
    }

    private static int keyCount(Request request) {
        return Math.max(1, request.command.keysOf(request).size());
    }
}
