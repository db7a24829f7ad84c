package io.aitta.redis.port.commands;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.aitta.api.Routing;
import io.aitta.api.RoutingTable;
import io.aitta.common.NumberedDatabases;
import io.aitta.platform.security.AuditLog;
import io.aitta.proto.record.v1.Publication;
import io.aitta.proto.v1.Role;
import io.aitta.proto.v1.TransferPrimaryRequest;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.ReservedChannels;
import io.aitta.redis.port.Client;
import io.aitta.redis.port.Plan;
import io.aitta.redis.port.Reply;
import io.aitta.redis.port.Request;
import io.aitta.redis.port.cluster.ClusterView;
import io.aitta.redis.port.cluster.ClusterView.Member;
import io.aitta.redis.port.cluster.MasterName;
import io.aitta.redis.port.cluster.ReplicationView;
import io.aitta.redis.port.push.Subscriptions;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/**
 * Lets clients use this node as a Redis Sentinel. It does no monitoring and holds no elections: it reports what the
 * topology says. See {@link MasterName}. Any valid token may query it about its own tables.
 *
 * <p>The Sentinel port and the Redis port both respond to SENTINEL. The Sentinel port lists the other nodes' Sentinel
 * ports as its fellow Sentinels, and the Redis port lists their Redis ports. So a client is never sent to a port that
 * its firewall may block. Thread-safe.
 */
public final class Sentinel {

    /** The clients that are told the same address for a master name. */
    private record Audience(String name, boolean isExternal) {}

    private final Routing tables;
    private final List<Subscriptions> subscriptions;
    /** The last known master of each name. */
    @GuardedBy("this")
    private final Map<Audience, Member> announced = new HashMap<>();

    /** @param subscriptions the subscriptions of the Redis port and those of the Sentinel port */
    public Sentinel(Routing tables, List<Subscriptions> subscriptions) {
        this.tables = tables;
        this.subscriptions = subscriptions;
    }

    /** Publishes +switch-master to this node's subscribers, for each master that has changed since the last call. */
    public synchronized void announce() {
        var routing = tables.now();
        announced
                .keySet()
                .removeIf(known -> MasterName.find(routing, known.name()).isEmpty());
        MasterName.all(routing).forEach(name -> {
            announce(routing, new Audience(name, false));
            announce(routing, new Audience(name, true));
        });
    }

    private synchronized void announce(RoutingTable routing, Audience to) {
        var master = named(routing, to.name()).view(routing, to.isExternal()).master();
        if (master == null) {
            return;
        }
        var old = announced.put(to, master);
        if (old != null && !old.equals(master)) {
            String text = to.name() + " " + old.host() + " " + old.port() + " " + master.host() + " " + master.port();
            var message = Publication.newBuilder()
                    .setChannel(ReservedChannels.SWITCH_MASTER)
                    .setPayload(ByteString.copyFromUtf8(text));
            subscriptions.forEach(ofPort -> ofPort.deliver(
                    Subscriptions.NO_TABLE,
                    message.build(),
                    recipient -> recipient instanceof Client client
                            && client.isExternal == to.isExternal()
                            && isVisible(client, routing, to.name())));
        }
    }

    private static MasterName named(RoutingTable routing, String name) {
        return MasterName.find(routing, name).orElseThrow(Sentinel::noSuchMaster);
    }

    private static RedisException noSuchMaster() {
        return new RedisException("ERR No such master with that name");
    }

    /** Whether a master name exists, and the client may know of its table. */
    private static boolean isVisible(Client client, RoutingTable routing, String name) {
        return MasterName.find(routing, name)
                .filter(found -> NumberedDatabases.TABLES.contains(found.table())
                        || !client.keys(io.aitta.platform.security.Role.READ_ONLY, found.table())
                                .isEmpty())
                .isPresent();
    }

    private static Stream<String> visibleNames(Request request, RoutingTable routing) {
        return MasterName.all(routing).filter(name -> isVisible(request.client, routing, name));
    }

    private static ReplicationView viewOf(Request request, RoutingTable routing, String name) {
        var named = named(routing, name);
        return named.partition().isPresent()
                ? named.view(routing, request.client.isExternal)
                : request.replication(routing, named.table());
    }

