package io.aitta.tools.cli.cluster;

import io.aitta.node.StoredTables;
import io.aitta.platform.config.ResourceUnavailableException;
import io.aitta.proto.v1.BackupRecord;
import io.aitta.proto.v1.ReadPartitionRequest;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.Topology;
import io.aitta.tools.backup.BackupCreator;
import io.aitta.tools.backup.BackupException;
import io.aitta.tools.backup.BackupRepository;
import io.aitta.tools.backup.BackupSource;
import io.aitta.tools.backup.ClusterData;
import io.aitta.tools.backup.Manifest;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.text.Text;
import io.aitta.tools.inspect.InspectionException;
import io.aitta.tools.inspect.StoppedNode;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Parameters;

/** Makes a backup from the store of a node that cannot start. */
@Command(
        name = "salvage",
        description = {
            "Makes a backup from the store of a stopped node whose journal is corrupt or lost.",
            "Use it if no other node has the data, and restore the backup into a node with an empty data directory. "
                    + "After a clean stop, the store has all writes. After a crash, it lacks those since its last "
                    + "checkpoint (aitta.store.checkpoint-interval), although they were acknowledged. It has the users, but no scripts.",
            "Tables of which the store lacks a partition are named and left out; the exit status is then 1. Run it as "
                    + "the node's user, because it opens the store as the node does."
        },
        footerHeading =
                "JSON: {\"number\",\"tables\",\"partitions\",\"whole_partitions\",\"events\",\"bytes\",\"started_millis\"}",
        footer = "  aitta backup salvage /var/lib/aitta /backups/salvaged")
final class BackupSalvageCommand extends CliCommand {
    @Parameters(index = "0", paramLabel = "DATA_DIR", description = "The data directory of the node.")
    private Path dataDir;

    @Parameters(
            index = "1",
            paramLabel = "LOCATION",
            description = BackupCommand.LOCATION + " It must have no backups.")
    private String location;

    @Mixin
    private BackupLocationMixin locations;

    @Override
    @SuppressWarnings("try")
    public Integer call() {
        try (var backups = locations.open(location, io().environment());
                var locked = StoppedNode.open(dataDir);
                var tables = StoredTables.open(dataDir)) {
            return salvage(tables, backups);
        } catch (InspectionException e) {
            throw e.isInUse() ? CommandException.rejected(e.getMessage()) : CommandException.badInput(e.getMessage());
        } catch (BackupException | ResourceUnavailableException | IOException e) {
            throw BackupCommand.failed(e);
        }
    }

    private int salvage(StoredTables tables, BackupRepository backups) throws IOException {
        var catalog = backups.catalog();
        if (catalog.newest() > 0 || !catalog.unfinished().isEmpty()) {
            // The salvaged backup would count as the newest backup in that location, although its data may be older.
            throw CommandException.badInput(Text.quote(backups.location()) + " has backups; name another location");
        }
        var made = new BackupCreator(backups, new Source(tables), Manifest.Scope.CLUSTER, now -> {}, this::warn).run();
        tables.incomplete()
                .forEach(table -> warn("table " + Text.quote(table)
                        + " is left out, because the store lacks some or all of its partitions"));
        printResult(
                "salvaged " + Text.count(made.tables().size(), "table") + "; the newest write is of "
                        + tables.newestWrite() + ", and any later ones are lost",
                () -> BackupCommand.summary(made));
        return tables.incomplete().isEmpty() ? ExitStatus.DONE : ExitStatus.INCOMPLETE;
    }

    private record Source(StoredTables tables) implements BackupSource {
        @Override
        public Topology topology() {
            return tables.topology();
        }

        @Override
        public ClusterData clusterData() {
            return new ClusterData(
                    tables.users(), List.of(), tables.settings(), ClusterData.zonesIn(tables.topology()));
        }

        @Override
        public List<List<String>> indexes(Table table) {
            return tables.indexes(table);
        }

        @Override
        public Instant now() {
            return tables.newestWrite();
        }

        @Override
        public PartitionRead read(Table table, ReadPartitionRequest request) {
            var records = tables.read(table, request);
            return new PartitionRead() {
                @Override
                public BackupRecord next(Duration timeout) {
                    return records.next();
                }

                @Override
                public void close() {
                    records.close();
                }
            };
        }
    }
}
