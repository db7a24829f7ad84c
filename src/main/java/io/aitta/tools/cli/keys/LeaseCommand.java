package io.aitta.tools.cli.keys;

import io.aitta.client.AittaTable;
import io.aitta.client.SetOptions;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.CommandGroup;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.command.Polling;
import io.aitta.tools.cli.text.Json;
import io.aitta.tools.cli.text.Text;
import java.time.Duration;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Groups the commands for the leases of keys. */
@Command(
        name = "lease",
        description = "Grants, extends and revokes leases, whose keys vanish together.",
        subcommands = {
            LeaseCommand.GrantCommand.class,
            LeaseCommand.KeepAliveCommand.class,
            LeaseCommand.RevokeCommand.class
        })
final class LeaseCommand extends CommandGroup {
    /** @param lease the value of --lease; null if none was given */
    static SetOptions attach(SetOptions options, @Nullable String lease) {
        if (lease != null && lease.isEmpty()) {
            throw CommandException.badInput("the id of a lease cannot be empty; 'aitta lease grant' prints one");
        }
        return lease == null ? options : options.attachedTo(lease);
    }

    @Command(
            name = "grant",
            description = {
                "Creates a lease, and prints its id.",
                "Attach keys of the same table with the option --lease of set, mset or txn. They vanish together when "
                        + "the lease is revoked, or has not been extended for its duration."
            },
            footerHeading = "JSON: {\"lease\"}",
            footer = "  aitta lease grant 30s")
    static final class GrantCommand extends CliCommand {
        @Parameters(paramLabel = "TIME", description = "The duration: 1s to 1d.")
        private Duration duration;

        @Override
        public Integer call() {
            String id = table().grantLease(duration).await();
            return printResult(id, () -> Json.object().put("lease", id));
        }
    }

    @Command(
            name = "keep-alive",
            description = {
                "Extends a lease, so that it lasts for its whole duration from now.",
                "Prints OK. If the lease has ended, the exit code is 1.",
                "With --every it continues until the lease has ended, or until Ctrl-C, which does not revoke the lease. "
                        + "It fails if the cluster is unavailable for a minute."
            },
            footerHeading = "JSON: {\"lease\",\"alive\"}",
            footer = {"  aitta lease keep-alive $LEASE", "  aitta lease keep-alive $LEASE --every 6s"})
    static final class KeepAliveCommand extends CliCommand {
        @Parameters(paramLabel = "ID", description = "What 'aitta lease grant' has printed.")
        private String id;

        @Option(
                names = "--every",
                paramLabel = "TIME",
                description = "Extend the lease again after each such pause. Choose a fifth of its duration.")
        private @Nullable Duration interval;

        @Override
        public Integer call() {
            boolean isAlive = interval == null ? table().keepAlive(id).await() : isAliveUntilCtrlC(interval);
            print(
                    () -> isAlive ? "OK\n" : "",
                    () -> Json.object().put("lease", id).put("alive", isAlive));
            if (!isAlive) {
                throw CommandException.notFound("the lease " + Text.quote(id) + " has ended");
            }
            return ExitStatus.DONE;
        }

        private boolean isAliveUntilCtrlC(Duration pause) {
            AittaTable table = table();
            Polling.Result<String> result = Polling.poll(
                    Optional.empty(),
                    pause,
                    () -> table.keepAlive(id).await() ? Polling.Status.pending("alive") : Polling.Status.done("ended"));
            return result.interrupted();
        }
    }

    @Command(
            name = "revoke",
            description = {
                "Ends a lease, and removes its keys in one transaction.",
                "Prints OK, even if the lease has ended already."
            },
            footerHeading = "JSON: {\"done\"}",
            footer = "  aitta lease revoke $LEASE")
    static final class RevokeCommand extends CliCommand {
        @Parameters(paramLabel = "ID", description = "What 'aitta lease grant' has printed.")
        private String id;

        @Override
        public Integer call() {
            table().revokeLease(id).await();
            return printResult("OK", () -> Json.object().put("done", true));
        }
    }
}
