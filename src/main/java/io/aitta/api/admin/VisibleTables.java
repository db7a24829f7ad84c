package io.aitta.api.admin;

import io.aitta.common.counts.Counts;
import io.aitta.platform.security.Principal;
import io.aitta.platform.security.Role;
import io.aitta.proto.v1.GetInfoResponse;
import io.aitta.proto.v1.ListMigrationsResponse;
import io.aitta.proto.v1.ListNodesResponse;
import io.aitta.proto.v1.ListTablesResponse;
import io.aitta.proto.v1.Node;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.Topology;
import java.util.List;
import java.util.stream.Collectors;

/**
 * Removes from a response the tables for which the caller has no grant, and the texts about the whole cluster that
 * may name them. A caller with a grant for all tables gets the same instance back. Thread-safe.
 */
record VisibleTables(Principal caller) {
    private boolean areAll() {
        return caller.keys(Role.MONITOR, "*").isAll();
    }

    private boolean isVisible(String table) {
        return !caller.keys(Role.MONITOR, table).isEmpty();
    }

    private List<Table> among(List<Table> tables) {
        return tables.stream().filter(table -> isVisible(table.getName())).toList();
    }

    /** The message of a fault may have the path of a replica's file. */
    private static List<Node> withoutFaultMessages(List<Node> nodes) {
        return nodes.stream()
                .map(node -> node.toBuilder().clearFaultMessage().build())
                .toList();
    }

    /** @param topology a whole topology, not a difference */
    Topology filter(Topology topology) {
        if (areAll()) {
            return topology;
        }
        var tables = among(topology.getTablesList());
        var names = tables.stream().map(Table::getName).collect(Collectors.toSet());
        return topology.toBuilder()
                .setFiltered(true)
                .clearNodes()
                .addAllNodes(withoutFaultMessages(topology.getNodesList()))
                .clearTables()
                .addAllTables(tables)
                .clearPartitions()
                .addAllPartitions(topology.getPartitionsList().stream()
                        .filter(partition -> names.contains(partition.getTable()))
                        .toList())
                .build();
    }

    ListTablesResponse filter(ListTablesResponse list) {
        return areAll()
                ? list
                : list.toBuilder()
                        .clearTables()
                        .addAllTables(among(list.getTablesList()))
                        .clearLoads()
                        .addAllLoads(among(list.getLoadsList()))
                        .setCounts(Counts.only(list.getCounts(), this::isVisible))
                        .build();
    }

    ListNodesResponse filter(ListNodesResponse list) {
        return areAll()
                ? list
                : list.toBuilder()
                        .clearNodes()
                        .addAllNodes(withoutFaultMessages(list.getNodesList()))
                        .setCounts(Counts.only(list.getCounts(), this::isVisible))
                        .build();
    }

    /** @param ofTable the response to a request that names a table, unless the caller sees all tables */
    ListMigrationsResponse filter(ListMigrationsResponse ofTable) {
        return areAll()
                ? ofTable
                : ofTable.toBuilder().clearSpaceShortages().clearBalance().build();
    }

    /** @param ofTable the response to a request that names a table, unless the caller sees all tables */
    GetInfoResponse filter(GetInfoResponse ofTable) {
        return areAll()
                ? ofTable
                : ofTable.toBuilder().clearEvents().clearLastBackup().build();
    }
}
