package io.aitta.api.admin;

import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.TableNames;
import io.aitta.api.TopologySource;
import io.aitta.common.SlotRange;
import io.aitta.config.LimitSettings;
import io.aitta.orchestrator.TopologyView;
import io.aitta.proto.v1.AlterTableRequest;
import io.aitta.proto.v1.AlterTableResponse;
import io.aitta.proto.v1.ChangeResponse;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.CreateTableResponse;
import io.aitta.proto.v1.DescribeTableRequest;
import io.aitta.proto.v1.DescribeTableResponse;
import io.aitta.proto.v1.DropTableRequest;
import io.aitta.proto.v1.DropTableResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ListTablesRequest;
import io.aitta.proto.v1.ListTablesResponse;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.ReadConsistency;
import io.aitta.proto.v1.RedisMode;
import io.aitta.proto.v1.SetTableLearnersRequest;
import io.aitta.proto.v1.SetTableReplicasRequest;
import io.aitta.proto.v1.SplitTableRequest;
import io.aitta.proto.v1.SplitTableResponse;
import io.aitta.proto.v1.TableOptions;
import io.aitta.proto.v1.Topology;
import io.aitta.topology.AdminCommand;
import io.aitta.topology.Halving;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.rules.Decision;
import io.aitta.topology.rules.TopologyState;
import java.util.List;
import java.util.OptionalInt;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/**
 * Lists and describes tables from the topology that this node knows, and sends requested changes to the orchestrator.
 * Thread-safe.
 */
record TableService(AdminCommandSender commands, TopologyView view, TopologySource messages, LimitSettings limits) {
    CompletionStage<CreateTableResponse> createTable(CreateTableRequest request, Call call) {
        changeable(request.getName());
        if (request.hasPartitions() && outside(request.getPartitions(), TopologyState.MAX_PARTITIONS)) {
            throw ApiException.inField(
                    ErrorReason.BAD_PARTITIONS,
                    "partitions",
                    Integer.toUnsignedString(request.getPartitions())
                            + " partitions: a table has 1 to 256; leave it out to start with one");
        }
        if (request.getSinglePartition() && request.getPartitions() > 1) {
            throw ApiException.inField(
                    ErrorReason.BAD_PARTITIONS, "partitions", "a single-partition table cannot have more partitions");
        }
        if (request.hasReplicas() && outside(request.getReplicas(), TopologyState.MAX_REPLICAS)) {
            throw ApiException.inField(
                    ErrorReason.BAD_REPLICAS,
                    "replicas",
                    Integer.toUnsignedString(request.getReplicas())
                            + " replicas: a partition has 1 to 7; leave it out for the cluster's default");
        }
        if (request.getOptions().getOrderedIndex() && !request.getSinglePartition()) {
            throw AdminValidator.badOption(
                    "options.ordered_index", "it needs a single-partition table, because a split drops the index");
        }
        check(request.getOptions());
        var command = new AdminCommand.CreateTable(
                request.getName(),
                request.getSinglePartition()
                        ? OptionalInt.empty()
                        : OptionalInt.of(Math.max(1, request.getPartitions())),
                request.hasReplicas() ? OptionalInt.of(request.getReplicas()) : OptionalInt.empty(),
                request.getOptions());
        return commands.send(command, call).thenApply(done -> {
            var response = CreateTableResponse.newBuilder()
                    .setEpoch(done.epoch())
                    .setPartitionsNotReady(done.partitionsNotReady());
            AdminValidator.tableIfKnown(messages.current(), request.getName()).ifPresent(response::setTable);
            return response.build();
        });
    }

    CompletionStage<AlterTableResponse> alterTable(AlterTableRequest request, Call call) {
        changeable(request.getName());
        var options = request.getOptions();
        if (options.equals(TableOptions.getDefaultInstance()) && !request.getSharded()) {
            throw AdminValidator.badOption(
                    "options",
                    "nothing to alter; give sharded, default_time_to_live_millis, default_read_consistency,"
                            + " redis_mode or max_value_bytes");
        }
        if (options.hasOrderedIndex()) {
            throw AdminValidator.badOption(
                    "options.ordered_index", "it is fixed when a table is created; export the keys into a new table");
        }
        check(options);
        var command = new AdminCommand.AlterTable(request.getName(), options, request.getSharded());
        return commands.send(command, call).thenApply(done -> {
            var response = AlterTableResponse.newBuilder().setEpoch(done.epoch());
            AdminValidator.tableIfKnown(messages.current(), request.getName()).ifPresent(response::setTable);
            return response.build();
        });
    }

