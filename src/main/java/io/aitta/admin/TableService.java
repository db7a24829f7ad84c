package io.aitta.admin;

import io.aitta.config.LimitSettings;
import io.aitta.core.ApiEnums;
import io.aitta.core.topology.Order;
import io.aitta.core.topology.TableOptions.Consistency;
import io.aitta.core.topology.rules.TopologyState;
import io.aitta.gateway.Call;
import io.aitta.gateway.ErrorReason;
import io.aitta.gateway.Problem;
import io.aitta.gateway.TableNames;
import io.aitta.gateway.TopologySource;
import io.aitta.proto.v1.AlterTableRequest;
import io.aitta.proto.v1.AlterTableResponse;
import io.aitta.proto.v1.ChangeResponse;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.CreateTableResponse;
import io.aitta.proto.v1.DescribeTableRequest;
import io.aitta.proto.v1.DescribeTableResponse;
import io.aitta.proto.v1.DropTableRequest;
import io.aitta.proto.v1.DropTableResponse;
import io.aitta.proto.v1.ListTablesRequest;
import io.aitta.proto.v1.ListTablesResponse;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.ReadConsistency;
import io.aitta.proto.v1.SetTableLearnersRequest;
import io.aitta.proto.v1.SetTableReplicasRequest;
import io.aitta.proto.v1.TableOptions;
import io.aitta.proto.v1.Topology;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/**
 * Lists and describes tables from the topology that this node knows, and sends requested changes to the orchestrator.
 * Thread-safe.
 */
record TableService(OrderSender orders, TopologySource messages, LimitSettings limits) {
    CompletionStage<CreateTableResponse> createTable(CreateTableRequest request, Call call) {
        changeable(request.getName());
        if (request.hasPartitions() && outside(request.getPartitions(), TopologyState.MAX_PARTITIONS)) {
            throw Problem.inField(
                    ErrorReason.BAD_PARTITIONS,
                    "partitions",
                    Integer.toUnsignedString(request.getPartitions())
                            + " partitions: a table has 1 to 4,096; leave it out for the cluster's default");
        }
        if (request.hasReplicas() && outside(request.getReplicas(), TopologyState.MAX_REPLICAS)) {
            throw Problem.inField(
                    ErrorReason.BAD_REPLICAS,
                    "replicas",
                    Integer.toUnsignedString(request.getReplicas())
                            + " replicas: a partition has 1 to 7; leave it out for the cluster's default");
        }
        check(request.getOptions());
        var order = new Order.CreateTable(
                request.getName(),
                request.hasPartitions() ? OptionalInt.of(request.getPartitions()) : OptionalInt.empty(),
                request.hasReplicas() ? OptionalInt.of(request.getReplicas()) : OptionalInt.empty(),
                options(request.getOptions()));
        return orders.send(order, call).thenApply(done -> {
            var response = CreateTableResponse.newBuilder()
                    .setEpoch(done.epoch())
                    .setPartitionsNotReady(done.partitionsNotReady());
            AdminChecks.tableIfKnown(messages.current(), request.getName()).ifPresent(response::setTable);
            return response.build();
        });
    }

    CompletionStage<AlterTableResponse> alterTable(AlterTableRequest request, Call call) {
        changeable(request.getName());
        var options = request.getOptions();
        if (options.equals(TableOptions.getDefaultInstance())) {
            throw AdminChecks.badOption(
                    "options",
                    "nothing to alter; give default_time_to_live_millis, default_read_consistency or"
                            + " max_value_bytes");
        }
        check(options);
        var order = new Order.AlterTable(
                request.getName(),
                options.hasDefaultTimeToLiveMillis()
                        ? OptionalLong.of(options.getDefaultTimeToLiveMillis())
                        : OptionalLong.empty(),
                options.hasDefaultReadConsistency()
                        ? Optional.of(consistency(options.getDefaultReadConsistency()))
                        : Optional.empty(),
                options.hasMaxValueBytes() ? OptionalInt.of(options.getMaxValueBytes()) : OptionalInt.empty());
        return orders.send(order, call).thenApply(done -> {
            var response = AlterTableResponse.newBuilder().setEpoch(done.epoch());
            AdminChecks.tableIfKnown(messages.current(), request.getName()).ifPresent(response::setTable);
            return response.build();
        });
    }

