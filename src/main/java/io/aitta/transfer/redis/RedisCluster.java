package io.aitta.transfer.redis;

import static java.util.Objects.requireNonNull;

import com.google.common.collect.ImmutableRangeSet;
import com.google.common.collect.Range;
import com.google.common.collect.RangeSet;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import redis.clients.jedis.exceptions.JedisException;

/**
 * The shards of a Redis Cluster that is being imported. A shard is identified by its slots, because a failover changes
 * everything else. Slots must not move: the two replication streams of a migration have no common order, so the deletion of
 * a key on one shard could be applied after its arrival on the other. Not thread-safe.
 */
final class RedisCluster {
    /** The end of an error message, which says what to do if slots have moved. */
    static final String SLOTS_MUST_STAY =
            "; the import cannot follow a resharding. Wait until it is complete, flush the"
                    + " tables and start again without --resume";

    /**
     * A line of CLUSTER NODES.
     *
     * @param slots the node's slot ranges as Redis lists them, such as "0-5460 8000"; empty for a replica
     * @param epoch the node's config epoch in Redis Cluster. If two nodes claim a slot, the one with the higher config
     *     epoch wins
     * @param movingSlots the slots that the node is migrating or importing, in Redis's notation. Only the line of the
     *     node that was asked has them
     */
    private record Node(
            RedisAddress address,
            boolean isSelf,
            boolean hasFailed,
            String slots,
            long epoch,
            List<String> movingSlots) {
        static Node parse(String line, RedisAddress asked) {
            var words = List.of(line.split(" "));
            var flags = Set.of(words.get(2).split(","));
            var ranges = words.subList(8, words.size()).stream()
                    .collect(Collectors.partitioningBy(word -> word.startsWith("[")));
            return new Node(
                    addressIn(words.get(1), asked),
                    flags.contains("myself"),
                    flags.contains("fail") || flags.contains("noaddr"),
                    String.join(" ", ranges.get(false)),
                    Long.parseLong(words.get(6)),
                    requireNonNull(ranges.get(true)));
        }

        /**
         * Parses an address of the form {@code ip:port@bus-port[,hostname[,...]]}. A node that has met no other node
         * lists no IP address; the host that was asked is used then.
         */
        private static RedisAddress addressIn(String text, RedisAddress asked) {
            String[] parts = text.split(",");
            String endpoint = parts[0].split("@")[0];
            int colon = endpoint.lastIndexOf(':');
            String host =
                    asked.tls() && parts.length > 1 && !parts[1].isEmpty() ? parts[1] : endpoint.substring(0, colon);
            return asked.at(host.isEmpty() ? asked.host() : host, Integer.parseInt(endpoint.substring(colon + 1)));
        }
    }

    /** The slots of each shard, in a fixed order. */
    private final List<String> shards;

    /** The nodes that can be asked for the primaries. The first one is asked next. */
    private final List<RedisAddress> known = new ArrayList<>();

    /** @param shards the slots of each shard, as {@link #shardsOf} returned them when the import began */
    RedisCluster(RedisAddress seed, List<String> shards) {
        this.shards = shards;
        known.add(seed);
    }

    /** The slots of each shard, as one node sees them. */
    static List<String> shardsOf(RedisSource node) {
        return shardsIn(nodesOf(node));
    }

    private static List<String> shardsIn(List<Node> nodes) {
        return nodes.stream()
                .map(Node::slots)
                .filter(slots -> !slots.isEmpty())
                .sorted(Comparator.comparing(slots -> parse(slots).span().lowerEndpoint()))
                .toList();
    }

    static RangeSet<Integer> parse(String slots) {
        var ranges = new ArrayList<Range<Integer>>();
        for (String range : slots.split(" ")) {
            String[] ends = range.split("-");
            ranges.add(Range.closed(Integer.valueOf(ends[0]), Integer.valueOf(ends[ends.length - 1])));
        }
        return ImmutableRangeSet.unionOf(ranges);
    }

    private static List<Node> nodesOf(RedisSource node) {
        return node.clusterNodes()
                .lines()
                .filter(line -> !line.isBlank())
                .map(line -> Node.parse(line, node.address()))
                .toList();
    }

    /**
     * Asks a node of the cluster for the primary of a shard. Each call begins with a different node, because a node's
     * view may be out of date.
     *
     * @throws TransferFailure if slots have moved
     */
    RedisAddress primaryOf(String slots) throws IOException {
        for (int left = known.size(); ; left--) {
            var asked = known.get(0);
            Collections.rotate(known, -1);
            try (var node = new RedisSource(asked)) {
                return ownerOf(slots, checkedNodesOf(node)).address;
            } catch (JedisException e) {
                if (left == 1) {
                    throw RedisRows.failure(e);
                }
            }
        }
    }

    /**
     * Checks the cluster as the primary of a shard sees it. Each primary must be asked, because only the source and the
     * target of a slot migration know of it before it ends.
     *
     * @return the config epoch of each shard's primary, in the order of the shards
     * @throws IOException if the node is no longer the primary of these slots
     * @throws TransferFailure if slots move, or have moved
     */
    List<Long> check(RedisSource primary, String slots) throws IOException {
        var nodes = checkedNodesOf(primary);
        if (!ownerOf(slots, nodes).isSelf) {
            throw new IOException("it is no longer the primary of the slots " + slots);
        }
        return shards.stream().map(shard -> ownerOf(shard, nodes).epoch).toList();
    }

    private List<Node> checkedNodesOf(RedisSource asked) throws IOException {
        var nodes = nodesOf(asked);
        for (Node node : nodes) {
            if (!node.movingSlots.isEmpty()) {
                throw new TransferFailure(
                        asked.address() + " is moving the slot " + node.movingSlots.get(0) + SLOTS_MUST_STAY);
            }
        }
        if (shardsIn(nodes).size() < shards.size() && shards.containsAll(shardsIn(nodes))) {
            // In a failover, a node may learn that the old primary has stepped down before it hears of the new one.
            throw new IOException(asked.address() + " does not know a primary for each shard");
        }
        if (!shardsIn(nodes).equals(shards)) {
            throw new TransferFailure("the shards had the slots " + shards + ", but " + asked.address() + " reports "
                    + shardsIn(nodes) + SLOTS_MUST_STAY);
        }
        nodes.stream()
                .filter(node -> !node.hasFailed)
                .map(Node::address)
                .filter(address -> !known.contains(address))
                .forEach(known::add);
        return nodes;
    }

    private static Node ownerOf(String slots, List<Node> nodes) {
        return nodes.stream().filter(node -> node.slots.equals(slots)).findAny().orElseThrow();
    }
}
