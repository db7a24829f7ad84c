package io.aitta.tools.cli.cluster;

import io.aitta.proto.v1.AlterTableRequest;
import io.aitta.proto.v1.AlterTableResponse;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.CreateTableResponse;
import io.aitta.proto.v1.DescribeTableResponse;
import io.aitta.proto.v1.DropTableRequest;
import io.aitta.proto.v1.DropTableResponse;
import io.aitta.proto.v1.ListTablesRequest;
import io.aitta.proto.v1.ListTablesResponse;
import io.aitta.proto.v1.PipelineOrder;
import io.aitta.proto.v1.ReadConsistency;
import io.aitta.proto.v1.RedisMode;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.TableOptions;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.Clients;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.CommandGroup;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.command.FollowMixin;
import io.aitta.tools.cli.command.JsonResponse;
import io.aitta.tools.cli.command.Numbers;
import io.aitta.tools.cli.text.ByteSizes;
import io.aitta.tools.cli.text.Durations;
import io.aitta.tools.cli.text.Text;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Groups the table commands. */
@Command(
        name = "table",
        description = "Creates, alters, splits, merges, shows and drops tables.",
        subcommands = {
            TableCommand.CreateCommand.class,
            TableCommand.AlterCommand.class,
            TableSplitCommand.class,
            TableMergeCommand.class,
            TableCancelLoadCommand.class,
            TableCommand.ListCommand.class,
            TableCommand.DescribeCommand.class,
            TableCommand.DropCommand.class
        })
final class TableCommand extends CommandGroup {
    @Command(
            name = "create",
            description = {
                "Creates a table.",
                "The table starts as one partition, and splits as it grows. A transaction may have any keys, and is "
                        + "fastest if they are in one partition, as keys with the same {hash tag} are.",
                "Returns when all partitions accept writes, or with a warning if some do not yet."
            },
            footer = {
                "  aitta table create users",
                "  aitta table create jobs --manual-splits",
                "  aitta table create events --partitions 64 --replicas 3 --default-ttl 30d",
                "  aitta table create cache --default-consistency eventual --max-value-size 64KiB"
            })
    @JsonResponse(CreateTableResponse.class)
    static final class CreateCommand extends CliCommand {
        @Parameters(
                paramLabel = "NAME",
                description = "1 to 64 letters, digits, '-', '_' and '.', beginning with a letter or a digit.")
        private String name;

        @Option(names = "--partitions", paramLabel = "N", description = "Split in advance: 1 to 256 (default: 1).")
        private @Nullable Integer partitions;

        @Option(
                names = {"--manual-splits", "--single-partition"},
                description =
                        "Split only on 'aitta table split', and look like a single Redis server, as the table default does.")
        private boolean manualSplits;

        @Option(
                names = "--ordered-index",
                description = "With --manual-splits: make ordered scans fast, by storing keys and small strings "
                        + "a second time, in key order. It cannot be added later, and a split drops it.")
        private boolean orderedIndex;

        @Option(
                names = "--replicas",
                paramLabel = "R",
                description =
                        "Replicas of each partition: 1 to 7, at most the number of nodes up (default: the cluster's).")
        private @Nullable Integer replicas;

        @Mixin
        private TableOptionsMixin options;

        @Override
        public Integer call() {
            var request = createRequest(name, partitions, replicas)
                    .setSinglePartition(manualSplits)
                    .setOptions(options.options());
            if (orderedIndex) {
                request.getOptionsBuilder().setOrderedIndex(true);
            }
            var response = admin().createTable(request.build());
            printResult(
                    "table " + name + " created: "
                            + Text.count(response.getTable().getPartitions(), "partition") + ", "
                            + Text.count(response.getTable().getReplicas(), "replica") + ", epoch "
                            + response.getEpoch(),
                    response);
            if (response.getPartitionsNotReady() > 0) {
                warn("the table is created, but " + response.getPartitionsNotReady()
                        + " of its partitions have no primary yet; 'aitta partition list " + name
                        + "' shows when they have one");
            }
            return ExitStatus.DONE;
        }
    }

    /** Builds a create-table request. Null arguments select the cluster's defaults. */
    static CreateTableRequest.Builder createRequest(
            String name, @Nullable Integer partitions, @Nullable Integer replicas) {
        var request = CreateTableRequest.newBuilder().setName(name);
        if (partitions != null) {
            Numbers.checkWithin("--partitions", partitions, 1, Numbers.MAX_PARTITIONS);
            request.setPartitions(partitions);
        }
        if (replicas != null) {
            Numbers.checkWithin("--replicas", replicas, 1, Numbers.MAX_REPLICAS);
            request.setReplicas(replicas);
        }
        return request;
    }

    @Command(
            name = "alter",
            description = {
                "Changes the options of a table.",
                "Options that are not given stay as they are. Existing keys keep their time to live. "
                        + "'aitta table split' adds partitions, and 'aitta table set-replicas' changes the replicas."
            },
            footer = {
                "  aitta table alter events --default-ttl 7d",
                "  aitta table alter events --manual-splits",
                "  aitta table alter events --default-ttl never --default-consistency session"
            })
    @JsonResponse(AlterTableResponse.class)
    static final class AlterCommand extends AdminCliCommand.ForTable {
        @Mixin
        private TableOptionsMixin options;