    /** ROLE on the Sentinel port. */
    public static Plan role(Request request) {
        var routing = request.services.routing().now();
        return Reply.lazy(() -> Reply.of(List.of(
                ReplicationView.SENTINEL_MODE, visibleNames(request, routing).toList())));
    }

    /** The Sentinel section of INFO, which only the Sentinel port has. */
    public static Map<String, Object> info(Request request) {
        var routing = request.services.routing().now();
        long sentinels = others(request, routing).count() + 1;
        var masters = new LinkedHashMap<String, Object>();
        visibleNames(request, routing).forEach(name -> {
            var view = viewOf(request, routing, name);
            if (view.master() != null) {
                boolean isDown = routing.isCutOff() || mayBeGone(request, view.master());
                masters.put(
                        "master" + masters.size(),
                        "name=" + name + ",status=" + (isDown ? "sdown" : "ok") + ",address="
                                + view.master().endpoint() + ",slaves="
                                + view.replicas().size() + ",sentinels=" + sentinels);
            }
        });
        var lines = new LinkedHashMap<String, Object>();
        lines.put("sentinel_masters", masters.size());
        lines.put("sentinel_tilt", 0);
        lines.putAll(masters);
        return lines;
    }

    public static Plan sentinel(Request request) {
        // RedisInsight takes any port that responds to SENTINEL MASTERS for a Sentinel. The Redis port cannot reject
        // that
        // command for all clients, because redis-py finds its master with it.
        if (!request.client.isOnSentinelPort && request.client.name().startsWith("redisinsight-")) {
            throw new RedisException(
                    "ERR unknown command 'SENTINEL'; RedisInsight can use it only on the Sentinel port");
        }
        var routing = request.services.routing().now();
        return switch (request.word(1)) {
            case "MYID" -> Reply.bulk(ClusterView.nameOf(self(request)));
            case "MASTERS" ->
                Reply.lazy(() -> Reply.of(listed(request, routing)
                        .filter(name -> viewOf(request, routing, name).master() != null)
                        .map(name -> master(request, routing, name))
                        .toList()));
            case "GET-MASTER-ADDR-BY-NAME" -> {
                request.requireSize(3);
                if (!isVisible(request.client, routing, request.text(2))) {
                    yield Reply.NIL_ARRAY;
                }
                var master = view(request, routing).knownMaster();
                requireMajority(routing);
                yield Reply.of(List.of(master.host(), "" + master.port()));
            }
            case "MASTER" -> {
                view(request, routing);
                yield Reply.of(master(request, routing, request.text(2)));
            }
            case "REPLICAS", "SLAVES" -> {
                var view = view(request, routing);
                yield Reply.of(view.replicas().stream()
                        .map(replica -> replica(request, replica, view.knownMaster()))
                        .toList());
            }
            case "SENTINELS" -> {
                view(request, routing);
                yield Reply.of(others(request, routing)
                        .map(other -> instance(
                                other.name(),
                                other,
                                routing.isReachable(other.id()) && !mayBeGone(request, other)
                                        ? "sentinel"
                                        : "s_down,sentinel,disconnected"))
                        .toList());
            }
            case "CKQUORUM" -> {
                view(request, routing);
                requireMajority(routing);
                yield Reply.status("OK this node reaches a majority of the nodes");
            }
            case "FAILOVER" -> failover(request, routing);
            default -> throw request.unknownSubcommand();
        };
    }

    /**
     * The names in SENTINEL MASTERS. Two kinds of clients send that command. redis-py looks up its master name in the
     * list, and so needs all names. Ray has no master name, and aborts unless the list has exactly one. They differ in
     * their handshake: redis-py sends the name of its library, and Ray is anonymous.
     */
    private static Stream<String> listed(Request request, RoutingTable routing) {
        if (!request.client.isAnonymous() || request.services.sentinel().listAllMasters()) {
            return visibleNames(request, routing);
        }
        String selected = MasterName.of(request.client.table());
        return isVisible(request.client, routing, selected)
                ? Stream.of(selected)
                : visibleNames(request, routing).limit(1);
    }

