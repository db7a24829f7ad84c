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

/** Balances the nodes now, or shows what that would move. */
@Command(
        name = "rebalance",
        description = {
            "Balances the nodes' CPU time and bytes, and then their numbers of replicas.",
            "Prints the primary transfers and moves with their reasons, or why there are none. They run in the "
                    + "background, without an effect on clients. The cluster also balances itself, but this command "
                    + "does not wait to see whether an imbalance lasts, and includes partitions that were placed by hand. "
                    + "A partition that was moved for its cost in the last 30 minutes may be listed, but stays. "
                    + "With --table, only the replicas of that table move."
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
        Runnable printPlan = () -> print(plan, _ -> MovesReport.plan(plan) + summary(plan) + "\n");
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
        // Costs keep changing, and only the orchestrator knows which partitions rest. It has no such moves left.
        long left =
                rest.getMovesList().stream().filter(move -> !move.hasReason()).count();
        return left == 0 ? Status.done(rest) : Status.pending(left + " moves have not begun");
    }
}