        @Option(
                names = {"--auto-splits", "--sharded"},
                description = "Let the table split by itself. In the Redis mode auto, it becomes a Redis Cluster. The "
                        + "first split drops an ordered index.")
        private boolean autoSplits;

        @Option(
                names = "--manual-splits",
                description = "Split only on 'aitta table split'. A table that was a Redis Cluster stays one, unless "
                        + "--redis-mode is given.")
        private boolean manualSplits;

        @Option(names = "--yes", description = "With --auto-splits: do not ask, even if clients may be affected.")
        private boolean yes;

        @Override
        int execute() {
            if (!options.isGiven() && !autoSplits && !manualSplits) {
                throw CommandException.badInput(
                        "nothing to change; give --auto-splits, --manual-splits, --default-ttl,"
                                + " --default-consistency, --max-value-size, --redis-mode, --pipeline-order or --previous-values");
            }
            if (autoSplits && manualSplits) {
                throw CommandException.badInput("give either --auto-splits or --manual-splits");
            }
            var request = AlterTableRequest.newBuilder()
                    .setName(table)
                    .setSharded(autoSplits)
                    .setManualSplits(manualSplits)
                    .setOptions(options.options());
            if (autoSplits) {
                confirmAutoSplits(describeTable(table).getTable(), request.getOptions());
            }
            var response = admin().alterTable(request.build());
            return printResult("table " + table + " altered, epoch " + response.getEpoch(), response);
        }

        private void confirmAutoSplits(Table before, TableOptions changed) {
            if (before.getSharded()) {
                return;
            }
            RedisMode mode = (changed.hasRedisMode() ? changed : before.getOptions()).getRedisMode();
            if (!yes && mode != RedisMode.REDIS_MODE_CLUSTER && mode != RedisMode.REDIS_MODE_STANDALONE) {
                warn("table " + table + " would become a Redis Cluster. 'aitta table split' adds partitions without"
                        + " changing what clients see");
                confirm("Redis clients that use Sentinel may stop working.", table, "--yes");
            }
        }
    }

    @Command(
            name = "list",
            description = {
                "Lists all tables.",
                "SPLITS is auto (as the table grows) or manual. TTL and READS are the defaults of requests. "
                        + "CREATED is the epoch that created the table, LEARNERS the number of asynchronous replicas "
                        + "in each zone, and SHORT the number of partitions with too few replicas."
            },
            footerHeading = "In the options, 0 means that keys never expire, or that the cluster's size limit applies.",
            footer = {"  aitta table list", "  aitta -o json table list | jq -r '.tables[].name'"})
    @JsonResponse(ListTablesResponse.class)
    static final class ListCommand extends CliCommand {
        @Mixin
        private FollowMixin follow;

        @Override
        public Integer call() {
            return follow.print(
                    this,
                    () -> admin().listTables(ListTablesRequest.getDefaultInstance()),
                    response -> TopologyReport.tables(response.getTablesList(), response.getCounts()));
        }
    }

    @Command(
            name = "describe",
            description = "Prints a table, and the nodes and roles of its replicas.",
            footer = "  aitta table describe default")
    @JsonResponse(DescribeTableResponse.class)
    static final class DescribeCommand extends AdminCliCommand.ForTable {
        @Override
        int execute() {
            return print(
                    describeTable(table),
                    response -> TopologyReport.tables(List.of(response.getTable()), response.getCounts()) + "\n"
                            + TopologyReport.partitions(TopologyReport.merged(
                                    response.getPartitionsList(),
                                    TopologyReport.coordinators(List.of(response.getTable())))));
        }
    }

    @Command(
            name = "drop",
            description = {
                "Removes a table with all of its data. This cannot be undone.",
                "If a continuous backup is running, the table's writes are first paused until the backup has them all. If that "
                        + "takes longer than --timeout (default here: 1m), the table stays. A backup that has been silent for 30 s is not waited for."
            },
            footer = "  aitta table drop events --yes")
    @JsonResponse(DropTableResponse.class)
    static final class DropCommand extends AdminCliCommand.ForTable {
        /** Long enough for a backup that was killed to count as gone. */
        private static final Duration TIMEOUT = Duration.ofMinutes(1);

        @Option(names = "--yes", description = "Required, because the data is lost.")
        private boolean yes;

        @Option(
                names = "--force",
                description = "Do not wait for a continuous backup, which then lacks the last writes.")
        private boolean force;

        @Override
        int execute() {
            if (!yes) {
                throw CommandException.badInput("this would remove table " + Text.quote(table)
                        + " and all of its data for good; add --yes if that is what you want");
            }
            var response = Clients.admin(client(), timeoutOption().orElse(TIMEOUT))
                    .dropTable(DropTableRequest.newBuilder()
                            .setName(table)
                            .setForce(force)
                            .build());
            response.getWarningsList().forEach(this::warn);
            return printResult("table " + table + " dropped, epoch " + response.getEpoch(), response);
        }
    }