    /** The view of the master name in the request. Throws if there is no such table, or no reachable voter. */
    private static ReplicationView view(Request request, RoutingTable routing) {
        request.requireSize(3);
        if (!isVisible(request.client, routing, request.text(2))) {
            throw noSuchMaster();
        }
        String table = named(routing, request.text(2)).table();
        var view = viewOf(request, routing, request.text(2));
        if (view.master() == null) {
            throw new RedisException("NOQUORUM no voter of the table '" + table + "' can be reached");
        }
        return view;
    }

    /**
     * Throws if this node is cut off, because its topology is then probably stale. The error makes clients ask the next
     * Sentinel.
     */
    private static void requireMajority(RoutingTable routing) {
        if (routing.isCutOff()) {
            throw new RedisException("NOQUORUM this node does not reach a majority of the nodes; ask another one");
        }
    }

    /**
     * Whether a node must be flagged as disconnected. The flag cannot wait for the topology: node-redis asks once, right
     * after losing its connection, and then tries an address without the flag forever.
     */
    private static boolean mayBeGone(Request request, Member node) {
        return request.services.node().topology().mayBeGone(node.id());
    }

    private static String self(Request request) {
        return request.services.node().self().value();
    }

    private static Stream<Member> others(Request request, RoutingTable routing) {
        return routing.topology().getNodesList().stream()
                .filter(node -> !node.getId().equals(self(request)))
                .flatMap(node -> request.client.isOnSentinelPort
                        ? ClusterView.sentinel(node, request.client.isExternal).stream()
                        : ClusterView.member(node, request.client.isExternal).stream());
    }

    private static Map<String, String> instance(String name, Member member, String flags) {
        var fields = new LinkedHashMap<String, String>();
        fields.put("name", name);
        fields.put("ip", member.host());
        fields.put("port", "" + member.port());
        fields.put("runid", member.name());
        fields.put("flags", flags);
        return fields;
    }

    private static Map<String, String> master(Request request, RoutingTable routing, String name) {
        var view = viewOf(request, routing, name);
        long others = others(request, routing).count();
        // Not s_down: redis-py would fail with MasterNotFoundError, although a stopping master still serves.
        String flags = mayBeGone(request, view.knownMaster()) ? "master,disconnected" : "master";
        var fields = instance(name, view.knownMaster(), routing.isCutOff() ? "s_down," + flags : flags);
        fields.put("role-reported", "master");
        fields.put("num-slaves", "" + view.replicas().size());
        fields.put("num-other-sentinels", "" + others);
        fields.put("quorum", "" + ((others + 1) / 2 + 1));
        return fields;
    }

    private static Map<String, String> replica(Request request, Member replica, Member master) {
        var fields = instance(
                replica.endpoint(), replica, mayBeGone(request, replica) ? "s_down,slave,disconnected" : "slave");
        fields.put("role-reported", "slave");
        fields.put("master-link-status", "ok");
        fields.put("master-host", master.host());
        fields.put("master-port", "" + master.port());
        fields.put("slave-repl-offset", "" + ReplicationView.OFFSET);
        return fields;
    }

    /**
     * SENTINEL FAILOVER: transfers the primary of the master name's partition to another voter. As in Redis, OK does
     * not promise that the transfer is complete.
     */
    private static Plan failover(Request request, RoutingTable routing) {
        var services = request.services;
        var master = view(request, routing).knownMaster();
        var id = named(routing, request.text(2)).partitionIn(routing);
        String table = id.table();
        int partition = id.partition();
        String target = routing.table(table).replicasOf(partition).stream()
                .filter(replica -> replica.getRole() != Role.ROLE_LEARNER)
                .map(replica -> replica.getNode())
                .filter(node -> !node.equals(master.id()))
                .findFirst()
                .orElseThrow(() -> new RedisException("NOGOODSLAVE No suitable replica to promote"));
        var transfer = TransferPrimaryRequest.newBuilder()
                .setTable(table)
                .setPartition(partition)
                .setNode(target)
                .build();
        return new Plan.Async(() -> services.admin().transferPrimary(transfer).thenApply(accepted -> {
            services.permissions().auditChange(request, AuditLog.text(transfer));
            return Reply.OK;
        }));
    }
}
