package io.aitta.tools.cli.cluster;

import io.aitta.common.PartitionId;
import io.aitta.proto.v1.AddReplicaRequest;
import io.aitta.proto.v1.MigrateRequest;
import io.aitta.proto.v1.MigrateResponse;
import io.aitta.proto.v1.Migration;
import io.aitta.proto.v1.MigrationPhase;
import io.aitta.proto.v1.RemoveReplicaRequest;
import io.aitta.proto.v1.TransferPrimaryRequest;
import io.aitta.proto.v1.TransferPrimaryResponse;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.command.JsonResponse;
import io.aitta.tools.cli.command.Polling;
import io.aitta.tools.cli.command.Polling.Status;
import io.aitta.tools.cli.text.Durations;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Parameters;

/** The commands that move a replica or transfer a primary. */
final class MoveCommands {
    private MoveCommands() {}

    /** The base class for all commands that start one migration. */
    @JsonResponse(MigrateResponse.class)
    abstract static class StartMoveCommand extends AdminCliCommand {
        @Mixin
        EpochMixin epoch;

        @Mixin
        private WaitMixin waiting;

        abstract MigrateResponse begin();

        @Override
        int execute() {
            boolean wait = waiting.isGiven();
            MigrateResponse response = begin();
            Migration move = response.getMigration();
            if (!wait) {
                String what = MovesReport.partition(move) + " " + MovesReport.move(move);
                return printResult(
                        "move " + move.getId() + " begun: " + what + ", epoch " + response.getEpoch(), response);
            }
            var progress = new MovesProgress(progress());
            Migration ended = Polling.await(waiting.within(), () -> poll(move, response.getEpoch(), progress));
            if (ended.getPhase() != MigrationPhase.MIGRATION_PHASE_DONE) {
                throw CommandException.rejected(MovesReport.line(ended));
            }
            return printResult(
                    MovesReport.line(ended),
                    response.toBuilder().setMigration(ended).build());
        }

        final MigrateResponse addReplica(String table, int partition, String node, boolean learner) {
            var request = AddReplicaRequest.newBuilder()
                    .setTable(table)
                    .setPartition(partition)
                    .setNode(node)
                    .setLearner(learner);
            epoch.expected().ifPresent(request::setExpectedEpoch);
            return admin().addReplica(request.build());
        }

        final MigrateResponse removeReplica(String table, int partition, String node) {
            var request = RemoveReplicaRequest.newBuilder()
                    .setTable(table)
                    .setPartition(partition)
                    .setNode(node);
            epoch.expected().ifPresent(request::setExpectedEpoch);
            return admin().removeReplica(request.build());
        }

        private Status<Migration> poll(Migration move, long epoch, MovesProgress progress) {
            var moves = migrations(move.getTable(), true);
            if (moves.getEpoch() < epoch) {
                return Status.pending(STALE_RESPONSE);
            }
            Migration now = moves.getMigrationsList().stream()
                    .filter(one -> one.getId() == move.getId())
                    .findFirst()
                    .orElseThrow(() -> new CommandException(
                            ExitStatus.OUTCOME_UNKNOWN,
                            "move " + move.getId() + " has finished, but its result is no longer stored; "
                                    + "'aitta partition describe " + move.getTable() + " "
                                    + PartitionId.label(move.getPartition()) + "' shows the present replicas"));
            if (MovesReport.hasEnded(now)) {
                return Status.done(now);
            }
            progress.update("waiting for move " + move.getId(), List.of(now), 0);
            return Status.pending(MovesReport.line(now));
        }
    }

    /** The base class for the commands that add or remove a replica of one partition. */
    abstract static class ChangeReplicasCommand extends StartMoveCommand {
        @Parameters(index = "0", paramLabel = "TABLE", description = "The table.")
        String table;

        @Parameters(
                index = "1",
                paramLabel = "PARTITION",
                converter = PartitionConverter.class,
                description = PartitionConverter.HELP)
        int partition;
    }

    @Command(
            name = "migrate",
            customSynopsis = {
                "aitta migrate [--if-epoch=E] [--wait [--within=TIME]] TABLE PARTITION FROM TO",
                "  or:  aitta migrate cancel ID"
            },
            description = {
                "Moves a replica of a partition from one node to another.",
                "TO gets a snapshot as a learner and catches up with the primary. Writes are throttled for "
                        + "the last part of this (SLOWDOWN). Then it gets a vote, and becomes primary if FROM was "
                        + "(STUCK: requests wait for some milliseconds). Finally the replica on FROM is deleted. "
                        + "Clients get no errors, and any node may fail at any step.",
                "Automatic balancing does not undo this; 'aitta rebalance' can. If the table is named "
                        + "'cancel', put '--' before it."
            },
            footer = {
                "  aitta migrate users 3 n1 n4",
                "  aitta migrate users 3 n1 n4 --wait --within 10m",
                "  aitta migrate cancel 17"
            })
    static final class MigrateCommand extends StartMoveCommand {
        // The parameters are declared optional, because picocli would otherwise require them for 'migrate cancel' too.
        @Parameters(index = "0", arity = "0..1", paramLabel = "TABLE", description = "The table.")
        private @Nullable String table;

