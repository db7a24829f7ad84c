package io.aitta.redis.port.cluster;

import io.aitta.api.RoutingTable;
import io.aitta.common.NumberedDatabases;
import io.aitta.common.PartitionId;
import io.aitta.proto.v1.RedisMode;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * What a master name of Sentinel stands for. A table's name stands for the primary of slot 0, so all its clients connect to
 * one node. A split table in the Redis mode standalone also has a name for each partition, such as {@code default.3}. Clients
 * that choose different names spread over the nodes as the primaries do, and all Sentinels still agree on each name.
 *
 * <p>In the mode auto, the other nodes report that they are replicas, and clients would reject them as masters.
 *
 * <p>A load may leave a table with fewer partitions. The names of the former ones then stand for the remaining ones in turn.
 *
 * @param partition empty if the name is that of the whole table
 */
public record MasterName(String table, OptionalInt partition) {
    private static final String ALIAS = "mymaster";
    private static final Pattern OF_PARTITION = Pattern.compile("(.+)\\.(0|[1-9][0-9]{0,2})");

    /** All names, sorted. */
    public static Stream<String> all(RoutingTable routing) {
        var ofTables = routing.tables().stream()
                .map(table -> table.name())
                .flatMap(table -> Stream.concat(
                        Stream.of(table),
                        IntStream.range(0, namedPartitions(routing, table))
                                .mapToObj(partition -> table + "." + partition)));
        return Stream.concat(Stream.of(ALIAS), ofTables)
                .filter(name -> find(routing, name).isPresent())
                .distinct()
                .sorted();
    }

    /** The usual name of a table's master. The numbered databases share one. */
    public static String of(String table) {
        return NumberedDatabases.TABLES.contains(table) ? ALIAS : table;
    }

    public static Optional<MasterName> find(RoutingTable routing, String name) {
        if (name.startsWith("_")) {
            return Optional.empty();
        }
        String table = name.equals(ALIAS) ? NumberedDatabases.FIRST : name;
        if (routing.hasTable(table)) {
            return Optional.of(new MasterName(table, OptionalInt.empty()));
        }
        var parts = OF_PARTITION.matcher(name);
        if (!parts.matches() || !routing.hasTable(parts.group(1))) {
            return Optional.empty();
        }
        int partition = Integer.parseInt(parts.group(2));
        return partition < namedPartitions(routing, parts.group(1))
                ? Optional.of(new MasterName(
                        parts.group(1),
                        OptionalInt.of(partition % routing.table(parts.group(1)).partitions())))
                : Optional.empty();
    }

    private static int namedPartitions(RoutingTable routing, String table) {
        var mode = routing.table(NumberedDatabases.settingsTableOf(routing::hasTable, table))
                .redisMode();
        int partitions =
                Math.max(routing.table(table).partitions(), routing.table(table).formerPartitions());
        return mode == RedisMode.REDIS_MODE_STANDALONE && partitions > 1 ? partitions : 0;
    }

    /** The partition whose primary is the master. */
    public PartitionId partitionIn(RoutingTable routing) {
        return partition.isPresent()
                ? routing.table(table).id(partition.getAsInt())
                : routing.table(NumberedDatabases.settingsTableOf(routing::hasTable, table))
                        .idOfSlot(0);
    }

    /** See {@link ReplicationView#of}. */
    public ReplicationView view(RoutingTable routing, boolean isExternal) {
        if (partition.isEmpty()) {
            return ReplicationView.of(routing, table, isExternal);
        }
        String entry = routing.table(table).entryNodeOf(partition.getAsInt());
        var master = routing.topology().getNodesList().stream()
                .filter(node -> node.getId().equals(entry))
                .findFirst()
                .flatMap(node -> ClusterView.member(node, isExternal));
        return new ReplicationView(master.orElse(null), List.of(), true, false);
    }
}
