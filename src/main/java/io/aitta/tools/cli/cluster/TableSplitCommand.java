package io.aitta.tools.cli.cluster;

import io.aitta.proto.v1.PlannedPartition;
import io.aitta.proto.v1.SplitTableRequest;
import io.aitta.proto.v1.SplitTableResponse;
import io.aitta.proto.v1.SplitVerdict;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.JsonResponse;
import io.aitta.tools.cli.command.Numbers;
import io.aitta.tools.cli.command.Polling;
import io.aitta.tools.cli.command.Polling.Status;
import io.aitta.tools.cli.text.ProgressDisplay;
import io.aitta.tools.cli.text.TextTable;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** Splits a table ahead of its growth. */
@Command(
        name = "split",
        description = {
            "Splits a table into more partitions, while its clients keep running.",
            "The widest partitions are halved in the background, so a power of two gives equal partitions. A split "
                    + "moves no data, and both halves keep serving. The balancer spreads them afterwards. Only "
                    + "'aitta table merge' undoes a split, and it pauses the writes.",
            TableSplitCommand.DIFFERENCES,
            "Transactions keep working on any keys, but are slower if their keys are in several partitions. So try "
                    + "--dry-run first, under the usual load. A split that it advises against needs a confirmation. A split table can have no search index."
        },
        footer = {
            "  aitta table split default --partitions 8 --dry-run",
            "  aitta table split default --partitions 8 --wait",
            "  aitta table split orders --cancel"
        })
@JsonResponse(SplitTableResponse.class)
final class TableSplitCommand extends AdminCliCommand.ForTable {
    /**
     * Shown before a split. These differences are inherent in independent partitions, so the operator must accept them.
     */
    static final String DIFFERENCES = """
            A split table differs from a single Redis in these ways, without an error:
            - Clocks: TIME in scripts, stream ids and expiry follow each partition's clock.
            - Keyspace notifications are in order only within a partition.
            - READONLY and follower reads may see half of a transaction across partitions.
            - A blocking pop on several partitions is served shortly after the push, so
              another command may take the element first.
            Keys with one hash tag are not affected. See docs/reference/redis-differences.md.""";

    private static final int BAR_WIDTH = 24;

    @Option(names = "--partitions", paramLabel = "N", description = "The number to reach, at most 256.")
    private @Nullable Integer partitions;

    @Option(names = "--cancel", description = "Cancel the requested splits that have not begun.")
    private boolean cancel;

    @Option(
            names = "--dry-run",
            description =
                    "Only print the slot ranges that would result, which recent requests would cross partitions, and whether the split would help.")
    private boolean dryRun;

    @Option(names = "--yes", description = "Do not ask, even if the split would probably lower the throughput.")
    private boolean yes;

    @Mixin
    private WaitMixin waiting;

    @Override
    int execute() {
        boolean wait = waiting.isGiven();
        if (cancel == (partitions != null)) {
            throw CommandException.badInput("give either --partitions or --cancel");
        }
        if (dryRun && wait) {
            throw CommandException.badInput("give either --dry-run or --wait: there is nothing to wait for");
        }
        var request =
                SplitTableRequest.newBuilder().setName(table).setDryRun(dryRun).setCancel(cancel);
        if (partitions != null) {
            Numbers.checkWithin("--partitions", partitions, 1, Numbers.MAX_PARTITIONS);
            request.setPartitions(partitions);
        }
        if (request.getPartitions() > 1) {
            // Before the confirmation, and also with --yes or --json.
            io().err().println(DIFFERENCES);
        }
        if (!dryRun && !cancel && !yes) {
            confirmIfHarmful(request.build());
        }
        var plan = admin().splitTable(request.build());
        if (dryRun) {
            String estimate = plan.hasEstimate() ? CrossPartitionReport.estimate(plan.getEstimate()) : "";
            return printResult(
                    ranges(plan) + estimate + plan.getPartitionsCount() + " partitions; nothing was done", plan);
        }
        String result = cancel ? "has no more splits requested" : "will have " + partitions + " partitions";
        if (wait) {
            result = "has " + Polling.await(waiting.within(), () -> poll(plan.getEpoch())) + " partitions";
        }
        return printResult("table " + table + " " + result + ", epoch " + plan.getEpoch(), plan);
    }

    private void confirmIfHarmful(SplitTableRequest split) {
        var estimate =
                admin().splitTable(split.toBuilder().setDryRun(true).build()).getEstimate();
        if (estimate.getVerdict() != SplitVerdict.SPLIT_VERDICT_HURTS) {
            return;
        }
        var now = describeTable(table).getTable();
        // Repeating the command, for example to wait for the splits, decides nothing new.
        if (split.getPartitions() > Math.max(now.getPartitions(), now.getPartitionsWanted())) {
            io().err().print(CrossPartitionReport.estimate(estimate).stripLeading());
            warn("after the split, table " + table
                    + " can have no search index, and 'aitta table merge' needs a pause to undo the split");
            confirm("The split would probably make the table slower.", table, "--yes");
        }
    }

    private static String ranges(SplitTableResponse plan) {
        return new TextTable<PlannedPartition>()
                .column("SLOTS", planned -> planned.getFirstSlot() + "-" + planned.getLastSlot())
                .column("FROM PARTITION", PlannedPartition::getSource)
                .of(plan.getPartitionsList());
    }

    private Status<Long> poll(long epoch) {
        var now = describeTable(table);
        if (now.getEpoch() < epoch) {
            return Status.pending(STALE_RESPONSE);
        }
        int wanted = Math.max(now.getTable().getPartitionsWanted(), now.getPartitionsCount());
        if (partitions != null && wanted < partitions) {
            throw CommandException.notFound(
                    "the request was cancelled: table " + table + " will have " + wanted + " partitions");
        }
        long ready = now.getPartitionsList().stream()
                .filter(partition -> partition.getTerm() > 0)
                .count();
        String state = ready + " of " + wanted + " partitions";
        progress().show(ProgressDisplay.bar(100 * ready / wanted, BAR_WIDTH) + " " + state + "\n");
        boolean isCoordinatorReady = !now.getTable().hasCoordinator()
                || now.getTable().getCoordinator().getTerm() > 0;
        return ready == wanted && isCoordinatorReady ? Status.done(ready) : Status.pending(state);
    }
}
