package io.aitta.tools.cli.keys;

import io.aitta.client.Snapshot;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.CommandGroup;
import io.aitta.tools.cli.command.Values;
import io.aitta.tools.cli.text.Json;
import java.time.Duration;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Groups the commands for snapshots. */
@Command(
        name = "snapshot",
        description = "Takes and closes snapshots, at which several reads see one state of a table.",
        subcommands = {SnapshotCommand.TakeCommand.class, SnapshotCommand.CloseCommand.class})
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
}
