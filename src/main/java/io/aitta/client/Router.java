package io.aitta.client;

import io.aitta.client.AddressChoice.Addresses;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotMap;
import io.aitta.common.SlotRange;
import io.aitta.common.Zones;
import io.aitta.proto.v1.Node;
import io.aitta.proto.v1.NodeState;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.PartitionRoute;
import io.aitta.proto.v1.ReadConsistency;
import io.aitta.proto.v1.Replica;
import io.aitta.proto.v1.Role;
import io.aitta.proto.v1.Topology;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicReferenceArray;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.function.LongSupplier;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * Chooses the node for each call, based on the latest topology that the client has seen: the node of the primary or of
 * the nearest replica if that is known and responsive, otherwise another replica, otherwise any node. A wrong choice
 * only costs time, because every node accepts every call. Thread-safe. The first attempt of a call costs one look-up
 * and no allocation. {@link AddressChoice} decides by which addresses the nodes are known.
 *
 * <p>While there is no orchestrator, the topology may name an unreachable node as primary long after the other replicas
 * have elected a new one. Calls still succeed, because those replicas forward them to the new primary.
 */
final class Router {
    record Place(String table, int slot) {
        Place(String table, byte[] key) {
            this(table, KeyHash.slotOf(key));
        }
    }

    /** The replicas that may serve a call. */
    enum Preference {
        PRIMARY,
        NEAREST
    }

    /** A table as of one topology. */
    private static final class TableView {
        final SlotMap slots;
        final int partitions;
        final ReadConsistency defaultConsistency;
        /**
         * The primary of each partition; null if unknown. Replies can update individual entries between topology
         * updates.
         */
        final AtomicReferenceArray<@Nullable Endpoint> primaries;
        /**
         * The replicas of each partition that are up, serve reads, and are in the client's zone. If the client has no
         * zone, all are here.
         */
        final Endpoint[][] near;
        /** Like {@link #near}, for the replicas in the other zones of the client's region. */
        final Endpoint[][] inRegion;

        /** Like {@link #near}, for the replicas in other regions. */
        final Endpoint[][] far;
        /** For each partition that a split has created, the number of its parent. */
        final Map<Integer, Integer> parents = new HashMap<>();

        TableView(SlotMap slots, ReadConsistency defaultConsistency) {
            this.slots = slots;
            this.partitions = slots.ranges().size();
            this.defaultConsistency = defaultConsistency;
            this.primaries = new AtomicReferenceArray<>(partitions);
            this.near = new Endpoint[partitions][0];
            this.inRegion = new Endpoint[partitions][0];
            this.far = new Endpoint[partitions][0];
        }
    }

    /**
     * The routing state derived from one topology.
     *
     * @param all the nodes that are up or unreachable, and the configured endpoints. Never empty
     * @param byNode the endpoint of each node id
     * @param absent the nodes that the cluster reports as unreachable or down
     */
    private record View(
            Topology topology,
            Addresses addresses,
            Map<String, TableView> tables,
            Endpoint[] all,
            Map<String, Endpoint> byNode,
            Set<Endpoint> absent) {}

    private final List<Endpoint> given;
    private final String zone;
    private final LongSupplier nanos;
    private final NodeStats stats;
    private final AddressChoice choice;
    private volatile View view;

    /**
     * @param given the configured endpoints; at least one
     * @param zone the client's zone; empty if unknown
     * @param nanos the monotonic clock, as {@link System#nanoTime}
     * @param ping tells whether a node responds; must not block or fail
     * @param isInCluster see {@link AddressChoice}
     */
    Router(
            List<Endpoint> given,
            String zone,
            LongSupplier nanos,
            Function<Endpoint, CompletionStage<Boolean>> ping,
            BiFunction<Endpoint, String, CompletionStage<Boolean>> isInCluster) {
        this.given = List.copyOf(given);
        this.zone = zone;
        this.nanos = nanos;
        this.stats = new NodeStats(nanos, ping);
        this.choice = new AddressChoice(this.given, nanos, isInCluster);
        this.view =
                new View(Topology.getDefaultInstance(), Addresses.NONE, Map.of(), all(List.of()), Map.of(), Set.of());
    }

