package io.aitta.client;

import io.aitta.core.hash.KeyHash;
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
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicReferenceArray;
import java.util.function.LongSupplier;

/**
 * Chooses the node for each call, by the last topology that the client has seen: the node of the primary or of the nearest
 * replica if that is known and answers, otherwise any node. A wrong choice only costs time, because every node accepts every
 * call. Thread-safe. The first attempt of a call costs one look-up and no allocation.
 */
final class Router {
    record Place(String table, byte[] key) {}

    /** The replicas that may answer. */
    enum Preference {
        PRIMARY,
        NEAREST
    }

    /** A table as of one topology. */
    private static final class TableView {
        final int partitions;
        final ReadConsistency defaultConsistency;
        /** The primary of each partition; null: unknown. Replies can change single ones between two topologies. */
        final AtomicReferenceArray<Endpoint> primaries;
        /**
         * The replicas of each partition that are up, serve reads, and are in the client's zone. If the client has no
         * zone, all are here.
         */
        final Endpoint[][] near;
        /** The same for replicas in other zones. */
        final Endpoint[][] far;

        TableView(int partitions, ReadConsistency defaultConsistency) {
            this.partitions = partitions;
            this.defaultConsistency = defaultConsistency;
            this.primaries = new AtomicReferenceArray<>(partitions);
            this.near = new Endpoint[partitions][0];
            this.far = new Endpoint[partitions][0];
        }
    }

    /** @param all the nodes that are up and the configured endpoints; at least one */
    private record View(long epoch, Map<String, TableView> tables, Endpoint[] all) {}

    private final List<Endpoint> given;
    private final String zone;
    private final LongSupplier nanos;
    private final NodeStats stats;
    private volatile View view;

    /**
     * @param given the configured endpoints; at least one
     * @param zone the client's zone; empty: unknown
     * @param nanos the monotonic clock, as {@link System#nanoTime}
     */
    Router(List<Endpoint> given, String zone, LongSupplier nanos) {
        this.given = List.copyOf(given);
        this.zone = zone;
        this.nanos = nanos;
        this.stats = new NodeStats(nanos);
        this.view = new View(0, Map.of(), all(List.of()));
    }

    /** The epoch of the last topology; 0: none yet. */
    long epoch() {
        return view.epoch;
    }

    /** The number of partitions of a table; 0: unknown. */
    int partitions(String table) {
        TableView known = view.tables.get(table);
        return known == null ? 0 : known.partitions;
    }

    /** The table's default consistency; UNSPECIFIED: unknown. */
    ReadConsistency defaultConsistency(String table) {
        TableView known = view.tables.get(table);
        return known == null ? ReadConsistency.READ_CONSISTENCY_UNSPECIFIED : known.defaultConsistency;
    }

    /**
     * Chooses the node for the next attempt of a call.
     *
     * @param place null: any node
     * @param tried the nodes that this call has tried; if these are all, they are tried again
     */
    Endpoint pick(Place place, Preference preference, Set<Endpoint> tried) {
        View known = view;
        long now = nanos.getAsLong();
        TableView table = place == null ? null : known.tables.get(place.table);
        Endpoint wanted = null;
        if (table != null) {
            int partition = KeyHash.partitionOf(place.key, table.partitions);
            wanted = preference == Preference.NEAREST
                    ? nearest(table, partition, tried, now)
                    : table.primaries.get(partition);
        }
        return best(known.all, wanted, tried, now);
    }

    /** Chooses the node for a call about a whole partition: the primary's if it is known and answers, otherwise any. */
    Endpoint pick(String table, int partition) {
        View known = view;
        TableView there = known.tables.get(table);
        Endpoint primary = there == null || partition >= there.partitions ? null : there.primaries.get(partition);
        return best(known.all, primary, Set.of(), nanos.getAsLong());
    }

    /** Returns whether there are nodes that are not in {@code tried}. */
    boolean hasMoreThan(Set<Endpoint> tried) {
        for (Endpoint node : view.all) {
            if (!tried.contains(node)) {
                return true;
            }
        }
        return false;
    }

    NodeStats stats() {
        return stats;
    }

    /** Notes the primary of a partition, as a reply named it. */
    void learn(String table, PartitionRoute route) {
        TableView known = view.tables.get(table);
        if (known != null
                && route.getPartition() < known.partitions
                && !route.getEndpoint().isEmpty()) {
            known.primaries.set(route.getPartition(), Endpoint.parse(route.getEndpoint()));
        }
    }

