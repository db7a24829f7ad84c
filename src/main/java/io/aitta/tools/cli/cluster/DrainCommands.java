package io.aitta.tools.cli.cluster;

import io.aitta.proto.v1.ChangeResponse;
import io.aitta.proto.v1.DrainNodeRequest;
import io.aitta.proto.v1.Node;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.JsonResponse;
import io.aitta.tools.cli.command.Polling;
import io.aitta.tools.cli.command.Polling.Status;
import io.aitta.tools.cli.text.Text;
import java.time.Duration;
import java.util.Optional;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** The commands that move all replicas off a node. */
final class DrainCommands {
    private DrainCommands() {}

    private static int drain(
            AdminCliCommand command, String node, Optional<String> replacement, AdminCliCommand.WaitMixin waiting) {
        boolean wait = waiting.isGiven();
        if (replacement.filter(node::equals).isPresent()) {
            throw CommandException.badInput("node " + Text.quote(node) + " cannot replace itself; name another node");
        }
        ChangeResponse response = start(command, node, replacement.orElse(""));
        if (wait) {
            awaitEmpty(command, node, response.getEpoch(), waiting.within());
        }
        String target = replacement.map(name -> " to node " + name).orElse("");
        return command.printChange("node " + node + (wait ? " is empty" : " is being drained" + target), response);
    }

    /**
     * Asks the cluster to drain a node.
     *
     * @param replacement the node that gets the replicas; empty to spread them over all other nodes
     */
    static ChangeResponse start(AdminCliCommand command, String node, String replacement) {
        var request = DrainNodeRequest.newBuilder().setNode(node).setReplacement(replacement);
        return command.admin().drainNode(request.build());
    }

    /**
     * Waits until a node that is being drained has no replicas left, and shows the progress.
     *
     * @param epoch the topology epoch in which the drain started. A node with an older topology does not know of the
     *     drain yet
     */
    static void awaitEmpty(AdminCliCommand command, String node, long epoch, Optional<Duration> within) {
        var progress = new MovesProgress(command.progress());
        Polling.await(within, () -> poll(command, node, epoch, progress));
    }

    private static Status<Node> poll(AdminCliCommand command, String node, long epoch, MovesProgress progress) {
        var response = command.describeNode(node);
        if (response.getEpoch() < epoch) {
            return Status.pending(AdminCliCommand.STALE_RESPONSE);
        }
        Node now = response.getNode();
        if (!now.getDraining()) {
            throw CommandException.rejected("node " + node + " is no longer being drained: the drain was cancelled");
        }
        int left = now.getPrimaries() + now.getSecondaries() + now.getLearners();
        var moves = command.migrations("", true);
        String stranded =
                response.getStrandedList().stream().map(why -> "; " + why).collect(Collectors.joining())
                        + MovesReport.spaceShortages(moves);
        var ofNode = moves.getMigrationsList().stream()
                .filter(migration -> migration.getFrom().equals(node))
                .toList();
        progress.update(
                "node " + node + ": " + left + " replicas left" + stranded,
                ofNode,
                Math.max(0, left - MovesReport.inProgress(ofNode).size()));
        return left == 0
                ? Status.done(now)
                : Status.pending(left + " replicas of node " + node + " are left" + stranded);
    }

    @Command(
            name = "drain",
            description = {
                "Moves all replicas off a node, so that it can be stopped or removed.",
                "Its primaries are transferred at once. Its replicas move to other nodes in the background, "
                        + "without an effect on clients. It gets no new replicas until 'aitta node undrain'. The "
                        + "command is rejected if the other nodes cannot take all replicas.",
                "A restart needs no drain: see docs/operating/cluster.md."
            },
            footer = {
                "  aitta node drain n2",
                "  aitta node drain n2 --wait && aitta node remove n2",
                "  aitta node drain n2 --replacement n5 --wait --within 2h"
            })
    @JsonResponse(ChangeResponse.class)
    static final class NodeDrainCommand extends AdminCliCommand.ForNode {
        @Option(
                names = "--replacement",
                paramLabel = "NODE",
                description = "The node that gets the replicas, as far as zones allow (default: all other nodes).")
        private @Nullable String replacement;

        @Mixin
        private WaitMixin waiting;

        @Override
        int execute() {
            return drain(this, node, Optional.ofNullable(replacement), waiting);
        }
    }

    @Command(
            name = "replace",
            description = {
                "Moves all replicas from one node to another.",
                "This is the same as 'aitta node drain OLD --replacement NEW'. OLD stays in the cluster, "
                        + "without replicas, until it is removed."
            },
            footer = "  aitta node replace n2 n5 --wait && aitta node remove n2")
    @JsonResponse(ChangeResponse.class)
    static final class NodeReplaceCommand extends AdminCliCommand {
        @Parameters(index = "0", paramLabel = "OLD", description = "The node that loses its replicas.")
        private String old;

        @Parameters(
                index = "1",
                paramLabel = "NEW",
                description = "The node that gets them. It must have joined the cluster.")
        private String replacement;

        @Mixin
        private WaitMixin waiting;

        @Override
        int execute() {
            return drain(this, old, Optional.of(replacement), waiting);
        }
    }
}