    /** The epoch of the topology in use; 0 before the first one has arrived. */
    long epoch() {
        return view.topology.getEpoch();
    }

    /** The map from slots to partitions of a table; null if the table is unknown. */
    @Nullable
    SlotMap slots(String table) {
        TableView known = view.tables.get(table);
        return known == null ? null : known.slots;
    }

    /**
     * Returns the given partitions plus all their ancestors, from which they were split. A SESSION read needs the
     * ancestors' log positions too, because a node that has not applied a split yet serves the read from the parent.
     */
    IntStream withAncestors(String table, IntStream partitions) {
        TableView known = view.tables.get(table);
        return known == null || known.parents.isEmpty()
                ? partitions
                : partitions
                        .flatMap(child ->
                                IntStream.iterate(child, id -> id >= 0, id -> known.parents.getOrDefault(id, -1)))
                        .distinct();
    }

    /** The table's default consistency; UNSPECIFIED if unknown. */
    ReadConsistency defaultConsistency(String table) {
        TableView known = view.tables.get(table);
        return known == null ? ReadConsistency.READ_CONSISTENCY_UNSPECIFIED : known.defaultConsistency;
    }

    /**
     * Chooses the node for the next attempt of a call.
     *
     * @param place the table and key of the call; null for any node
     * @param tried the nodes that this call has tried; they are tried again if no others remain
     */
    Endpoint pick(@Nullable Place place, Preference preference, Set<Endpoint> tried) {
        View known = view;
        probeAddresses(known);
        long now = nanos.getAsLong();
        TableView table = place == null ? null : known.tables.get(place.table);
        Endpoint wanted = null;
        if (place != null && table != null) {
            int partition = table.slots.partitionOfSlot(place.slot);
            wanted = preference == Preference.NEAREST
                    ? nearest(table, partition, tried, now)
                    : primaryOrReplica(table, partition, tried, now);
        }
        return best(known.all, wanted, tried, now);
    }

    /**
     * Chooses the node for a whole-partition call: the primary's node if it is known and responsive, otherwise another
     * replica's node, otherwise any node.
     */
    Endpoint pick(String table, int partition) {
        View known = view;
        TableView there = known.tables.get(table);
        long now = nanos.getAsLong();
        Endpoint wanted = there == null || partition >= there.partitions
                ? null
                : primaryOrReplica(there, partition, Set.of(), now);
        return best(known.all, wanted, Set.of(), now);
    }

    /** Returns whether the best candidate is a node that has not been tried yet. */
    boolean hasMoreThan(Set<Endpoint> tried) {
        return !tried.contains(best(view.all, null, tried, nanos.getAsLong()));
    }

    NodeStats stats() {
        return stats;
    }

    /** Records the primary that a reply reported for a partition. */
    void learn(String table, PartitionRoute route) {
        View current = view;
        TableView known = current.tables.get(table);
        // A route contains only the node's internal address. With other addresses, look the node up by its id.
        Endpoint primary =
                current.addresses == Addresses.INTERNAL && !route.getEndpoint().isEmpty()
                        ? Endpoint.parse(route.getEndpoint())
                        : current.byNode.get(route.getPrimaryNode());
        if (known != null && route.getPartition() < known.partitions && primary != null) {
            known.primaries.set(route.getPartition(), primary);
        }
    }

    /**
     * Uses this topology from now on, unless it is older than the current one. A topology of the same epoch is also
     * taken, because node states change within an epoch, except if it comes from a node in a minority.
     */
    void learn(Topology topology) {
        synchronized (this) {
            if (topology.getEpoch() > epoch() || topology.getEpoch() == epoch() && !isFromMinority(topology)) {
                use(topology);
            }
        }
        probeAddresses(view);
    }

