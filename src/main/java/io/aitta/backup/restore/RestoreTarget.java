package io.aitta.backup.restore;

import com.google.protobuf.ByteString;
import io.aitta.backup.Manifest.TableBackup;
import io.aitta.client.AittaClient;
import io.aitta.client.AittaException;
import io.aitta.client.AittaTable;
import io.aitta.client.Condition;
import io.aitta.client.Consistency;
import io.aitta.client.KeyRange;
import io.aitta.client.ScanOptions;
import io.aitta.client.SetOptions;
import io.aitta.proto.v1.AdminGrpc;
import io.aitta.proto.v1.AlterTableRequest;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.CreateUserRequest;
import io.aitta.proto.v1.GetTopologyRequest;
import io.aitta.proto.v1.ListNodesRequest;
import io.aitta.proto.v1.ListTablesRequest;
import io.aitta.proto.v1.ListUsersRequest;
import io.aitta.proto.v1.NodeState;
import io.aitta.proto.v1.PipelineOrder;
import io.aitta.proto.v1.SetTableLearnersRequest;
import io.aitta.proto.v1.StoreScriptRequest;
import io.aitta.proto.v1.StoredScript;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.TableOptions;
import io.aitta.proto.v1.User;
import io.aitta.transfer.IndexDefinitions;
import io.aitta.transfer.Row;
import io.aitta.transfer.RowWriter;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;

/** The cluster that a backup is restored to. Thread-safe; throws {@link AittaException}. */
public interface RestoreTarget {
    /** Returns the table; empty if it does not exist. */
    Optional<Table> table(String name);

    /** The names of all tables, except those of the system. */
    List<String> tables();

    boolean isEmpty(String table);

    /**
     * Reads all keys of a table from the primaries, in any order.
     *
     * @param receiver gets each row, and its key's expiry time as in {@link #write}. It may throw to abort
     */
    void read(String table, BiConsumer<Row, OptionalLong> receiver);

    /** The names of the users that are stored in the cluster. */
    List<String> users();

    /** The cluster time, which governs key expiry. The local clock may differ. */
    Instant now();

    /** Returns the number of nodes that are up, which limits the number of replicas of a partition. */
    int nodes();

    /** Creates a table with the options from the backup. */
    void create(String name, TableBackup like, int partitions, int replicas);

    /** Applies the options from the backup to a table, and makes it sharded if the original was. */
    void alter(String name, TableBackup like);

    /**
     * Throws unless the cluster would now accept a write with a key and a value of these sizes to an existing table.
     * The table's own limit on the value size is disregarded. No key is changed.
     */
    void checkWrite(String table, int keyBytes, int valueBytes);

    /** Removes all keys. */
    void flush(String table);

    /**
     * Writes a row. The result is false if its key has expired meanwhile.
     *
     * @param expiresAtMillis in Unix milliseconds; empty if the key never expires
     */
    CompletionStage<Boolean> write(String table, Row row, OptionalLong expiresAtMillis);

    /** Creates a table's search indexes, or replaces those of the same names: see {@link IndexDefinitions}. */
    void createIndexes(String table, List<List<String>> commands);

    void setLearners(String table, String zone, int count);

    void storeScript(StoredScript script);

    /**
     * Whether the target is the cluster with this id, or has replaced that cluster by {@code --force-new-cluster} or a
     * failover.
     */
    boolean isOrWas(String clusterId);

    String clusterId();

    /** Creates a user with its current token. Succeeds if exactly this user exists. */
    void createUser(User user);

    /** A target backed by a client, which the caller must close. */
    final class ClientTarget implements RestoreTarget {
        /** The timeout for table-wide calls, which take longer with many partitions. */
        private static final Duration LONG = Duration.ofSeconds(60);

        private final AittaClient client;
        private final Duration deadline;
        private final long mergeId;
        private final Map<String, RowWriter> writers = new ConcurrentHashMap<>();

        /** @param deadline the deadline of each call */
        public ClientTarget(AittaClient client, Duration deadline) {
            this(client, deadline, 0);
        }

        /** @param mergeId that of the merge which has paused the table */
        ClientTarget(AittaClient client, Duration deadline, long mergeId) {
            this.client = client;
            this.deadline = deadline;
            this.mergeId = mergeId;
        }

        private AittaTable keysOf(String table) {
            return client.table(table);
        }

        @Override
        public Optional<Table> table(String name) {
            return admin(deadline).listTables(ListTablesRequest.getDefaultInstance()).getTablesList().stream()
                    .filter(table -> table.getName().equals(name))
                    .findFirst();
        }

        @Override
        public List<String> tables() {
            return admin(deadline).listTables(ListTablesRequest.getDefaultInstance()).getTablesList().stream()
                    .map(Table::getName)
                    .filter(name -> !name.startsWith("_"))
                    .toList();
        }

        @Override
        public void read(String table, BiConsumer<Row, OptionalLong> receiver) {
            new TableReader(keysOf(table).withDeadline(LONG).withConsistency(Consistency.STRONG), receiver).run();
        }

        @Override
        public List<String> users() {
            return admin(deadline).listUsers(ListUsersRequest.getDefaultInstance()).getUsersList().stream()
                    .map(User::getName)
                    .toList();
        }

