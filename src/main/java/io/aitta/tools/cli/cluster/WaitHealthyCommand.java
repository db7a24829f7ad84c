package io.aitta.tools.cli.cluster;

import io.aitta.client.AittaClient;
import io.aitta.client.AittaException;
import io.aitta.client.AittaException.OutcomeUnknown;
import io.aitta.client.AittaException.Unavailable;
import io.aitta.proto.v1.CheckClusterRequest;
import io.aitta.proto.v1.CheckClusterResponse;
import io.aitta.proto.v1.CheckFinding;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.command.Polling;
import io.aitta.tools.cli.command.Polling.Status;
import io.aitta.tools.cli.text.Durations;
import io.aitta.tools.cli.text.Json;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;
import picocli.CommandLine.Command;

/**
 * Waits until the cluster is healthy. The nodes decide what that means: the command polls {@code CheckCluster} with
 * {@code before_restart} set.
 */
@Command(
        name = "wait-healthy",
        description = {
            "Waits until the cluster is healthy, so that any one node can be stopped.",
            "This means that every partition has a primary and accepts writes, that no replica is "
                    + "missing, down, waiting for a snapshot or more than 1000 log entries behind (a learner: 10 s), "
                    + "and that no "
                    + "replica is moving. No node may be in maintenance, or have a fault such as a slow or full disk. A cluster of one node needs only "
                    + "one replica of each partition.",
            "Each region that should have learners must have a replica of every partition. Only a region that has had no "
                    + "node since a failover is not waited for; the output then names it instead of saying 'healthy'.",
            "--timeout is the longest time to wait (here the default is 5m). The exit code is 0 if the "
                    + "cluster is healthy by then, and 1 if not. The command keeps trying while the cluster cannot be "
                    + "reached, and prints on stderr what is missing."
        },
        footerHeading = """
        JSON: {"healthy","epoch","partitions","problems":[..],"absent_zones":[..]};
              partitions: with the internal ones; problems: sentences, as of the last check
        """,
        footer = {
            "  aitta wait-healthy",
            "  aitta wait-healthy --timeout 10m && echo 'the next node, please'",
            "  aitta -o json wait-healthy --timeout 1s | jq -r '.problems[]'"
        })
final class WaitHealthyCommand extends CliCommand {
    private static final int MAX_LISTED = 3;

    private static final Duration DEFAULT_LIMIT = Duration.ofMinutes(5);

    /** The JSON output. */
    private record Verdict(
            boolean healthy, long epoch, int partitions, List<String> problems, List<String> absentZones) {}

    private CheckClusterResponse last = CheckClusterResponse.getDefaultInstance();
    /**
     * A summary of the problems that the last completed check has found, or of its error; empty before the first check.
     */
    private String found = "";

    @Override
    public Integer call() {
        Duration within = timeoutOption().orElse(DEFAULT_LIMIT);
        long beginNanos = System.nanoTime();
        var result =
                Polling.poll(Optional.of(within), Polling.INTERVAL, () -> poll(() -> callTimeout(within, beginNanos)));
        boolean healthy = result.last().isDone();
        String pending = result.last().pending();
        // If the wait failed although the last report lists no problem, then no node responded.
        List<String> problems = problems().isEmpty() && !healthy ? List.of(pending) : problems();
        print(
                () -> healthy ? success() : "",
                () -> Json.of(new Verdict(
                        healthy, last.getEpoch(), last.getPartitions(), problems, last.getAbsentZonesList())));
        if (healthy) {
            return ExitStatus.DONE;
        }
        if (result.interrupted()) {
            return ExitStatus.INTERRUPTED;
        }
        throw CommandException.notFound("not healthy within " + Durations.format(within) + ": " + pending);
    }

    private String success() {
        String checked = CountsReport.partitions(last.getCounts().getTotal().getPartitions()) + ", epoch "
                + last.getEpoch() + "\n";
        return last.getAbsentZonesCount() == 0
                ? "healthy: " + checked
                : "any one node can be stopped, but " + String.join(" and ", last.getAbsentZonesList())
                        + " has no node for its learners since the failover: " + checked;
    }

    /** The client's default timeout, capped at the remaining wait time. */
    private static Duration callTimeout(Duration within, long beginNanos) {
        Duration left = within.minusNanos(System.nanoTime() - beginNanos);
        return left.isNegative() ? Duration.ZERO : Collections.min(List.of(left, AittaClient.DEFAULT_DEADLINE));
    }

    private Status<CheckClusterResponse> poll(Supplier<Duration> timeout) {
        if (timeout.get().isZero() && !found.isEmpty()) {
            return Status.pending(found);
        }
        try {
            var request =
                    CheckClusterRequest.newBuilder().setBeforeRestart(true).build();
            last = MajorityView.fetch(
                    this, timeout, admin -> admin.checkCluster(request), CheckCommand::isFromMinority);
        } catch (AittaException e) {
            if (e instanceof OutcomeUnknown && !Thread.currentThread().isInterrupted()
                    || e.reason() == ErrorReason.DEADLINE_EXCEEDED) {
                return Status.pending(found.isEmpty() ? "no node has responded" : found);
            }
            found = CommandException.describe(e);
            if (e instanceof Unavailable) {
                // Polling would fail after a minute, but nodes that are starting can take longer.
                return Status.pending(found);
            }
            throw e;
        }
        if (problems().isEmpty()) {
            return Status.done(last);
        }
        String summary = summary(problems());
        if (!summary.equals(found) && !isJson()) {
            warn("waiting: " + summary);
        }
        found = summary;
        return Status.pending(summary);
    }

    private List<String> problems() {
        return last.getFindingsList().stream().map(CheckFinding::getMessage).toList();
    }

    static String summary(List<String> problems) {
        return String.join("; ", problems.subList(0, Math.min(MAX_LISTED, problems.size())))
                + (problems.size() > MAX_LISTED ? "; and " + (problems.size() - MAX_LISTED) + " more" : "");
    }
}