    private void probeAddresses(View known) {
        if (known.addresses == Addresses.NONE) {
            choice.probeIfDue(known.topology, this::addressesChosen);
        }
    }

    private synchronized void addressesChosen() {
        use(view.topology);
    }

    private void use(Topology topology) {
        boolean isFromMinority = isFromMinority(topology);
        Addresses addresses = choice.in(topology);
        var nodes = new HashMap<String, Node>();
        var endpoints = new HashMap<String, Endpoint>();
        var members = new ArrayList<Endpoint>();
        var absent = new HashSet<Endpoint>();
        var down = new HashSet<Endpoint>();
        for (Node node : topology.getNodesList()) {
            Endpoint endpoint = addresses.of(node).orElse(null);
            if (endpoint != null) {
                nodes.put(node.getId(), node);
                endpoints.put(node.getId(), endpoint);
                if (isUp(node) || isUnreachable(node)) {
                    members.add(endpoint);
                }
                if (!isFromMinority && (isUnreachable(node) || node.getState() == NodeState.NODE_STATE_DOWN)) {
                    absent.add(endpoint);
                    if (!isUnreachable(node)) {
                        down.add(endpoint);
                    }
                }
            }
        }
        Map<String, TableView> tables = tables(topology);
        for (var partition : topology.getPartitionsList()) {
            TableView table = tables.get(partition.getTable());
            if (table != null && partition.getPartition() < table.partitions) {
                place(table, partition, nodes, endpoints);
            }
        }
        view = new View(topology, addresses, tables, all(members), endpoints, Set.copyOf(absent));
        stats.forgetOthersThan(Set.of(view.all));
        // A new process is slow to serve its first connection. Let a ping wait for that, and not a call.
        down.forEach(stats::failed);
    }

    /**
     * Whether the topology comes from a node that cannot reach a majority. Such a node reports the others as
     * unreachable, and trusting those states would keep the client away from the majority.
     */
    private static boolean isFromMinority(Topology topology) {
        var counted = topology.getNodesList().stream()
                .filter(node -> !node.getDistant())
                .toList();
        long unreachable = counted.stream().filter(Router::isUnreachable).count();
        return unreachable > 0
                && unreachable >= counted.stream().filter(Router::isUp).count();
    }

    private static Map<String, TableView> tables(Topology topology) {
        Map<String, Map<Integer, SlotRange>> slots = new HashMap<>();
        for (var partition : topology.getPartitionsList()) {
            slots.computeIfAbsent(partition.getTable(), table -> new HashMap<>())
                    .put(partition.getPartition(), new SlotRange(partition.getFirstSlot(), partition.getLastSlot()));
        }
        var tables = new HashMap<String, TableView>();
        for (var table : topology.getTablesList()) {
            var owners = new SlotMap(slots.getOrDefault(table.getName(), Map.of()));
            if (owners.isComplete()) {
                tables.put(
                        table.getName(),
                        new TableView(owners, table.getOptions().getDefaultReadConsistency()));
            }
        }
        return tables;
    }

    private static boolean isUnreachable(Node node) {
        return node.getState() == NodeState.NODE_STATE_UNREACHABLE;
    }

    /** A node that is being drained serves requests until its last replica has moved. */
    private static boolean isUp(Node node) {
        return node.getState() == NodeState.NODE_STATE_UP || node.getState() == NodeState.NODE_STATE_DRAINING;
    }

    /**
     * Whether this client may read from a learner. A learner serves only clients in its own region, and not during a
     * migration, when it may not have its data yet.
     */
    private boolean servesReads(Partition partition, Node learner) {
        return partition.getMigration() == 0 && !zone.isEmpty() && Zones.distance(zone, learner.getZone()) < 2;
    }

