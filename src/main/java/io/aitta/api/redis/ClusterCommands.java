package io.aitta.api.redis;

import io.aitta.api.redis.ClusterView.Member;
import io.aitta.api.redis.ClusterView.Range;
import io.aitta.common.KeyHash;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * CLUSTER and its subcommands. They tell a client the primary of each key, so that it can send commands directly to it.
 */
final class ClusterCommands {
    /** Subcommands that only clients in cluster mode use. Such clients can follow MOVED. */
    private static final Set<String> OF_ROUTERS = Set.of("SLOTS", "SHARDS", "NODES");

    private ClusterCommands() {}

    static Plan cluster(Request request) {
        String subcommand = request.word(1);
        if (subcommand.equals("KEYSLOT")) {
            ServerCommands.requireSize(request, 3);
            return Reply.integer(KeyHash.slotOf(request.raw(2)));
        }
        var services = request.services;
        var view = new ClusterView(
                services.node().topology().current(), services.routing().now(), request.client.table);
        String self = services.node().self().value();
        Reply reply =
                switch (subcommand) {
                    case "SLOTS" ->
                        Reply.of(view.ranges().stream()
                                .map(ClusterCommands::slots)
                                .toList());
                    case "SHARDS" ->
                        Reply.of(view.members().stream()
                                .map(member -> shard(view, member))
                                .toList());
                    case "NODES" -> Reply.bulk(nodes(view, self));
                    case "INFO" -> Reply.bulk(info(view, request));
                    case "MYID" -> Reply.bulk(ClusterView.nameOf(self));
                    default -> throw request.unknownSubcommand();
                };
        ServerCommands.requireSize(request, 2);
        request.client.followsRedirects |= OF_ROUTERS.contains(subcommand);
        return reply;
    }

    private static List<Object> slots(Range range) {
        var master = range.master();
        return List.of(range.first(), range.last(), List.of(master.host(), master.port(), master.name(), List.of()));
    }

    private static Map<String, Object> shard(ClusterView view, Member member) {
        var node = new LinkedHashMap<String, Object>();
        node.put("id", member.name());
        node.put("port", member.port());
        node.put("ip", member.host());
        node.put("endpoint", member.host());
        node.put("role", "master");
        node.put("replication-offset", 0);
        node.put("health", view.isReachable(member) ? "online" : "failed");
        var shard = new LinkedHashMap<String, Object>();
        shard.put(
                "slots",
                view.rangesOf(member).stream()
                        .flatMap(range -> Stream.of(range.first(), range.last()))
                        .toList());
        shard.put("nodes", List.of(node));
        return shard;
    }

    private static String nodes(ClusterView view, String self) {
        return view.members().stream()
                .map(member -> member.name() + " " + member.endpoint() + "@0 "
                        + (member.id().equals(self) ? "myself," : "")
                        + (view.isReachable(member) ? "master - 0 0 0 connected" : "master,fail - 0 0 0 disconnected")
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
