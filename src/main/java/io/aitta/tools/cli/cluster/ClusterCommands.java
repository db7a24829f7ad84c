package io.aitta.tools.cli.cluster;

import io.aitta.tools.cli.text.Json;
import java.util.List;
import java.util.function.Consumer;
import picocli.CommandLine.Command;

/** Lists the admin commands, in help order. */
public final class ClusterCommands {
    public static final List<Class<?>> BACKUPS = List.of(BackupCommand.class, RestoreCommand.class);

    public static final List<Class<?>> ADMINISTRATION = List.of(
            TableCommand.class,
            NodeCommand.class,
            JoinCommand.class,
            PartitionCommand.class,
            TopologyCommands.TopologyCommand.class,
            TopologyCommands.QueryCommand.class,
            MetaCommand.class,
            ConfigCommand.class,
            UpgradeCommand.class,
            UserCommand.class,
            TokenCommand.class);

    public static final List<Class<?>> PLACEMENT = List.of(
            RegionCommand.class,
            RebalanceCommand.class,
            MoveCommands.MigrateCommand.class,
            MigrationsCommand.class,
            MoveCommands.TransferPrimaryCommand.class,
            MoveCommands.AddReplicaCommand.class,
            MoveCommands.RemoveReplicaCommand.class);

    public static final List<Class<?>> DIAGNOSTICS = List.of(
            InfoCommand.class,
            CheckCommand.class,
            WaitHealthyCommand.class,
            TopCommand.class,
            DiskUsageCommand.class,
            SlowLogCommand.class,
            WatchesCommand.class,
            BenchCommand.class,
            InspectCommand.class);

    // The commands that have aliases.
    public static final Class<?> MIGRATE = MoveCommands.MigrateCommand.class;
    public static final Class<?> NODE_REMOVE = NodeRemoveCommand.class;

    private ClusterCommands() {}

    @Command(
            name = "use",
            description = {
                "Sets the default table of the following commands. Their option -t overrides it.",
                "The prompt shows it. If the table does not exist, the exit code is 1."
            },
            footerHeading = "JSON: {\"table\"}",
            footer = {"  use orders", "  use default"})
    public static final class UseCommand extends AdminCliCommand.ForTable {
        @SuppressWarnings("NullAway.Init") // set by onUse
        private Consumer<String> listener;

        /** Sets the listener that receives the name of the selected table. */
        public void onUse(Consumer<String> listener) {
            this.listener = listener;
        }

        @Override
        int execute() {
            describeTable(table);
            listener.accept(table);
            return printResult("table " + table, () -> Json.object().put("table", table));
        }
    }
}