    private static io.aitta.core.topology.TableOptions options(TableOptions options) {
        return new io.aitta.core.topology.TableOptions(
                options.getDefaultTimeToLiveMillis(),
                consistency(options.getDefaultReadConsistency()),
                options.getMaxValueBytes());
    }

    private static Consistency consistency(ReadConsistency consistency) {
        return consistency == ReadConsistency.READ_CONSISTENCY_UNSPECIFIED
                ? Consistency.STRONG
                : Consistency.valueOf(ApiEnums.shortName(consistency));
    }

    private void check(TableOptions options) {
        if (options.getDefaultTimeToLiveMillis() < 0) {
            throw AdminChecks.badOption(
                    "options.default_time_to_live_millis",
                    Long.toUnsignedString(options.getDefaultTimeToLiveMillis())
                            + " ms is too large; 0 means that values never expire");
        }
        if (options.getDefaultReadConsistency() == ReadConsistency.UNRECOGNIZED
                || options.hasDefaultReadConsistency()
                        && options.getDefaultReadConsistency() == ReadConsistency.READ_CONSISTENCY_UNSPECIFIED) {
            throw AdminChecks.badOption(
                    "options.default_read_consistency",
                    "it must be READ_CONSISTENCY_STRONG, READ_CONSISTENCY_SESSION or READ_CONSISTENCY_EVENTUAL");
        }
        if (Integer.compareUnsigned(options.getMaxValueBytes(), limits.valueBytes()) > 0) {
            throw AdminChecks.badOption(
                    "options.max_value_bytes",
                    Integer.toUnsignedString(options.getMaxValueBytes())
                            + " bytes are more than aitta.limits.value-bytes = " + limits.valueBytes());
        }
    }

    /** Whether an unsigned number is 0 or above {@code max}. */
    private static boolean outside(int number, int max) {
        return number == 0 || Integer.compareUnsigned(number, max) > 0;
    }

    CompletionStage<DropTableResponse> dropTable(DropTableRequest request, Call call) {
        changeable(request.getName());
        return orders.send(new Order.DropTable(request.getName()), call)
                .thenApply(done ->
                        DropTableResponse.newBuilder().setEpoch(done.epoch()).build());
    }

    CompletionStage<ListTablesResponse> listTables(ListTablesRequest request) {
        Topology now = messages.current();
        return CompletableFuture.completedFuture(ListTablesResponse.newBuilder()
                .setEpoch(now.getEpoch())
                .addAllTables(now.getTablesList())
                .build());
    }

    CompletionStage<DescribeTableResponse> describeTable(DescribeTableRequest request) {
        Topology now = messages.current();
        return CompletableFuture.completedFuture(DescribeTableResponse.newBuilder()
                .setEpoch(now.getEpoch())
                .setTable(AdminChecks.table(now, request.getName()))
                .addAllPartitions(partitions(now, request.getName()))
                .build());
    }

    CompletionStage<ChangeResponse> setTableReplicas(SetTableReplicasRequest request, Call call) {
        AdminChecks.tableName(request.getTable());
        AdminChecks.replicas("replicas", request.getReplicas(), 1);
        return orders.change(new Order.SetReplicas(request.getTable(), request.getReplicas()), call);
    }

    CompletionStage<ChangeResponse> setTableLearners(SetTableLearnersRequest request, Call call) {
        AdminChecks.tableName(request.getTable());
        AdminChecks.zone(request.getZone());
        AdminChecks.replicas("count", request.getCount(), 0);
        return orders.change(new Order.SetLearners(request.getTable(), request.getZone(), request.getCount()), call);
    }

    private static void changeable(String name) {
        if (TableNames.isSystem(name)) {
            throw TableNames.isProtected(name);
        }
        if (!TableNames.isLegal(name)) {
            throw TableNames.illegal(name);
        }
    }

    static List<Partition> partitions(Topology topology, String table) {
        return topology.getPartitionsList().stream()
                .filter(partition -> partition.getTable().equals(table))
                .toList();
    }
}
