package io.aitta.redis.port;

import io.aitta.api.Call;
import io.aitta.api.Routing;
import io.aitta.api.TableRoutes;
import io.aitta.platform.config.LimitSettings;
import io.aitta.platform.config.SentinelSettings;
import io.aitta.proto.v1.Admin;
import io.aitta.redis.port.push.KeyspaceNotifications;
import io.aitta.redis.port.push.Subscriptions;
import io.aitta.redis.port.push.Tracking;
import io.aitta.redis.scripts.ScriptRegistry;

/**
 * The parts of the node and of its Redis port that commands use. Thread-safe.
 */
public record Services(
        NodeServices node,
        Permissions permissions,
        Clients clients,
        ScanCursors cursors,
        ScriptRegistry scripts,
        FragmentSender fragments,
        Subscriptions subscriptions,
        KeyspaceNotifications notifications,
        Tracking tracking,
        Monitors monitors,
        Statistics statistics,
        SentinelSettings sentinel) {
    /** The services for the Sentinel port, whose subscribers get no messages of applications. */
    public Services forSentinelPort() {
        return new Services(
                node,
                permissions,
                clients,
                cursors,
                scripts,
                fragments,
                Subscriptions.ofSentinelPort(),
                notifications,
                tracking,
                new Monitors(),
                statistics,
                sentinel);
    }

    public LimitSettings limits() {
        return node.admission().limits();
    }

    public Routing routing() {
        return node.routing();
    }

    /**
     * Whether the node has no topology yet, and so can serve no data. A restarted node has its topology on disk, and
     * tries each command: the command may be forwarded, or wait for a primary.
     */
    public boolean isLoading() {
        return node.topology().current().getEpoch() == 0;
    }

    /** @throws io.aitta.api.ApiException if there is no such table */
    TableRoutes table(String name) {
        return routing().now().table(name);
    }

    /** The deadline of a command that starts now, on the {@link System#nanoTime} clock. */
    public long deadline() {
        return System.nanoTime() + node.deadline().get().toNanos();
    }

    /** The admin API for one call, whose deadline starts now. The caller must check the client's permissions. */
    public Admin admin() {
        return node.admin().apply(Call.ofOtherPort(deadline()).by(Call.UNRESTRICTED));
    }

    /** Ends a client's blocking command, MONITOR, tracking and subscriptions. */
    void release(Client client) {
        Waiter.unblock(client, Reply.NONE);
        monitors.remove(client);
        tracking.stop(client);
        if (client.subscriptionCount() > 0) {
            subscriptions.removeAll(client);
            notifications.stopIfUnused();
        }
    }
}
