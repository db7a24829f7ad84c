package io.aitta.tools.cli.cluster;

import io.aitta.client.AittaException.Rejected;
import io.aitta.proto.v1.ChangeResponse;
import io.aitta.proto.v1.DescribeNodeRequest;
import io.aitta.proto.v1.DescribeNodeResponse;
import io.aitta.proto.v1.DescribePartitionRequest;
import io.aitta.proto.v1.DescribePartitionResponse;
import io.aitta.proto.v1.DescribeTableRequest;
import io.aitta.proto.v1.DescribeTableResponse;
import io.aitta.proto.v1.ListMigrationsRequest;
import io.aitta.proto.v1.ListMigrationsResponse;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.CommandException;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Optional;
import java.util.OptionalLong;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/**
 * The base class for admin commands. If the node, table, partition or migration that the user names does not exist, the
 * exit code is 1, like that of {@code get} for a missing key.
 */
abstract class AdminCliCommand extends CliCommand {
    /**
     * The status that a waiting command shows while the responding node has a topology epoch from before the awaited
     * change.
     */
    static final String STALE_RESPONSE = "the node that responded does not know of this change yet";

    private static final int MAX_TYPED_BYTES = 1_024;

    abstract int execute();

    @Override
    public final Integer call() {
        try {
            return execute();
        } catch (Rejected e) {
            throw e.kind() == Rejected.Kind.NOT_FOUND ? CommandException.notFound(CommandException.describe(e)) : e;
        }
    }

    /** Prints a message about a topology change, with the new topology epoch. */
    final int printChange(String sentence, ChangeResponse response) {
        return printResult(sentence + ", epoch " + response.getEpoch(), response);
    }

    final DescribeTableResponse describeTable(String name) {
        return admin().describeTable(
                        DescribeTableRequest.newBuilder().setName(name).build());
    }

    final DescribeNodeResponse describeNode(String id) {
        return admin().describeNode(DescribeNodeRequest.newBuilder().setNode(id).build());
    }

    /** Returns one partition with the current state of its replicas. */
    final DescribePartitionResponse describePartition(String table, int partition) {
        var request = DescribePartitionRequest.newBuilder().setTable(table).setPartition(partition);
        return admin().describePartition(request.build());
    }

    /**
     * Fetches the list of replica moves (migrations).
     *
     * @param table empty for all tables
     * @param ended whether to include recently finished moves
     */
    final ListMigrationsResponse migrations(String table, boolean ended) {
        var request = ListMigrationsRequest.newBuilder().setTable(table).setEnded(ended);
        return admin().listMigrations(request.build());
    }

    /**
     * Asks the user for a confirmation. Fails if there is no terminal, or if the user types something else.
     *
     * @param expected the text that the user must type
     * @param instead the option that skips the question, such as --yes, for the error message
     */
    final void confirm(String prompt, String expected, String instead) {
        if (!io().terminal()) {
            throw CommandException.badInput(
                    "there is no terminal for a confirmation; add " + instead + " if that is what you want");
        }
        io().out().flush();
        io().err().print(prompt + " Type " + expected + " to continue: ");
        io().err().flush();
        if (!typedLine().strip().equals(expected)) {
            throw CommandException.notFound("nothing was done");
        }
    }

    /** Reads one line without buffering, so that it does not consume input meant for the next prompt. */
    private String typedLine() {
        var line = new ByteArrayOutputStream();
        try {
            int next = io().in().read();
            while (next != -1 && next != '\n' && line.size() < MAX_TYPED_BYTES) {
                line.write(next);
                next = io().in().read();
            }
        } catch (IOException e) {
            throw CommandException.badInput("the confirmation cannot be read: " + e.getMessage());
        }
        return line.toString(StandardCharsets.UTF_8);
    }

    /** The base class for commands for one node. */
    abstract static class ForNode extends AdminCliCommand {
        @Parameters(index = "0", paramLabel = "NODE", description = "The node.")
        String node;
    }

    /** The base class for commands for one table. */
    abstract static class ForTable extends AdminCliCommand {
        @Parameters(index = "0", paramLabel = "TABLE", description = "The table.")
        String table;
    }

    /** The base class for commands for one partition. */
    abstract static class ForPartition extends ForTable {
        @Parameters(
                index = "1",
                paramLabel = "PARTITION",
                converter = PartitionConverter.class,
                description = PartitionConverter.HELP)
        int partition;
    }

    /** The option to run a command only if the topology still has a certain epoch. */
    static final class EpochMixin {
        @Option(
                names = "--if-epoch",
                paramLabel = "E",
                description = "Reject with STALE_EPOCH if the topology is no longer at this epoch.")
        private @Nullable Long epoch;

        OptionalLong expected() {
            check(epoch);
            return epoch == null ? OptionalLong.empty() : OptionalLong.of(epoch);
        }

        /**
         * Rejects a topology epoch below 1.
         *
         * @param epoch null if none is given
         */
        static void check(@Nullable Long epoch) {
            if (epoch != null && epoch < 1) {
                throw CommandException.badInput("an epoch is 1 or more, not " + epoch);
            }
        }
    }

    /** The options to wait until the change is complete. */
    static final class WaitMixin {
        @Option(names = "--wait", description = "Wait until it is done, and show the progress on stderr.")
        private boolean wait;

        @Option(
                names = "--within",
                paramLabel = "TIME",
                description =
                        "With --wait: the longest time to wait, such as 30s or 2h (default: no limit). After it, the "
                                + "exit code is 1 and the work continues.")
        private @Nullable Duration within;

        boolean isGiven() {
            if (within != null && !wait) {
                throw CommandException.badInput("--within goes with --wait");
            }
            return wait;
        }

        Optional<Duration> within() {
            return Optional.ofNullable(within);
        }
    }
}
