package io.aitta.tools.transfer.redis;

import static java.util.Objects.requireNonNull;

import io.aitta.common.Exceptions;
import java.io.IOException;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.LongSupplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Which primary of the source owns which slots, as of the last {@link #survey}. A single server is one shard with all
 * slots. A shard is identified by its replication history, because a failover changes its primary, and a resharding its
 * slots. Not thread-safe.
 */
final class Shards {
    /**
     * @param node the id of the primary in the Redis Cluster; empty for a single server
     * @param previousId the replication id before the last failover or restart
     */
    record Shard(RedisAddress address, String node, BitSet slots, String replicationId, String previousId) {}

    /**
     * A line of CLUSTER NODES.
     *
     * @param slots the node's slot ranges as Redis lists them, such as "0-5460 8000"; empty for a replica
     * @param movingSlots the slots that the node is migrating or importing, in Redis's notation. Only the line of the
     *     node that was asked has them
     */
    private record Node(
            String id,
            RedisAddress address,
            boolean isSelf,
            boolean hasFailed,
            String slots,
            List<String> movingSlots) {
        static Node parse(String line, RedisAddress asked) {
            var words = List.of(line.split(" "));
            var flags = Set.of(words.get(2).split(","));
            var ranges = words.subList(8, words.size()).stream()
                    .collect(Collectors.partitioningBy(word -> word.startsWith("[")));
            return new Node(
                    words.get(0),
                    addressIn(words.get(1), asked),
                    flags.contains("myself"),
                    flags.contains("fail") || flags.contains("noaddr"),
                    String.join(" ", ranges.get(false)),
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

    private final RedisInfo.Queries redis;
    private final LongSupplier nanos;
    private final boolean isCluster;

    /** The nodes that can be asked for the primaries. The first one is asked next. */
    private final List<RedisAddress> known = new ArrayList<>();

    /** The primaries that have answered, and that claim slots. */
    private List<Shard> shards = List.of();

    /** The slots by node id, as the node that was asked first has listed them. */
    private Map<String, String> owners = Map.of();

    /** Why a primary is missing from {@link #shards}; null if none is. */
    private @Nullable String failure;

    /** Why the owners may not be final; null if all primaries agree on them, and no slot is moving. */
    private @Nullable String unsettled;

    private long settledNanos;

    Shards(RedisInfo.Queries redis, LongSupplier nanos, RedisAddress seed, boolean isCluster) {
        this.redis = redis;
        this.nanos = nanos;
        this.isCluster = isCluster;
        known.add(seed);
        settledNanos = nanos.getAsLong();
        if (!isCluster) {
            shards = List.of(new Shard(seed, "", Coverage.allSlots(), "", ""));
        }
    }

    /**
     * The current primaries of a Redis Cluster with their slots, or the one server that the address names.
     *
     * @throws IOException if a primary cannot be reached
     * @throws TransferFailure if slots are moving
     */
    static List<Shard> of(RedisAddress seed) throws IOException {
        try (var redis = new RedisConnections()) {
            var shards = new Shards(
                    redis, System::nanoTime, seed, RedisInfo.of(redis, seed).isClusterNode());
            shards.survey();
            if (shards.failure != null) {
                throw new IOException(shards.failure);
            } else if (shards.unsettled != null) {
                throw new TransferFailure(shards.unsettled + "; repeat the command when no slots move");
            }
            return shards.all();
        }
    }

    List<Shard> all() {
        return shards;
    }

    /** Why a primary could not be asked; empty if all have answered. */
    Optional<String> failure() {
        return Optional.ofNullable(failure);
    }

    /** Why the owners of the slots may be about to change; empty if nothing indicates that. */
    Optional<String> unsettled() {
        return failure().or(() -> Optional.ofNullable(unsettled));
    }

    /** Since when all surveys have found the same owners, and nothing {@link #unsettled}. */
    long settledNanos() {
        return settledNanos;
    }

    /** The shard that has or continues a replication history. */
    Optional<Shard> withHistory(String replicationId) {
        return shards.stream()
                .filter(shard -> !isCluster || shard.replicationId.equals(replicationId))
                .findFirst()
                .or(() -> shards.stream()
                        .filter(shard -> shard.previousId.equals(replicationId))
                        .findFirst());
    }

    BitSet ownedSlots() {
        var owned = new BitSet();
        shards.forEach(shard -> owned.or(shard.slots));
        return owned;
    }

    /**
     * Asks some node for the primaries, and then asks each primary. Only the two ends of a slot migration know of it. And
     * a primary that is cut off from its cluster does not know that it was replaced, but the other primaries do.
     */
    void survey() {
        if (!isCluster) {
            return;
        }
        boolean wasSettled = unsettled().isEmpty();
        var before = owners;
        failure = null;
        unsettled = null;
        var view = askAnyNode();
        owners = ownersIn(view);
        shards = view.stream()
                .filter(node -> !node.slots.isEmpty())
                .flatMap(node -> ask(node).stream())
                .toList();
        if (unsettled().isPresent()) {
            // The view of this node may be out of date.
            Collections.rotate(known, -1);
        }
        if (!wasSettled || unsettled().isPresent() || !owners.equals(before)) {
            settledNanos = nanos.getAsLong();
        }
    }

    private List<Node> askAnyNode() {
        for (int left = known.size(); ; left--) {
            try {
                var view = nodesOf(known.get(0));
                for (Node node : view) {
                    if (node.hasFailed && known.size() > 1) {
                        known.remove(node.address);
                    } else if (!node.hasFailed && !known.contains(node.address)) {
                        known.add(node.address);
                    }
                }
                return view;
            } catch (IOException e) {
                if (left == 1) {
                    failure = known.get(0) + ": " + Exceptions.messageOf(e);
                    return List.of();
                }
                Collections.rotate(known, -1);
            }
        }
    }

    private Optional<Shard> ask(Node primary) {
        try {
            if (primary.hasFailed) {
                throw new IOException("the Redis Cluster reports that this primary has failed");
            }
            var view = nodesOf(primary.address);
            var self = view.stream()
                    .filter(node -> node.isSelf && node.id.equals(primary.id))
                    .findAny()
                    .orElseThrow(() -> new IOException("another node has this address"));
            if (!self.movingSlots.isEmpty()) {
                unsettled = primary.address + " is moving the slot " + self.movingSlots.get(0);
            } else if (!ownersIn(view).equals(owners)) {
                unsettled = "the nodes of the Redis Cluster disagree on the owners of the slots";
            }
            var info = RedisInfo.of(redis, primary.address);
            if (self.slots.isEmpty() || info.isReplica()) {
                throw new IOException("it is no longer a primary with slots");
            }
            return Optional.of(new Shard(
                    primary.address, self.id, Coverage.parse(self.slots), info.replicationId(), info.previousId()));
        } catch (IOException e) {
            failure = primary.address + ": " + Exceptions.messageOf(e);
            return Optional.empty();
        }
    }

    private List<Node> nodesOf(RedisAddress node) throws IOException {
        return redis.query(node, "CLUSTER", "NODES")
                .lines()
                .filter(line -> !line.isBlank())
                .map(line -> Node.parse(line, node))
                .toList();
    }

    private static Map<String, String> ownersIn(List<Node> view) {
        return view.stream().filter(node -> !node.slots.isEmpty()).collect(Collectors.toMap(Node::id, Node::slots));
    }
}