    private void place(TableView table, Partition partition, Map<String, Node> nodes, Map<String, Endpoint> endpoints) {
        int number = partition.getPartition();
        if (partition.hasParent()) {
            table.parents.put(number, partition.getParent());
        }
        var near = new ArrayList<Endpoint>();
        var inRegion = new ArrayList<Endpoint>();
        var far = new ArrayList<Endpoint>();
        for (Replica replica : partition.getReplicasList()) {
            Node node = nodes.get(replica.getNode());
            if (node == null || replica.getRole() == Role.ROLE_LEARNER && !servesReads(partition, node)) {
                continue;
            }
            Endpoint endpoint = endpoints.get(replica.getNode());
            if (replica.getRole() == Role.ROLE_PRIMARY) {
                table.primaries.set(number, endpoint);
            }
            if (isUp(node)) {
                int distance = zone.isEmpty() ? 0 : Zones.distance(zone, node.getZone());
                (distance == 0 ? near : distance == 1 ? inRegion : far).add(endpoint);
            }
        }
        table.near[number] = near.toArray(Endpoint[]::new);
        table.inRegion[number] = inRegion.toArray(Endpoint[]::new);
        table.far[number] = far.toArray(Endpoint[]::new);
    }

    /**
     * Returns the primary, or the nearest replica without a {@link #penalty} if the primary has a penalty
     * or is unknown. Null if there is neither.
     */
    private @Nullable Endpoint primaryOrReplica(TableView table, int partition, Set<Endpoint> tried, long now) {
        Endpoint primary = table.primaries.get(partition);
        if (primary != null && penalty(primary, tried, now) == 0) {
            return primary;
        }
        Endpoint replica = nearest(table, partition, tried, now);
        return replica != null ? replica : primary;
    }

    private @Nullable Endpoint nearest(TableView table, int partition, Set<Endpoint> tried, long now) {
        Endpoint found = fastest(table.near[partition], tried, now);
        found = found != null ? found : fastest(table.inRegion[partition], tried, now);
        return found != null ? found : fastest(table.far[partition], tried, now);
    }

    /**
     * Returns the fastest node without a {@link #penalty}; null if there is none. Among equally fast nodes
     * it chooses at random, to spread the reads.
     */
    private @Nullable Endpoint fastest(Endpoint[] nodes, Set<Endpoint> tried, long now) {
        Endpoint found = null;
        int start = nodes.length > 1 ? ThreadLocalRandom.current().nextInt(nodes.length) : 0;
        for (int i = 0; i < nodes.length; i++) {
            Endpoint node = nodes[(start + i) % nodes.length];
            if (penalty(node, tried, now) == 0 && (found == null || stats.isClearlyFaster(node, found, now))) {
                found = node;
            }
        }
        return found;
    }

    /**
     * Returns the node with the lowest {@link #penalty}.
     *
     * @param wanted the node to prefer in a tie; null to choose at random
     */
    private Endpoint best(Endpoint[] all, @Nullable Endpoint wanted, Set<Endpoint> tried, long now) {
        int start = ThreadLocalRandom.current().nextInt(all.length);
        Endpoint best = wanted != null ? wanted : all[start];
        for (int i = 0; i < all.length && penalty(best, tried, now) > 0; i++) {
            Endpoint node = all[(start + i) % all.length];
            best = penalty(node, tried, now) < penalty(best, tried, now) ? node : best;
        }
        return best;
    }

    /**
     * Returns a node's penalty: 1 if this call has tried it, plus 2 if it has stopped responding, plus 2 if the cluster
     * reports it as unreachable or down. A responsive node that was tried thus beats a silent one: during an election
     * the former fails fast, while the latter uses up the deadline.
     */
    private int penalty(Endpoint node, Set<Endpoint> tried, long now) {
        return (tried.contains(node) ? 1 : 0)
                + (stats.isSuspect(node, now) ? 2 : 0)
                + (view.absent.contains(node) ? 2 : 0);
    }

    private Endpoint[] all(List<Endpoint> members) {
        var all = new LinkedHashSet<>(members);
        all.addAll(given);
        return all.toArray(Endpoint[]::new);
    }
}
