package io.aitta.tools.cli.cluster;

import io.aitta.kv.ByteText;
import io.aitta.proto.v1.ListWatchesRequest;
import io.aitta.proto.v1.ListWatchesResponse;
import io.aitta.proto.v1.WatchInfo;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.command.JsonResponse;
import io.aitta.tools.cli.command.OwnerColumns;
import io.aitta.tools.cli.text.Durations;
import io.aitta.tools.cli.text.TextTable;
import java.time.Duration;
import java.util.TreeSet;
import picocli.CommandLine.Command;

/** Prints the open watches of a table. It is no subcommand of {@code watch}, whose argument may be any key. */
@Command(
        name = "watches",
        description = {
            "Prints the open watches of a table, whose they are, and their lag.",
            "The oldest comes first. LAG ENTRIES counts the log entries that the node has yet to search or send, and LAG "
                    + "is the age of the change at which the watch stands. Events that wait in a buffer of the "
                    + "connection or of the client count as sent. A watch that is 'starting' still lists the "
                    + "existing keys, or looks for its start."
        },
        footer = {"  aitta watches", "  aitta -t orders -o json watches | jq '.watches[].owner'"})
@JsonResponse(ListWatchesResponse.class)
final class WatchesCommand extends AdminCliCommand {
    @Override
    int execute() {
        var all = ListWatchesResponse.newBuilder();
        var silent = new TreeSet<String>();
        var request =
                ListWatchesRequest.newBuilder().setTable(settings().table()).setLimit(1_000);
        do {
            var page = admin().listWatches(request.build());
            all.addAllWatches(page.getWatchesList());
            silent.addAll(page.getSilentNodesList());
            request.setCursor(page.getCursor());
        } while (!request.getCursor().isEmpty());
        print(all.addAllSilentNodes(silent).build(), WatchesCommand::text);
        if (!isJson() && !silent.isEmpty()) {
            warn("the watches of " + String.join(", ", silent) + " are missing: no response");
        }
        return ExitStatus.DONE;
    }

    private static String text(ListWatchesResponse list) {
        if (list.getWatchesCount() == 0) {
            return "no watch is open\n";
        }
        var table = new TextTable<WatchInfo>().column("NODE", WatchInfo::getNode);
        return OwnerColumns.add(table, WatchInfo::getOwner, WatchInfo::getSinceMillis)
                .column("WATCHES", WatchesCommand::target)
                .column("LAG ENTRIES", watch -> watch.hasLagEntries() ? watch.getLagEntries() : "")
                .column("LAG", WatchesCommand::lag)
                .of(list.getWatchesList());
    }

    private static String target(WatchInfo watch) {
        if (watch.hasKey()) {
            return "key " + ByteText.CELL.write(watch.getKey());
        }
        return watch.getPrefix().isEmpty() ? "whole table" : "prefix " + ByteText.CELL.write(watch.getPrefix());
    }

    private static String lag(WatchInfo watch) {
        if (watch.getStarting()) {
            return "starting";
        }
        return watch.hasLagMillis() ? Durations.format(Duration.ofMillis(watch.getLagMillis())) : "";
    }
}
