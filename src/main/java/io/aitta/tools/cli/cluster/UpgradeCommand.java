package io.aitta.tools.cli.cluster;

import io.aitta.common.Release;
import io.aitta.proto.v1.ChangeResponse;
import io.aitta.proto.v1.FinalizeUpgradeRequest;
import io.aitta.proto.v1.GetUpgradeStatusRequest;
import io.aitta.proto.v1.GetUpgradeStatusResponse;
import io.aitta.proto.v1.Node;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.CommandGroup;
import io.aitta.tools.cli.command.JsonResponse;
import io.aitta.tools.cli.text.TextTable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Groups the commands for rolling upgrades. */
@Command(
        name = "upgrade",
        description = "Shows and finalizes a rolling upgrade.",
        subcommands = {UpgradeCommand.StatusCommand.class, UpgradeCommand.FinalizeCommand.class})
final class UpgradeCommand extends CommandGroup {
    @Command(
            name = "status",
            description = {
                "Prints the cluster version, the release of each node, and the next step.",
                "The cluster version decides which commands and formats the nodes use. Each release supports a range of "
                        + "versions. To upgrade, restart one node after the other with the new release, and then run "
                        + "'aitta upgrade finalize'. Until then, any node can return to the old release."
            },
            footer = {"  aitta upgrade status", "  aitta -o json upgrade status | jq .cluster_version"})
    @JsonResponse(GetUpgradeStatusResponse.class)
    static final class StatusCommand extends AdminCliCommand {
        @Override
        int execute() {
            return print(admin().getUpgradeStatus(GetUpgradeStatusRequest.getDefaultInstance()), StatusCommand::text);
        }

        private static String text(GetUpgradeStatusResponse status) {
            String nodes = new TextTable<Node>()
                    .column("NODE", Node::getId)
                    .column("STATE", Node::getState)
                    .column("RELEASE", Node::getRelease)
                    .column("CLUSTER VERSIONS", StatusCommand::versions)
                    .of(status.getNodesList());
            return "cluster version " + status.getClusterVersion() + ", epoch " + status.getEpoch() + "\n\n" + nodes
                    + "\n" + nextStep(status) + "\n";
        }

        private static String versions(Node node) {
            return new Release(node.getRelease(), node.getMinClusterVersion(), node.getMaxClusterVersion()).versions();
        }

        private static String nextStep(GetUpgradeStatusResponse status) {
            if (status.getTargetVersion() == status.getClusterVersion()) {
                return "nothing to finalize: no node supports a higher cluster version";
            }
            return status.getObstacle().isEmpty()
                    ? "ready to finalize: every node supports cluster version " + status.getTargetVersion()
                            + ". When you no longer need a downgrade, run 'aitta upgrade finalize'"
                    : "not ready to finalize: " + status.getObstacle();
        }
    }

    @Command(
            name = "finalize",
            description = {
                "Raises the cluster version to that of the new release, which enables its features.",
                "This cannot be undone: afterwards, a node of an older release does not start. The command is rejected "
                        + "unless every node is up and supports the version. If the cluster has the version already, "
                        + "nothing changes."
            },
            footer = {"  aitta upgrade finalize", "  aitta upgrade finalize --yes"})
    @JsonResponse(ChangeResponse.class)
    static final class FinalizeCommand extends AdminCliCommand {
        @Option(names = "--yes", description = "Do not ask for a confirmation.")
        private boolean yes;

        @Override
        int execute() {
            var status = admin().getUpgradeStatus(GetUpgradeStatusRequest.getDefaultInstance());
            int target = status.getTargetVersion();
            boolean isUpgrade = target > status.getClusterVersion();
            // Report an obstacle before asking for a confirmation. The orchestrator repeats this check.
            if (!status.getObstacle().isEmpty()) {
                throw CommandException.rejected(status.getObstacle());
            }
            if (isUpgrade && !yes) {
                confirm(
                        "After the upgrade to cluster version " + target + " is finalized, there is no downgrade.",
                        "finalize",
                        "--yes");
            }
            var response = admin().finalizeUpgrade(FinalizeUpgradeRequest.newBuilder()
                    .setClusterVersion(target)
                    .build());
            return printChange(
                    isUpgrade ? "the cluster version is now " + target : "the cluster version is already " + target,
                    response);
        }
    }
}
