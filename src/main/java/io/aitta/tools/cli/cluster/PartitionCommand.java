package io.aitta.tools.cli.cluster;

import io.aitta.common.PartitionId;
import io.aitta.kv.space.AffectedTurns;
import io.aitta.proto.v1.ChangeResponse;
import io.aitta.proto.v1.DescribePartitionResponse;
import io.aitta.proto.v1.ListPartitionsRequest;
import io.aitta.proto.v1.ListPartitionsResponse;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.PartitionState;
import io.aitta.proto.v1.RecoverPartitionRequest;
import io.aitta.proto.v1.Replica;
import io.aitta.proto.v1.ReplicaState;
import io.aitta.proto.v1.TurnNumber;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.CommandGroup;
import io.aitta.tools.cli.command.FollowMixin;
import io.aitta.tools.cli.command.JsonResponse;
import io.aitta.tools.cli.text.Text;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Groups the partition commands. */
@Command(
        name = "partition",
        description = "Shows partitions, and recovers those that have lost their majority.",
        subcommands = {
            PartitionCommand.ListCommand.class,
            PartitionCommand.DescribeCommand.class,
            PartitionCommand.RecoverCommand.class
        })
final class PartitionCommand extends CommandGroup {
    @Command(
            name = "list",
            description = {
                "Lists the partitions of one table or of all, with the nodes and roles of their replicas.",
                "--live asks the nodes for the present state. A partition is active, slowdown (writes are "
                        + "throttled while a replica catches up), stuck (the primary is being transferred) or no "
                        + "primary. LOG INDEX is the last one of the primary. Other replicas are shown with their lag "
                        + "in log entries, such as 'n3 -12', or as silent (the node did not respond), starting, failed, "
                        + "snapshot (with its progress) or restored (its disk was reset to an older state). Learners are "
                        + "in brackets."
            },
            footerHeading = "The states are known only with --live. \"migration\" is 0 if there is none.",
            footer = {
                "  aitta partition list",
                "  aitta partition list users --live",
                "  aitta partition list --live --follow"
            })
    @JsonResponse(ListPartitionsResponse.class)
    static final class ListCommand extends AdminCliCommand {
        @Parameters(
                arity = "0..1",
                paramLabel = "TABLE",
                description = "Only the partitions of this table; the same as --table.")
        private @Nullable String name;

        @Option(names = "--live", description = "Show the present state of each replica, for at most 4096 partitions.")
        private boolean live;

        @Mixin
        private FollowMixin follow;

        @Override
        int execute() {
            Optional<String> option = tableOption();
            if (name != null && option.filter(table -> !table.equals(name)).isPresent()) {
                throw CommandException.badInput("give the table once, either as " + Text.quote(name) + " or as --table "
                        + Text.quote(option.get()));
            }
            String table = name == null ? option.orElse("") : name;
            var request = ListPartitionsRequest.newBuilder().setTable(table).setLive(live);
            return follow.print(this, () -> admin().listPartitions(request.build()), this::text);
        }

        private String text(ListPartitionsResponse response) {
            List<Partition> partitions =
                    TopologyReport.merged(response.getPartitionsList(), response.getCoordinatorsList());
            return live ? TopologyReport.livePartitions(partitions) : TopologyReport.partitions(partitions);
        }
    }

    @Command(
            name = "describe",
            description = {
                "Prints the present state of a partition, its replicas and its running move.",
                "The first replicas are preferred as primary."
            },
            footer = {
                "  aitta partition describe users 3",
                "  aitta -o json partition describe users 3 | jq -r .partition.state"
            })
    @JsonResponse(DescribePartitionResponse.class)
    static final class DescribeCommand extends AdminCliCommand.ForPartition {
        @Override
        int execute() {
            return print(describePartition(table, partition), PartitionCommand::text);
        }
    }

    static String text(DescribePartitionResponse response) {
        Partition partition = response.getPartition();
        return PartitionId.label(partition.getTable(), partition.getPartition()) + ": "
                + Text.label(partition.getState())
                + ", term "
                + partition.getTerm() + ", " + partition.getReplicasWanted() + " voters wanted, epoch "
                + response.getEpoch() + "\n\n" + TopologyReport.replicas(partition)
                + (response.hasMigration() ? "\n" + MovesReport.progress(List.of(response.getMigration())) : "");
    }