        @Parameters(
                index = "1",
                arity = "0..1",
                paramLabel = "PARTITION",
                converter = PartitionConverter.class,
                description = PartitionConverter.HELP)
        private @Nullable Integer partition;

        @Parameters(index = "2", arity = "0..1", paramLabel = "FROM", description = "The node that loses the replica.")
        private @Nullable String from;

        @Parameters(index = "3", arity = "0..1", paramLabel = "TO", description = "The node that gets the replica.")
        private @Nullable String to;

        @Override
        MigrateResponse begin() {
            if (table == null || partition == null || from == null || to == null) {
                String missing =
                        table == null ? "TABLE" : partition == null ? "PARTITION" : from == null ? "FROM" : "TO";
                throw new ParameterException(
                        spec.commandLine(),
                        "Missing " + missing + "; the arguments are TABLE PARTITION FROM TO; see '"
                                + spec.qualifiedName() + " --help'");
            }
            var request = MigrateRequest.newBuilder()
                    .setTable(table)
                    .setPartition(partition)
                    .setFrom(from)
                    .setTo(to);
            epoch.expected().ifPresent(request::setExpectedEpoch);
            return admin().migrate(request.build());
        }
    }

    @Command(
            name = "add-replica",
            description = {
                "Adds a replica to a partition.",
                "The partition keeps this number of replicas until 'aitta table set-replicas'. The replica is "
                        + "built in the background."
            },
            footer = {"  aitta add-replica users 3 n4 --wait", "  aitta add-replica users 3 n5 --learner"})
    static final class AddReplicaCommand extends ChangeReplicasCommand {
        @Parameters(index = "2", paramLabel = "NODE", description = "The node that gets the replica.")
        private String node;

        @Option(
                names = "--learner",
                description = "Add a learner: an asynchronous replica without a vote, for EVENTUAL and SESSION reads.")
        private boolean learner;

        @Override
        MigrateResponse begin() {
            return addReplica(table, partition, node, learner);
        }
    }

    @Command(
            name = "remove-replica",
            description = {
                "Removes a replica from a partition, with its data.",
                "The partition keeps this number of replicas until 'aitta table set-replicas'. If the "
                        + "replica is the primary, another one takes over first. The command is rejected with "
                        + "QUORUM_AT_RISK if the partition would depend on a node that is down."
            },
            footer = "  aitta remove-replica users 3 n4 --wait")
    static final class RemoveReplicaCommand extends ChangeReplicasCommand {
        @Parameters(index = "2", paramLabel = "NODE", description = "The node that loses the replica.")
        private String node;

        @Override
        MigrateResponse begin() {
            return removeReplica(table, partition, node);
        }
    }

    @Command(
            name = "transfer-primary",
            description = {
                "Makes the replica on a node the primary of its partition.",
                "Requests wait for some milliseconds. From then on this replica is preferred: it becomes "
                        + "primary again after a failover. If the transfer takes longer than --timeout, the exit code "
                        + "is 1 and the transfer continues."
            },
            footer = "  aitta transfer-primary users 3 n2")
    @JsonResponse(TransferPrimaryResponse.class)
    static final class TransferPrimaryCommand extends AdminCliCommand.ForPartition {
        @Parameters(
                index = "2",
                paramLabel = "NODE",
                description = "The node. It must have a replica that is not a learner.")
        private String node;

        @Override
        int execute() {
            var request = TransferPrimaryRequest.newBuilder()
                    .setTable(table)
                    .setPartition(partition)
                    .setNode(node);
            var response = admin().transferPrimary(request.build());
            if (response.getDone()) {
                String what = "node " + node + " is primary of " + PartitionId.label(table, partition);
                return printResult(what + ", epoch " + response.getEpoch(), response);
            }
            print(response, _ -> "");
            throw CommandException.notFound(
                    "not done within " + Durations.format(settings().timeout())
                            + ", but the transfer continues; 'aitta partition describe " + table + " " + partition
                            + "' shows its progress");
        }
    }
}
