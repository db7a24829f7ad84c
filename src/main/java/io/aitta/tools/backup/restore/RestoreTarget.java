package io.aitta.tools.backup.restore;

import io.aitta.client.AittaClient;
import io.aitta.client.AittaException;
import io.aitta.client.Consistency;
import io.aitta.client.KeyRange;
import io.aitta.client.ScanOptions;
import io.aitta.proto.v1.AdminGrpc;
import io.aitta.proto.v1.CreateUserRequest;
import io.aitta.proto.v1.GetTopologyRequest;
import io.aitta.proto.v1.ListSettingsRequest;
import io.aitta.proto.v1.ListTablesRequest;
import io.aitta.proto.v1.ListTablesResponse;
import io.aitta.proto.v1.ListUsersRequest;
import io.aitta.proto.v1.SetPlacementRequest;
import io.aitta.proto.v1.SetSettingRequest;
import io.aitta.proto.v1.SetTableLearnersRequest;
import io.aitta.proto.v1.StoreScriptRequest;
import io.aitta.proto.v1.StoredScript;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.Topology;
import io.aitta.proto.v1.User;
import io.aitta.tools.backup.ClusterData;
import io.aitta.tools.transfer.IndexDefinitions;
import io.aitta.tools.transfer.ToolServices;
import io.aitta.tools.transfer.load.LoadTarget;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.DoubleConsumer;

/** The cluster that a backup is restored to. Thread-safe; throws {@link AittaException}. */
public interface RestoreTarget {
    Topology topology();

    /** The tables and the unfinished loads, as one node knows them. */
    ListTablesResponse tables();

    /** Returns the table; empty if it does not exist. */
    default Optional<Table> table(String name) {
        return tables().getTablesList().stream()
                .filter(table -> table.getName().equals(name))
                .findAny();
    }

    LoadTarget loads();

    boolean isEmpty(String table);

    /** The names of the users that are stored in the cluster. */
    List<String> users();

    /** See {@link IndexDefinitions#read}. */
    List<List<String>> indexes(String table);

    /** See {@link IndexDefinitions#awaitBuilt}. */
    void awaitIndexes(String table, List<List<String>> commands, DoubleConsumer progress);

    void setLearners(String table, String zone, int count);

    void storeScript(StoredScript script);

    void setPlacement(SetPlacementRequest request);

    /** See {@link ClusterData#settings}. */
    Map<String, String> settings();

    void setSetting(String key, String value);

    /**
     * Whether the target is the cluster with this id, or has replaced that cluster by {@code --force-new-cluster} or a
     * failover.
     */
    default boolean isOrWas(String clusterId) {
        var topology = topology();
        return topology.getClusterId().equals(clusterId)
                || topology.getFormerClusterIdsList().contains(clusterId);
    }

    /** Creates a user with its current token. Succeeds if exactly this user exists. */
    void createUser(User user);

    /** A target backed by a client, which the caller must close. */
    final class ClientTarget implements RestoreTarget {
        /** The timeout for table-wide calls, which take longer with many partitions. */
        private static final Duration LONG = Duration.ofSeconds(60);

        private final AittaClient client;
        private final Duration deadline;

        /** @param deadline the deadline of each call */
        public ClientTarget(AittaClient client, Duration deadline) {
            this.client = client;
            this.deadline = deadline;
        }

        @Override
        public Topology topology() {
            return admin(deadline).getTopology(GetTopologyRequest.getDefaultInstance());
        }

        @Override
        public ListTablesResponse tables() {
            return admin(deadline).listTables(ListTablesRequest.getDefaultInstance());
        }

        @Override
        public LoadTarget loads() {
            return LoadTarget.of(client);
        }

        @Override
        public List<String> users() {
            return admin(deadline).listUsers(ListUsersRequest.getDefaultInstance()).getUsersList().stream()
                    .map(User::getName)
                    .toList();
        }

        @Override
        public boolean isEmpty(String table) {
            var scan = client.table(table)
                    .withDeadline(LONG)
                    .withConsistency(Consistency.STRONG)
                    .scan(KeyRange.all(), ScanOptions.DEFAULT.keysOnly().limit(1));
            try (scan) {
                return !scan.hasNext();
            }
        }

        private AdminGrpc.AdminBlockingStub admin() {
            return admin(LONG);
        }

        private AdminGrpc.AdminBlockingStub admin(Duration limit) {
            return client.admin().withDeadlineAfter(limit.toNanos(), TimeUnit.NANOSECONDS);
        }

        @Override
        public List<List<String>> indexes(String table) {
            return IndexDefinitions.read(client.table(table).withDeadline(deadline));
        }

        @Override
        public void awaitIndexes(String table, List<List<String>> commands, DoubleConsumer progress) {
            IndexDefinitions.awaitBuilt(client.table(table).withDeadline(deadline), commands, progress);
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
        public void setPlacement(SetPlacementRequest request) {
            admin().setPlacement(request);
        }

        @Override
        public Map<String, String> settings() {
            return ClusterData.settingsIn(admin(deadline).listSettings(ListSettingsRequest.getDefaultInstance()));
        }

        @Override
        public void setSetting(String key, String value) {
            admin().setSetting(SetSettingRequest.newBuilder()
                    .setKey(key)
                    .setValue(value)
                    .build());
        }

        @Override
        public void createUser(User user) {
            admin().createUser(CreateUserRequest.newBuilder()
                    .setName(user.getName())
                    .addAllGrants(user.getGrantsList())
                    .setNoScripts(user.getNoScripts())
                    .setFlush(!user.getNoFlush())
                    .setTokenHash(user.getTokenHash())
                    .setCertificate(user.getCertificate())
                    .setExpiresMillis(user.getExpiresMillis())
                    .build());
        }

        @Override
        public void storeScript(StoredScript script) {
            ToolServices.backup(client)
                    .withDeadlineAfter(LONG.toNanos(), TimeUnit.NANOSECONDS)
                    .storeScript(
                            StoreScriptRequest.newBuilder().setScript(script).build());
        }
    }
}
