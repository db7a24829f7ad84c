package io.aitta.tools.cli.cluster;

import io.aitta.proto.v1.ListMigrationsResponse;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.command.FollowMixin;
import io.aitta.tools.cli.command.JsonResponse;
import io.aitta.tools.cli.command.Polling;
import io.aitta.tools.cli.command.Polling.Status;
import io.aitta.tools.cli.text.ProgressDisplay;
import java.util.Optional;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** Lists migrations. */
@Command(
        name = "migrations",
        description = {
            "Lists moves of replicas, with their progress.",
            "The phases are waiting, snapshot, catching up, slowing down (catching up while writes are "
                    + "throttled), primary transfer, leaving (the old replica is deleted) "
                    + "and rolling back (the move is being cancelled); at the end done, cancelled or failed. With "
                    + "--table, only the moves of that table are listed."
        },
        footerHeading = "\"from\" is empty if a replica is added, and \"to\" if one is removed.\n"
                + "With --follow, a line is printed for each change.",
        footer = {
            "  aitta migrations",
            "  aitta migrations --all",
            "  aitta migrations --follow --until-done",
            "  aitta -o json migrations | jq '.migrations | length'"
        })
@JsonResponse(ListMigrationsResponse.class)
final class MigrationsCommand extends AdminCliCommand {
    @Option(names = "--all", description = "Also list finished moves, at most the last 100.")
    private boolean all;

    @Mixin
    private FollowMixin follow;

    @Option(names = "--until-done", description = "With --follow: exit when no move is running or planned.")
    private boolean untilDone;

    @Override
    int execute() {
        if (untilDone && !follow.isGiven()) {
            throw CommandException.badInput("--until-done goes with --follow");
        }
        String table = tableOption().orElse("");
        if (!follow.isGiven()) {
            return print(migrations(table, all), MigrationsCommand::text);
        }
        ProgressDisplay display = FollowMixin.display(this);
        var progress = new MovesProgress(display);
        Polling.poll(Optional.empty(), Polling.INTERVAL, () -> {
            var response = migrations(table, !isJson() || all);
            String summary = MovesReport.summary(response);
            if (isJson()) {
                display.show(format(response, MigrationsCommand::text));
            } else {
                progress.update(summary, response.getMigrationsList(), response.getPlanned());
            }
            return untilDone && MovesReport.isIdle(response) ? Status.done(response) : Status.pending(summary);
        });
        return ExitStatus.DONE;
    }

    private static String text(ListMigrationsResponse response) {
        var ended = MovesReport.ended(response.getMigrationsList());
        var inProgress = MovesReport.inProgress(response.getMigrationsList());
        return (ended.isEmpty() ? "" : MovesReport.results(ended) + "\n")
                + (inProgress.isEmpty() ? "" : MovesReport.progress(inProgress))
                + MovesReport.summary(response) + "\n";
    }
}