    CompletionStage<SplitTableResponse> splitTable(SplitTableRequest request, Call call) {
        changeable(request.getName());
        if (!request.hasPartitions() && !request.getCancel()) {
            throw ApiException.inField(
                    ErrorReason.BAD_PARTITIONS, "partitions", "set the number of partitions, or cancel");
        }
        var command = new AdminCommand.SplitTable(
                request.getName(), request.getCancel() ? OptionalInt.empty() : OptionalInt.of(request.getPartitions()));
        var now = view.current();
        List<PartitionInfo> partitions = now.partitionsOf(request.getName());
        if (!request.getDryRun()) {
            return commands.send(command, call).thenApply(done -> plan(done.epoch(), partitions, request));
        }
        if (TopologyState.decide(now, new TopologyCommand.ByAdmin(command, Set.of())) instanceof Decision.Rejected no) {
            throw AdminCommandSender.rejected(
                    no.rejection().reason(), no.rejection().message());
        }
        return CompletableFuture.completedFuture(plan(now.epoch().value(), partitions, request));
    }

    private static SplitTableResponse plan(long epoch, List<PartitionInfo> partitions, SplitTableRequest request) {
        var response = SplitTableResponse.newBuilder().setEpoch(epoch);
        for (SlotRange slots : Halving.plan(partitions, request.getPartitions())) {
            partitions.stream()
                    .filter(source -> source.slots().contains(slots))
                    .forEach(source -> response.addPartitionsBuilder()
                            .setFirstSlot(slots.first())
                            .setLastSlot(slots.last())
                            .setSource(source.id().partition()));
        }
        return response.build();
    }

    private void check(TableOptions options) {
        if (!options.getKeyspaceEvents().matches("[Ag$lshzxeKEtmdn]{0,64}")) {
            throw AdminValidator.badOption(
                    "options.keyspace_events", "invalid event class character; use 'Ag$lshzxeKEtmdn'");
        }
        if (options.getDefaultTimeToLiveMillis() < 0) {
            throw AdminValidator.badOption(
                    "options.default_time_to_live_millis",
                    Long.toUnsignedString(options.getDefaultTimeToLiveMillis())
                            + " ms is too large; 0 means that values never expire");
        }
        if (options.getDefaultReadConsistency() == ReadConsistency.UNRECOGNIZED
                || options.hasDefaultReadConsistency()
                        && options.getDefaultReadConsistency() == ReadConsistency.READ_CONSISTENCY_UNSPECIFIED) {
            throw AdminValidator.badOption(
                    "options.default_read_consistency",
                    "it must be READ_CONSISTENCY_STRONG, READ_CONSISTENCY_SESSION or READ_CONSISTENCY_EVENTUAL");
        }
        if (options.getRedisMode() == RedisMode.UNRECOGNIZED
                || options.hasRedisMode() && options.getRedisMode() == RedisMode.REDIS_MODE_UNSPECIFIED) {
            throw AdminValidator.badOption(
                    "options.redis_mode", "it must be REDIS_MODE_AUTO, REDIS_MODE_CLUSTER or REDIS_MODE_STANDALONE");
        }
        if (Integer.compareUnsigned(options.getMaxValueBytes(), limits.valueBytes()) > 0) {
            throw AdminValidator.badOption(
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
        return commands.send(new AdminCommand.DropTable(request.getName()), call)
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
                .setTable(AdminValidator.table(now, request.getName()))
                .addAllPartitions(partitions(now, request.getName()))
                .build());
    }

    CompletionStage<ChangeResponse> setTableReplicas(SetTableReplicasRequest request, Call call) {
        AdminValidator.tableName(request.getTable());
        AdminValidator.replicas("replicas", request.getReplicas(), 1);
        return commands.change(new AdminCommand.SetReplicas(request.getTable(), request.getReplicas()), call);
    }

    CompletionStage<ChangeResponse> setTableLearners(SetTableLearnersRequest request, Call call) {
        AdminValidator.tableName(request.getTable());
        AdminValidator.zone(request.getZone());
        AdminValidator.replicas("count", request.getCount(), 0);
        return commands.change(
                new AdminCommand.SetLearners(request.getTable(), request.getZone(), request.getCount()), call);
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
