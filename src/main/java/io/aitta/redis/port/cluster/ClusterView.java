package io.aitta.redis.port.cluster;

import io.aitta.api.RoutingTable;
import io.aitta.proto.v1.Node;
import io.aitta.proto.v1.Topology;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * Presents a table as a Redis Cluster of nodes and slots. Each partition owns a slot range, whose master is the
 * partition's primary, or another replica while the primary is unreachable.
 */
public final class ClusterView {
    /**
     * A node with a Redis port.
     *
     * @param name 40 hexadecimal digits, as in Redis; derived from the node's id
     */
    public record Member(String id, String name, String host, int port) {
        public String endpoint() {
            return host + ":" + port;
        }
    }

    /** An inclusive slot range, the node that serves it, and the other reachable nodes that have a replica of it. */
    public record Range(int first, int last, Member master, List<Member> replicas) {}

    private final RoutingTable routing;
    private final List<Member> members = new ArrayList<>();
    private final List<Range> ranges = new ArrayList<>();

    /**
     * @param table if there is no such table, the cluster has no slots
     * @param isExternal see {@code Client.isExternal}
     */
    public ClusterView(Topology topology, RoutingTable routing, String table, boolean isExternal) {
        this.routing = routing;
        Map<String, Member> byId = new HashMap<>();
        for (Node node : topology.getNodesList()) {
            member(node, isExternal).ifPresent(member -> {
                members.add(member);
                byId.put(node.getId(), member);
            });
        }
        if (!routing.hasTable(table)) {
            return;
        }
        var routes = routing.table(table);
        routes.slots().ranges().forEach((partition, slots) -> {
            Member master = byId.get(routes.entryNodeOf(partition));
            if (master != null) {
                var replicas = routes.replicasOf(partition).stream()
                        .map(replica -> byId.get(replica.getNode()))
                        .filter(member -> member != null && !member.equals(master))
                        .sorted(Comparator.comparing(Member::id))
                        .toList();
                add(new Range(slots.first(), slots.last(), master, replicas));
            }
        });
    }

    /** Adds a range, merging it with the previous one if they are adjacent and have the same nodes. */
    private void add(Range range) {
        int size = ranges.size();
        if (size > 0
                && ranges.get(size - 1).master().equals(range.master())
                && ranges.get(size - 1).replicas().equals(range.replicas())
                && ranges.get(size - 1).last() + 1 == range.first()) {
            ranges.set(
                    size - 1, new Range(ranges.get(size - 1).first(), range.last(), range.master(), range.replicas()));
        } else {
            ranges.add(range);
        }
    }

    public static Optional<Member> member(Node node, boolean isExternal) {
        return at(
                node,
                isExternal && node.hasExternal() ? node.getExternal().getRedisEndpoint() : node.getRedisEndpoint());
    }

    /** The node with the address of its Sentinel port; empty if it has none. */
    public static Optional<Member> sentinel(Node node, boolean isExternal) {
        return at(
                node,
                isExternal && node.hasExternal()
                        ? node.getExternal().getSentinelEndpoint()
                        : node.getSentinelEndpoint());
    }

    private static Optional<Member> at(Node node, String endpoint) {
        if (endpoint.isEmpty()) {
            return Optional.empty();
        }
        int colon = endpoint.lastIndexOf(':');
        String host = endpoint.substring(0, colon).replaceAll("[\\[\\]]", "");
        return Optional.of(
                new Member(node.getId(), nameOf(node.getId()), host, Integer.parseInt(endpoint.substring(colon + 1))));
    }

    public static String nameOf(String nodeId) {
        try {
            var sha1 = MessageDigest.getInstance("SHA-1");
            return HexFormat.of().formatHex(sha1.digest(nodeId.getBytes(StandardCharsets.UTF_8)));
        } catch (NoSuchAlgorithmException impossible) {
            throw new IllegalStateException("every Java has SHA-1", impossible);
        }
    }

    public List<Member> members() {
        return members;
    }

    public boolean isReachable(Member member) {
        return routing.isReachable(member.id());
    }

    public List<Range> ranges() {
        return ranges;
    }

    public List<Range> rangesOf(Member member) {
        return ranges.stream().filter(range -> range.master().equals(member)).toList();
    }

    /**
     * The master of a node, since Redis Cluster presents each node as either a master or a replica. A node that serves
     * slots is its own master. Any other node is shown as a replica, if possible of a master whose slots it replicates.
     */
    public Member masterOf(Member member) {
        if (ranges.isEmpty() || !rangesOf(member).isEmpty()) {
            return member;
        }
        return ranges.stream()
                .filter(range -> range.replicas().contains(member))
                .findFirst()
                .orElse(ranges.get(0))
                .master();
    }

    public int slots() {
        return ranges.stream()
                .mapToInt(range -> range.last() - range.first() + 1)
                .sum();
    }
}
