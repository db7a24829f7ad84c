package io.aitta.tools.cli.keys;

import io.aitta.client.AittaException.Rejected;
import io.aitta.client.Snapshot;
import io.aitta.proto.v1.EndSnapshotRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ListSnapshotsRequest;
import io.aitta.proto.v1.ListSnapshotsResponse;
import io.aitta.proto.v1.SnapshotInfo;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.CommandGroup;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.command.JsonResponse;
import io.aitta.tools.cli.command.OwnerColumns;
import io.aitta.tools.cli.command.Values;
import io.aitta.tools.cli.text.Durations;
import io.aitta.tools.cli.text.Json;
import io.aitta.tools.cli.text.TextTable;
import java.time.Duration;
import java.util.TreeSet;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Groups the commands for snapshots. */
@Command(
        name = "snapshot",
        description = "Takes, lists and closes snapshots, at which reads see one state of a table.",
        subcommands = {
            SnapshotCommand.TakeCommand.class,
            SnapshotCommand.CloseCommand.class,
            SnapshotCommand.ListCommand.class,
            SnapshotCommand.EndCommand.class
        })
final class SnapshotCommand extends CommandGroup {
    @Command(
            name = "take",
            description = {
                "Takes a snapshot of a table, and prints its id.",
                "The snapshot has every acknowledged write, and all or nothing of each transaction. Give its id to "
                        + "get, exists, ttl, mget, scan or count with --snapshot. It copies nothing, and is no backup.",
                "With --tag, or a --prefix that has a whole hash tag, the snapshot involves one partition, and has only "
                        + "that tag's keys. Any other snapshot has the whole table.",
                "A token on stderr lets 'aitta watch' print exactly the changes after the snapshot."
            },
            footerHeading = "JSON: {\"snapshot\",\"watch_token\"}",
            footer = {"  aitta snapshot take", "  aitta snapshot take --tag acct --lifetime 30m"})
    static final class TakeCommand extends CliCommand {
        @Mixin
        private RangeMixin range;

        @Option(
                names = "--lifetime",
                paramLabel = "TIME",
                description = "After this time the snapshot is closed: at most 1h (default: 5m).")
        private Duration lifetime = Snapshot.DEFAULT_LIFETIME;

        @Override
        public Integer call() {
            Snapshot snapshot = table().snapshot(range.range(), lifetime);
            String id = Values.formatToken(snapshot.id());
            String token = Values.formatToken(snapshot.watchToken());
            if (!isJson()) {
                warn("watch the later changes with --from-token " + token);
            }
            return printResult(id, () -> Json.object().put("snapshot", id).put("watch_token", token));
        }
    }

    @Command(
            name = "close",
            description = {
                "Closes a snapshot before the end of its lifetime.",
                "Prints OK, even if the snapshot is gone already."
            },
            footerHeading = "JSON: {\"done\"}",
            footer = "  aitta snapshot close CAESBWs6MTAw")
    static final class CloseCommand extends CliCommand {
        @Parameters(paramLabel = "ID", description = "What 'aitta snapshot take' has printed.")
        private String id;

        @Override
        public Integer call() {
            table().closeSnapshot(SnapshotMixin.parse(id)).await();
            return printResult("OK", () -> Json.object().put("done", true));
        }
    }

    @Command(
            name = "list",
            description = {
                "Prints the open snapshots of a table, and whose they are.",
                "The oldest comes first. The ID is for 'snapshot end'. Nobody can read at a snapshot with it. A snapshot "
                        + "'for a watch' belongs to watches that are listing the existing keys, and is renewed while they do."
            },
            footer = {"  aitta snapshot list", "  aitta -t orders -o json snapshot list | jq '.snapshots[].owner'"})
    @JsonResponse(ListSnapshotsResponse.class)
    static final class ListCommand extends CliCommand {
        @Override
        public Integer call() {
            var all = ListSnapshotsResponse.newBuilder();
            var silent = new TreeSet<String>();
            var request = ListSnapshotsRequest.newBuilder()
                    .setTable(settings().table())
                    .setLimit(1_000);
            do {
                var page = admin().listSnapshots(request.build());
                all.addAllSnapshots(page.getSnapshotsList());
                silent.addAll(page.getSilentNodesList());
                request.setCursor(page.getCursor());
            } while (!request.getCursor().isEmpty());
            print(all.addAllSilentNodes(silent).build(), ListCommand::text);
            if (!isJson() && !silent.isEmpty()) {
                warn("snapshots that only " + String.join(", ", silent) + " keep are missing: no response");
            }
            return ExitStatus.DONE;
        }

        private static String text(ListSnapshotsResponse list) {
            if (list.getSnapshotsCount() == 0) {
                return "no snapshot is open\n";
            }
            var table = new TextTable<SnapshotInfo>().column("ID", SnapshotInfo::getId);
            return OwnerColumns.add(table, SnapshotInfo::getOwner, SnapshotInfo::getSinceMillis)
                    .column("ENDS IN", one -> Durations.formatUptime(one.getRemainingMillis()))
                    .column("NOTE", one -> one.getForWatch() ? "for a watch" : "")
                    .of(list.getSnapshotsList());
        }
    }

    @Command(
            name = "end",
            description = {
                "Closes a snapshot of any user.",
                "Prints OK. Reads at the snapshot are then rejected with SNAPSHOT_EXPIRED. If it is not open, the exit "
                        + "code is 1. This needs the role admin for the table."
            },
            footerHeading = "JSON: {\"done\"}",
            footer = "  aitta -t orders snapshot end 5f0c2a9be1d34c77")
    static final class EndCommand extends CliCommand {
        @Parameters(paramLabel = "ID", description = "As 'aitta snapshot list' prints it.")
        private String id;

        @Override
        public Integer call() {
            try {
                admin().endSnapshot(EndSnapshotRequest.newBuilder()
                        .setTable(settings().table())
                        .setId(id)
                        .build());
            } catch (Rejected e) {
                throw e.reason() == ErrorReason.SNAPSHOT_EXPIRED
                        ? CommandException.notFound(CommandException.describe(e))
                        : e;
            }
            return printResult("OK", () -> Json.object().put("done", true));
        }
    }
}