    /** Uses this topology from now on, unless it is older than the last one. */
    synchronized void learn(Topology topology) {
        if (topology.getEpoch() < view.epoch) {
            return;
        }
        var nodes = new HashMap<String, Node>();
        var endpoints = new HashMap<String, Endpoint>();
        var up = new ArrayList<Endpoint>();
        for (Node node : topology.getNodesList()) {
            if (!node.getGrpcEndpoint().isEmpty()) {
                Endpoint endpoint = Endpoint.parse(node.getGrpcEndpoint());
                nodes.put(node.getId(), node);
                endpoints.put(node.getId(), endpoint);
                if (isUp(node)) {
                    up.add(endpoint);
                }
            }
        }
        var tables = new HashMap<String, TableView>();
        for (var table : topology.getTablesList()) {
            var consistency = table.getOptions().getDefaultReadConsistency();
            tables.put(table.getName(), new TableView(table.getPartitions(), consistency));
        }
        for (var partition : topology.getPartitionsList()) {
            TableView table = tables.get(partition.getTable());
            if (table != null && partition.getPartition() < table.partitions) {
                place(table, partition, nodes, endpoints);
            }
        }
        view = new View(topology.getEpoch(), tables, all(up));
        stats.forgetOthersThan(Set.of(view.all));
    }

    /** A node that is being drained serves requests until its last replica has moved. */
    private static boolean isUp(Node node) {
        return node.getState() == NodeState.NODE_STATE_UP || node.getState() == NodeState.NODE_STATE_DRAINING;
    }

    /** A learner serves clients in its own zone. During a migration it may not have its data yet. */
    private boolean servesReads(Partition partition, Node learner) {
        return partition.getMigration() == 0 && !zone.isEmpty() && zone.equals(learner.getZone());
    }

    private void place(TableView table, Partition partition, Map<String, Node> nodes, Map<String, Endpoint> endpoints) {
        int number = partition.getPartition();
        var near = new ArrayList<Endpoint>();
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
                (zone.isEmpty() || zone.equals(node.getZone()) ? near : far).add(endpoint);
            }
        }
        table.near[number] = near.toArray(Endpoint[]::new);
        table.far[number] = far.toArray(Endpoint[]::new);
    }

    private Endpoint nearest(TableView table, int partition, Set<Endpoint> tried, long now) {
        Endpoint found = fastest(table.near[partition], tried, now);
        return found != null ? found : fastest(table.far[partition], tried, now);
    }

    /** Returns the fastest good node, chosen at random among equals to spread reads; null if there is none. */
    private Endpoint fastest(Endpoint[] nodes, Set<Endpoint> tried, long now) {
        Endpoint found = null;
        int start = nodes.length > 1 ? ThreadLocalRandom.current().nextInt(nodes.length) : 0;
        for (int i = 0; i < nodes.length; i++) {
            Endpoint node = nodes[(start + i) % nodes.length];
            if (faults(node, tried, now) == 0 && (found == null || stats.isClearlyFaster(node, found, now))) {
                found = node;
            }
        }
        return found;
    }

    /**
     * Returns the node with the fewest faults.
     *
     * @param wanted the preferred one of equally good nodes; null: a random one
     */
    private Endpoint best(Endpoint[] all, Endpoint wanted, Set<Endpoint> tried, long now) {
        int start = ThreadLocalRandom.current().nextInt(all.length);
        Endpoint best = wanted != null ? wanted : all[start];
        for (int i = 0; i < all.length && faults(best, tried, now) > 0; i++) {
            Endpoint node = all[(start + i) % all.length];
            best = faults(node, tried, now) < faults(best, tried, now) ? node : best;
        }
        return best;
    }

    /** Returns 0 for a good node. A node that this call has tried is worse than one that has only failed lately. */
    private int faults(Endpoint node, Set<Endpoint> tried, long now) {
        return (tried.contains(node) ? 2 : 0) + (stats.isSuspect(node, now) ? 1 : 0);
    }

    private Endpoint[] all(List<Endpoint> up) {
        var all = new LinkedHashSet<>(up);
        all.addAll(given);
        return all.toArray(Endpoint[]::new);
    }
}