        @Override
        public boolean isEmpty(String table) {
            var scan = keysOf(table)
                    .withDeadline(LONG)
                    .withConsistency(Consistency.STRONG)
                    .scan(KeyRange.all(), ScanOptions.DEFAULT.keysOnly().limit(1));
            try (scan) {
                return !scan.hasNext();
            }
        }

        @Override
        public Instant now() {
            return client.clusterTime().await();
        }

        @Override
        public int nodes() {
            return (int) admin(deadline).listNodes(ListNodesRequest.getDefaultInstance()).getNodesList().stream()
                    .filter(node -> node.getState() == NodeState.NODE_STATE_UP)
                    .count();
        }

        @Override
        public void create(String name, TableBackup like, int partitions, int replicas) {
            // A table that became sharded keeps its ordered index until its first split, but a sharded table cannot be
            // created with one.
            var options =
                    like.options().toBuilder().setOrderedIndex(like.options().getOrderedIndex() && !like.sharded());
            admin().createTable(CreateTableRequest.newBuilder()
                    .setName(name)
                    .setPartitions(partitions)
                    .setSinglePartition(!like.sharded())
                    .setReplicas(replicas)
                    .setOptions(options)
                    .build());
        }

        @Override
        public void alter(String name, TableBackup like) {
            var options = like.options().toBuilder().clearOrderedIndex();
            // A backup has this option only if it was set, and a cluster accepts the option only from version 4.
            if (!options.hasPipelineOrder()
                    && table(name)
                            .filter(found -> found.getOptions().hasPipelineOrder())
                            .isPresent()) {
                options.setPipelineOrder(PipelineOrder.PIPELINE_ORDER_TABLE);
            }
            admin().alterTable(AlterTableRequest.newBuilder()
                    .setSharded(like.sharded())
                    .setName(name)
                    .setOptions(options)
                    .build());
        }

        private AdminGrpc.AdminBlockingStub admin() {
            return admin(LONG);
        }

        private AdminGrpc.AdminBlockingStub admin(Duration limit) {
            return client.admin().withDeadlineAfter(limit.toNanos(), TimeUnit.NANOSECONDS);
        }

        @Override
        public void checkWrite(String table, int keyBytes, int valueBytes) {
            int limit = table(table)
                    .map(found -> found.getOptions().getMaxValueBytes())
                    .orElse(0);
            // The limit does not apply to a merge.
            boolean isAboveLimit = mergeId == 0 && limit != 0 && valueBytes > limit;
            if (isAboveLimit) {
                setValueLimit(table, 0);
            }
            try {
                // No key ever has this version, so the write is checked but never applied.
                var never = SetOptions.DEFAULT.onlyIf(Condition.hasVersion(Long.MAX_VALUE));
                keysOf(table)
                        .withDeadline(deadline)
                        .set(ByteString.copyFrom(new byte[keyBytes]), ByteString.copyFrom(new byte[valueBytes]), never)
                        .await();
            } finally {
                if (isAboveLimit) {
                    setValueLimit(table, limit);
                }
            }
        }

        private void setValueLimit(String table, int bytes) {
            admin().alterTable(AlterTableRequest.newBuilder()
                    .setName(table)
                    .setOptions(TableOptions.newBuilder().setMaxValueBytes(bytes))
                    .build());
        }

        @Override
        public void flush(String table) {
            keysOf(table).withDeadline(LONG).flush().await();
        }

        @Override
        public CompletionStage<Boolean> write(String table, Row row, OptionalLong expiresAtMillis) {
            var writer = writers.computeIfAbsent(
                    table, name -> new RowWriter(keysOf(name).withDeadline(deadline), false, false));
            return expiresAtMillis.isPresent()
                    ? writer.writeExpiringAt(row, expiresAtMillis.getAsLong())
                    : writer.write(row);
        }

        @Override
        public void createIndexes(String table, List<List<String>> commands) {
            IndexDefinitions.write(keysOf(table).withDeadline(LONG), commands);
        }

        @Override
        public void setLearners(String table, String zone, int count) {
            admin().setTableLearners(SetTableLearnersRequest.newBuilder()
                    .setTable(table)
                    .setZone(zone)
                    .setCount(count)
                    .build());
        }

        @Override
        public boolean isOrWas(String clusterId) {
            var topology = admin(deadline).getTopology(GetTopologyRequest.getDefaultInstance());
            return topology.getClusterId().equals(clusterId)
                    || topology.getFormerClusterIdsList().contains(clusterId);
        }

        @Override
        public String clusterId() {
            return admin(deadline)
                    .getTopology(GetTopologyRequest.getDefaultInstance())
                    .getClusterId();
        }

        @Override
        public void createUser(User user) {
            admin().createUser(CreateUserRequest.newBuilder()
                    .setName(user.getName())
                    .addAllGrants(user.getGrantsList())
                    .setNoScripts(user.getNoScripts())
                    .setTokenHash(user.getTokenHash())
                    .build());
        }

        @Override
        public void storeScript(StoredScript script) {
            client.backup()
                    .withDeadlineAfter(LONG.toNanos(), TimeUnit.NANOSECONDS)
                    .storeScript(
                            StoreScriptRequest.newBuilder().setScript(script).build());
        }
    }
}
