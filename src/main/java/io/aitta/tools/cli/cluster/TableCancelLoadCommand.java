package io.aitta.tools.cli.cluster;

import io.aitta.proto.v1.LoadRequest;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.transfer.ToolServices;
import io.aitta.tools.transfer.load.LoadTarget;
import picocli.CommandLine.Command;

/** Removes the unfinished load of a table. */
@Command(
        name = "cancel-load",
        description = {
            "Cancels an unfinished restore, import or merge.",
            "Deletes what that command has loaded. The table keeps its keys, and accepts writes again if it was paused. "
                    + "A command that is still running fails. 'aitta check' lists the unfinished loads."
        },
        footerHeading = """
            JSON: {"epoch"}
            """,
        footer = "  aitta table cancel-load default")
final class TableCancelLoadCommand extends AdminCliCommand.ForTable {
    @Override
    int execute() {
        var found = LoadTarget.of(client()).describe(table);
        if (!found.hasLoad()) {
            throw CommandException.notFound("table " + table + " has no unfinished load");
        }
        var request = LoadRequest.newBuilder()
                .setTable(table)
                .setGeneration(found.getLoad().getTable().getCreatedEpoch())
                .build();
        return printChange(
                "table " + table + ": the " + found.getLoad().getDescription() + " was cancelled",
                ToolServices.loads(client()).cancelLoad(request));
    }
}
