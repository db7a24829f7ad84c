package io.aitta.tools.cli.cluster;

import io.aitta.proto.v1.RebalanceRequest;
import io.aitta.proto.v1.RebalanceResponse;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.command.JsonResponse;
import io.aitta.tools.cli.command.Polling;
import io.aitta.tools.cli.command.Polling.Status;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** Spreads replicas evenly over the nodes. */
@Command(
        name = "rebalance",
        description = {
            "Spreads replicas evenly over the nodes, with as few moves as possible.",
            "Prints the moves. They run in the background, without an effect on clients. The cluster "
                    + "also rebalances itself when nodes join, leave or change their weight, but only this command "
                    + "moves replicas that were placed by hand. With --table, only the replicas of that table move."
        },
        footer = {"  aitta rebalance --dry-run", "  aitta rebalance --table users --wait", "  aitta rebalance pause"})
@JsonResponse(RebalanceResponse.class)
final class RebalanceCommand extends AdminCliCommand {
    @Option(names = "--dry-run", description = "Only print the moves.")
    private boolean dryRun;

    @Mixin
    private EpochMixin epoch;

    @Mixin
    private WaitMixin waiting;

    @Override
    int execute() {
        boolean wait = waiting.isGiven();
        if (dryRun && wait) {
            throw CommandException.badInput("give either --dry-run or --wait: there is nothing to wait for");
        }
        String table = tableOption().orElse("");
        var request = RebalanceRequest.newBuilder().setTable(table).setDryRun(dryRun);
        epoch.expected().ifPresent(request::setExpectedEpoch);
        RebalanceResponse plan = admin().rebalance(request.build());
        Runnable printPlan = () -> print(plan, unused -> MovesReport.plan(plan) + summary(plan) + "\n");
        // Print text output now, so that the user can read the plan while waiting. JSON is printed only if the wait
        // succeeds.
        if (!isJson()) {
            printPlan.run();
            io().out().flush();
        }
        if (wait) {
            var progress = new MovesProgress(progress());
            Polling.await(waiting.within(), () -> poll(plan, table, progress));
        }
        if (isJson()) {
            printPlan.run();
        }
        return ExitStatus.DONE;
    }

    private String summary(RebalanceResponse plan) {
        String transfers = plan.getPrimariesToTransfer() == 0
                ? ""
                : ", " + plan.getPrimariesToTransfer() + " primaries to transfer";
        String what = plan.getMovesCount() == 0 ? "nothing to move" : plan.getMovesCount() + " moves";
        return what + transfers + ", epoch " + plan.getEpoch() + (dryRun ? "; nothing was done" : "");
    }

    /** The rebalance is complete when no move is running and a new plan would be empty. */
    private Status<RebalanceResponse> poll(RebalanceResponse started, String table, MovesProgress progress) {
        var moves = migrations(table, true);
        progress.update(MovesReport.summary(moves), moves.getMigrationsList(), moves.getPlanned());
        if (moves.getEpoch() < started.getEpoch() || !MovesReport.isIdle(moves)) {
            return Status.pending(MovesReport.summary(moves));
        }
        var request = RebalanceRequest.newBuilder().setTable(table).setDryRun(true);
        RebalanceResponse rest = admin().rebalance(request.build());
        return rest.getMovesCount() == 0
                ? Status.done(rest)
                : Status.pending(rest.getMovesCount() + " moves have not begun");
    }
}