    /** The options of a table that can be changed later. */
    static final class TableOptionsMixin {
        /** The possible default consistencies of a table. */
        static final class Levels extends ArrayList<String> {
            Levels() {
                super(List.of("strong", "lease", "session", "eventual"));
            }
        }

        static final class Modes extends ArrayList<String> {
            Modes() {
                super(List.of("auto", "cluster", "standalone"));
            }
        }

        static final class Switches extends ArrayList<String> {
            Switches() {
                super(List.of("on", "off"));
            }
        }

        static final class Orders extends ArrayList<String> {
            Orders() {
                super(List.of("table", "partition"));
            }
        }

        @Option(
                names = "--default-ttl",
                paramLabel = "TIME",
                description = "The time to live of keys that are set without one, such as 30s or 7d; or never.")
        private @Nullable String timeToLive;

        @Option(
                names = "--default-consistency",
                paramLabel = "LEVEL",
                completionCandidates = Levels.class,
                description = "The consistency of reads that do not choose one: strong, lease, session or eventual.")
        private @Nullable String consistency;

        @Option(
                names = "--max-value-size",
                paramLabel = "SIZE",
                description = "The largest value, such as 4096 (bytes) or 64KiB; 0: the cluster's limit.")
        private @Nullable String maxValueSize;

        @Option(
                names = "--redis-mode",
                paramLabel = "MODE",
                completionCandidates = Modes.class,
                description = "What Redis clients see: auto (a cluster only if the table splits by itself), cluster, or"
                        + " standalone (every node is a master, for a load balancer).")
        private @Nullable String redisMode;

        @Option(
                names = "--pipeline-order",
                paramLabel = "SCOPE",
                completionCandidates = Orders.class,
                description =
                        "Where the pipelined commands of a Redis connection keep their order: in the table (the default), or"
                                + " only in each partition, as in cluster mode. That is faster after a split, and safe if clients"
                                + " await a reply before they send a command that depends on it.")
        private @Nullable String pipelineOrder;

        @Option(
                names = "--previous-values",
                paramLabel = "on|off",
                completionCandidates = Switches.class,
                description =
                        "Whether watches get the value that a change has replaced or removed (default: off). Each "
                                + "write then reads that value, and the binlog stores it.")
        private @Nullable String previousValues;

        boolean isGiven() {
            return timeToLive != null
                    || consistency != null
                    || maxValueSize != null
                    || redisMode != null
                    || pipelineOrder != null
                    || previousValues != null;
        }

        TableOptions options() {
            var options = TableOptions.newBuilder();
            if (timeToLive != null) {
                options.setDefaultTimeToLiveMillis(
                        timeToLive.equals("never")
                                ? 0
                                : Durations.parsePositive(timeToLive).toMillis());
            }
            if (consistency != null) {
                options.setDefaultReadConsistency(
                        switch (consistency) {
                            case "strong" -> ReadConsistency.READ_CONSISTENCY_STRONG;
                            case "lease" -> ReadConsistency.READ_CONSISTENCY_LEASE;
                            case "session" -> ReadConsistency.READ_CONSISTENCY_SESSION;
                            case "eventual" -> ReadConsistency.READ_CONSISTENCY_EVENTUAL;
                            default ->
                                throw CommandException.badInput(
                                        "--default-consistency is one of strong, lease, session or eventual, not "
                                                + Text.quote(consistency));
                        });
            }
            if (maxValueSize != null) {
                options.setMaxValueBytes(bytes(maxValueSize));
            }
            if (redisMode != null) {
                options.setRedisMode(
                        switch (redisMode) {
                            case "auto" -> RedisMode.REDIS_MODE_AUTO;
                            case "cluster" -> RedisMode.REDIS_MODE_CLUSTER;
                            case "standalone" -> RedisMode.REDIS_MODE_STANDALONE;
                            default ->
                                throw CommandException.badInput(
                                        "--redis-mode is one of auto, cluster or standalone, not "
                                                + Text.quote(redisMode));
                        });
            }
            if (pipelineOrder != null) {
                options.setPipelineOrder(order(pipelineOrder));
            }
            if (previousValues != null) {
                if (!new Switches().contains(previousValues)) {
                    throw CommandException.badInput(
                            "--previous-values is on or off, not " + Text.quote(previousValues));
                }
                options.setPreviousValues(previousValues.equals("on"));
            }
            return options.build();
        }

        private static PipelineOrder order(String scope) {
            return switch (scope) {
                case "table" -> PipelineOrder.PIPELINE_ORDER_TABLE;
                case "partition" -> PipelineOrder.PIPELINE_ORDER_PARTITION;
                default ->
                    throw CommandException.badInput("--pipeline-order is table or partition, not " + Text.quote(scope));
            };
        }

        private static int bytes(String maxValueSize) {
            long bytes = ByteSizes.parse(maxValueSize).orElse(Long.MAX_VALUE);
            if (bytes > Integer.MAX_VALUE) {
                throw CommandException.badInput(
                        "--max-value-size is a number of bytes up to 2GiB, such as 4096, 64KiB or 1MiB, not "
                                + Text.quote(maxValueSize));
            }
            return (int) bytes;
        }
    }
}
