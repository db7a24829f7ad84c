package io.aitta.redis.port.commands;

import io.aitta.common.KeyHash;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.port.Plan;
import io.aitta.redis.port.Reply;
import io.aitta.redis.port.Request;
import io.aitta.redis.port.cluster.ClusterView;
import io.aitta.redis.port.cluster.ClusterView.Member;
import io.aitta.redis.port.cluster.ClusterView.Range;
import io.aitta.redis.port.cluster.ReplicationView;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * CLUSTER and its subcommands. They tell a client the primary of each key, so that it can send commands directly to it.
 */
public final class ClusterCommands {
    /** Subcommands that only clients in cluster mode use. Such clients can follow MOVED. */
    private static final Set<String> CLUSTER_MODE_SUBCOMMANDS = Set.of("SLOTS", "SHARDS", "NODES");

    private ClusterCommands() {}

    public static Plan cluster(Request request) {
        String subcommand = request.word(1);
        if (subcommand.equals("KEYSLOT")) {
            request.requireSize(3);
            return Reply.integer(KeyHash.slotOf(request.raw(2)));
        }
        if (!request.replication().isCluster()) {
            // Clients detect a non-cluster server by this exact text, so it cannot mention the table's Redis mode.
            throw new RedisException("ERR This instance has cluster support disabled");
        }
        var services = request.services;
        var view = new ClusterView(
                services.node().topology().current(),
                services.routing().now(),
                request.client.table(),
                request.client.isExternal);
        String self = services.node().self().value();
        Reply reply = switch (subcommand) {
            case "SLOTS" ->
                Reply.of(view.ranges().stream().map(ClusterCommands::slots).toList());
            case "SHARDS" ->
                Reply.of(view.members().stream()
                        .filter(member -> view.masterOf(member).equals(member))
                        .map(member -> shard(view, member))
                        .toList());
            case "NODES" -> Reply.bulk(nodes(view, self));
            case "INFO" -> Reply.bulk(info(view, request));
            case "MYID" -> Reply.bulk(ClusterView.nameOf(self));
            default -> throw request.unknownSubcommand();
        };
        request.requireSize(2);
        if (CLUSTER_MODE_SUBCOMMANDS.contains(subcommand)) {
            request.client.setFollowsRedirects(true);
        }
        return reply;
    }

    private static List<Object> slots(Range range) {
        var nodes = Stream.concat(Stream.of(range.master()), range.replicas().stream())
                .map(node -> List.of(node.host(), node.port(), node.name(), List.of()));
        return Stream.<Object>concat(Stream.of(range.first(), range.last()), nodes)
                .toList();
    }

    private static Map<String, Object> node(ClusterView view, Member member) {
        var node = new LinkedHashMap<String, Object>();
        node.put("id", member.name());
        node.put("port", member.port());
        node.put("ip", member.host());
        node.put("endpoint", member.host());
        node.put("role", view.masterOf(member).equals(member) ? "master" : "replica");
        node.put("replication-offset", ReplicationView.OFFSET);
        node.put("health", view.isReachable(member) ? "online" : "failed");
        return node;
    }

    private static String role(ClusterView view, Member member) {
        var master = view.masterOf(member);
        String failed = view.isReachable(member) ? "" : ",fail";
        return master.equals(member) ? "master" + failed + " -" : "slave" + failed + " " + master.name();
    }

    private static Map<String, Object> shard(ClusterView view, Member member) {
        var replicas = view.members().stream()
                .filter(other -> !other.equals(member) && view.masterOf(other).equals(member));
        var shard = new LinkedHashMap<String, Object>();
        shard.put(
                "slots",
                view.rangesOf(member).stream()
                        .flatMap(range -> Stream.of(range.first(), range.last()))
                        .toList());
        shard.put(
                "nodes",
                Stream.concat(Stream.of(member), replicas)
                        .map(each -> node(view, each))
                        .toList());
        return shard;
    }

    private static String nodes(ClusterView view, String self) {
        return view.members().stream()
                .map(member -> member.name() + " " + member.endpoint() + "@0 "
                        + (member.id().equals(self) ? "myself," : "")
                        + role(view, member) + (view.isReachable(member) ? " 0 0 0 connected" : " 0 0 0 disconnected")
                        + view.rangesOf(member).stream()
                                .map(range -> " " + range.first() + "-" + range.last())
                                .collect(Collectors.joining())
                        + "\n")
                .collect(Collectors.joining());
    }

    private static String info(ClusterView view, Request request) {
        int slots = view.slots();
        return "cluster_enabled:1\r\ncluster_state:" + (slots == KeyHash.SLOTS ? "ok" : "fail")
                + "\r\ncluster_slots_assigned:" + slots + "\r\ncluster_slots_ok:" + slots
                + "\r\ncluster_slots_pfail:0\r\ncluster_slots_fail:0\r\ncluster_known_nodes:"
                + view.members().size() + "\r\ncluster_size:" + view.members().size() + "\r\ncluster_current_epoch:"
                + request.services.node().topology().current().getEpoch() + "\r\n";
    }
}