    /** See {@link AffectedTurns#first}. The result holds for whichever replica of the recovered group survives. */
    static Optional<TurnNumber> firstAffectedTurn(ListPartitionsResponse live, int recovered) {
        if (live.getCoordinatorsCount() == 0) {
            return Optional.empty();
        }
        boolean isCoordinator = recovered == PartitionId.COORDINATOR;
        var kept = new ArrayList<AffectedTurns.Survivor>();
        for (Partition partition : live.getPartitionsList()) {
            if (isCoordinator || partition.getPartition() == recovered) {
                // Without a primary, the log may have locks that no replica has applied.
                boolean isComplete = isCoordinator && partition.getState() == PartitionState.PARTITION_STATE_ACTIVE;
                var replicas = partition.getReplicasList().stream()
                        .map(Replica::getState)
                        .filter(ReplicaState::getKnown)
                        .map(state -> new AffectedTurns.Survivor(
                                state.hasTurnState() ? state.getTurnState() : null, isComplete))
                        .toList();
                kept.addAll(replicas.isEmpty() ? List.of(new AffectedTurns.Survivor(null, false)) : replicas);
            }
        }
        return AffectedTurns.first(kept, !isCoordinator);
    }

    @Command(
            name = "recover",
            description = {
                "Recovers a partition from one surviving replica after its majority is lost for good.",
                "UNSAFE: writes that only the lost replicas had are lost forever, even if they were "
                        + "acknowledged. If one of these nodes may come back with its disk, wait for it: a majority is "
                        + "enough, and EVENTUAL reads still work. Lost replicas that come back later are deleted.",
                "The command shows the replicas and asks for two confirmations. 'aitta query --diff' shows "
                        + "the recovery later. It is rejected with RECOVERY_NOT_NEEDED if there is a majority.",
                "A table's coordinator holds no keys. If all its nodes were removed with --force, it is "
                        + "replaced with an empty one. Its last transactions may then be applied in only some partitions."
            },
            footer = {
                "  aitta partition recover users 3 --unsafe",
                "  aitta partition recover users 3 --unsafe --survivor n2 --yes-i-accept-loss"
            })
    @JsonResponse(ChangeResponse.class)
    static final class RecoverCommand extends AdminCliCommand.ForPartition {
        @Option(names = "--unsafe", description = "Required, because data can be lost.")
        private boolean unsafe;

        @Option(
                names = "--survivor",
                paramLabel = "NODE",
                description = "The node from whose replica all others are rebuilt (default: the longest log).")
        private Optional<String> survivor = Optional.empty();

        @Option(names = "--yes-i-accept-loss", description = "Do not ask for confirmations; for scripts.")
        private boolean accepted;

        @Override
        int execute() {
            String name = PartitionId.label(table, partition);
            if (!unsafe) {
                throw CommandException.badInput(
                        "writes of " + Text.quote(name)
                                + " that only the lost replicas had would be lost forever; add --unsafe if that is what you want");
            }
            Optional<String> warning = warningOfHalfTransactions();
            if (!accepted) {
                io().err().print(PartitionCommand.text(describePartition(table, partition)));
                warning.ifPresent(this::warn);
                String who = survivor.orElseGet(this::defaultSurvivor);
                confirm(
                        name + " would continue with only " + who + ". Are the other replicas lost for good?",
                        "yes",
                        "--yes-i-accept-loss");
                confirm("This loses writes that only they had, even acknowledged ones.", name, "--yes-i-accept-loss");
            }
            var request = RecoverPartitionRequest.newBuilder()
                    .setTable(table)
                    .setPartition(partition)
                    .addAllSurvivors(survivor.stream().toList())
                    .setAcceptLoss(true);
            var response = admin().recoverPartition(request.build());
            if (accepted) {
                warning.ifPresent(this::warn);
            }
            return printChange(
                    "partition " + name + " continues with the survivor"
                            + (partition == PartitionId.COORDINATOR ? ", or empty if there was none" : ""),
                    response);
        }

        /** Call it before the recovery, after which the partitions move on to later turns. */
        private Optional<String> warningOfHalfTransactions() {
            var request = ListPartitionsRequest.newBuilder().setTable(table).setLive(true);
            return firstAffectedTurn(admin().listPartitions(request.build()), partition)
                    .map(first -> AffectedTurns.warning(table, first));
        }

        private String defaultSurvivor() {
            return "the replica with the longest log"
                    + (partition == PartitionId.COORDINATOR ? ", or an empty one" : "");
        }
    }
}
