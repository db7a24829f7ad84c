package io.aitta.tools.cli.keys;

import com.fasterxml.jackson.databind.node.ObjectNode;
import com.google.protobuf.ByteString;
import io.aitta.client.AittaException;
import io.aitta.client.AittaTable;
import io.aitta.client.LeaseOptions;
import io.aitta.client.SetOptions;
import io.aitta.proto.v1.DescribeLeaseRequest;
import io.aitta.proto.v1.DescribeLeaseResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.LeaseInfo;
import io.aitta.proto.v1.ListLeasesRequest;
import io.aitta.proto.v1.ListLeasesResponse;
import io.aitta.proto.v1.RevokeLeaseRequest;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.CommandGroup;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.command.Polling;
import io.aitta.tools.cli.command.Values;
import io.aitta.tools.cli.text.Json;
import io.aitta.tools.cli.text.Text;
import io.aitta.tools.cli.text.TextTable;
import java.time.Duration;
import java.util.Comparator;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Groups the commands for the leases of keys. */
@Command(
        name = "lease",
        description = "Grants, extends, shows and revokes leases, whose keys vanish together.",
        subcommands = {
            LeaseCommand.GrantCommand.class,
            LeaseCommand.KeepAliveCommand.class,
            LeaseCommand.ListCommand.class,
            LeaseCommand.DescribeCommand.class,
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

    /** Returns a lease with one page of its keys; empty if it has ended. */
    static Optional<DescribeLeaseResponse> describe(CliCommand command, String id, int keys, ByteString cursor) {
        try {
            return Optional.of(command.kv()
                    .describeLease(DescribeLeaseRequest.newBuilder()
                            .setTable(command.settings().table())
                            .setLease(id)
                            .setLimit(keys)
                            .setCursor(cursor)
                            .build()));
        } catch (AittaException.Rejected rejected) {
            if (rejected.reason() != ErrorReason.LEASE_NOT_FOUND) {
                throw rejected;
            }
            return Optional.empty();
        }
    }

    private static ObjectNode json(LeaseInfo lease) {
        var json = Json.object().put("lease", lease.getLease()).put("lease_millis", lease.getLeaseMillis());
        return Holders.put(json, lease.getHolder(), lease.getOwner(), lease.getSinceMillis())
                .put("remaining_millis", lease.getRemainingMillis())
                .put("max_keys", lease.getMaxKeys());
    }

    @Command(
            name = "grant",
            description = {
                "Creates a lease, and prints its id.",
                "Attach keys of the same table with the option --lease of set, mset or txn. They vanish together when "
                        + "the lease is revoked, or has not been extended for its duration."
            },
            footerHeading = "JSON: {\"lease\"}",
            footer = {"  aitta lease grant 30s", "  aitta lease grant 30s --beside services/web --holder web-1"})
    static final class GrantCommand extends CliCommand {
        @Parameters(paramLabel = "TIME", description = "The duration: 1s to 1d.")
        private Duration duration;

        @Option(
                names = "--beside",
                paramLabel = "KEY",
                description =
                        "Store the lease in the slot of this key or {TAG}. That makes attaching keys of this slot, "
                                + "and ending the lease, two to three times faster.")
        private String beside = "";

        @Option(
                names = "--holder",
                paramLabel = "TEXT",
                description = "The name by which 'aitta lease list' shows the holder, in at most 256 bytes.")
        private String holder = "";

        @Override
        public Integer call() {
            var options = LeaseOptions.DEFAULT.beside(beside).withHolder(holder);
            String id = table().grantLease(duration, options).await();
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
            name = "list",
            description = {
                "Lists the leases of a table with their holders, the oldest first.",
                "A holder is shown by its name, if it has one, and by its user, address and process. A lease ends after the "
                        + "time shown, unless it is renewed. MAX KEYS may include keys that were deleted or detached.",
                "Needs the role read-only for the whole table. With --limit, the leases need not be the oldest."
            },
            footerHeading = """
            JSON: {"leases":[{"lease","lease_millis","holder","owner":{"user","address","process"},
                   "since_millis","remaining_millis","max_keys"}]}
            """,
            footer = "  aitta lease list")
    static final class ListCommand extends CliCommand {
        @Mixin
        private PagesMixin pages;

        @Override
        public Integer call() {
            var request = ListLeasesRequest.newBuilder().setTable(settings().table());
            var listing = pages.read(
                    this,
                    (size, cursor) -> kv().listLeases(
                                    request.setLimit(size).setCursor(cursor).build()),
                    ListLeasesResponse::getLeasesList,
                    ListLeasesResponse::getCursor);
            var leases = listing.items().stream()
                    .sorted(Comparator.comparingLong(LeaseInfo::getSinceMillis))
                    .toList();
            return print(
                    () -> new TextTable<LeaseInfo>()
                            .column("LEASE", LeaseInfo::getLease)
                            .column("SINCE", lease -> Holders.since(lease.getSinceMillis()))
                            .column("DURATION", lease -> Holders.time(lease.getLeaseMillis()))
                            .column("ENDS IN", lease -> Holders.time(lease.getRemainingMillis()))
                            .column("MAX KEYS", LeaseInfo::getMaxKeys)
                            .column("HOLDER", lease -> Holders.text(lease.getHolder(), lease.getOwner()))
                            .of(leases),
                    () -> Json.object().set("leases", Json.array(leases, LeaseCommand::json)));
        }
    }

    @Command(
            name = "describe",
            description = {
                "Prints the holder of a lease, when it ends, and its keys.",
                "It leaves out the keys that you may not read. If the lease has ended, the exit code is 1."
            },
            footerHeading = "JSON: a lease as in 'lease list', with \"keys\":[{\"key\",\"key_encoding\"}]",
            footer = "  aitta lease describe $LEASE")
    static final class DescribeCommand extends CliCommand {
        @Parameters(paramLabel = "ID", description = "From 'aitta lease list' or 'aitta ttl'.")
        private String id;

        @Mixin
        private PagesMixin pages;

        @Override
        public Integer call() {
            var listing = pages.read(
                    this,
                    (size, cursor) -> describe(this, id, size, cursor)
                            .orElseThrow(() -> CommandException.notFound(
                                    "the lease " + Text.quote(id) + " has ended, or is one of another table")),
                    DescribeLeaseResponse::getKeysList,
                    DescribeLeaseResponse::getCursor);
            LeaseInfo lease = listing.first().getLease();
            return print(
                    () -> "holder:    " + Text.orDash(Holders.text(lease.getHolder(), lease.getOwner()))
                            + "\nsince:     " + Holders.since(lease.getSinceMillis())
                            + "\nduration:  " + Holders.time(lease.getLeaseMillis())
                            + "\nends:      " + Holders.end(lease.getRemainingMillis())
                            + "\n\n"
                            + new TextTable<ByteString>()
                                    .column("KEY", Holders::key)
                                    .of(listing.items()),
                    () -> json(lease).set("keys", Json.array(listing.items(), DescribeCommand::keyAsJson)));
        }

        private static ObjectNode keyAsJson(ByteString key) {
            var json = Json.object();
            Values.putKey(json, "key", key);
            return json;
        }
    }

    @Command(
            name = "revoke",
            description = {
                "Ends a lease, and removes its keys in one transaction.",
                "Prints OK, even if the lease has ended already. Ending another user's lease needs the role admin for the "
                        + "table. Its holder learns of that at its next keep-alive."
            },
            footerHeading = "JSON: {\"done\"}",
            footer = "  aitta lease revoke $LEASE")
    static final class RevokeCommand extends CliCommand {
        @Parameters(paramLabel = "ID", description = "What 'aitta lease grant' has printed.")
        private String id;

        @Override
        public Integer call() {
            try {
                table().revokeLease(id).await();
            } catch (AittaException.Rejected rejected) {
                if (rejected.reason() != ErrorReason.PERMISSION_DENIED) {
                    throw rejected;
                }
                kv().endLease(RevokeLeaseRequest.newBuilder()
                        .setTable(settings().table())
                        .setLease(id)
                        .build());
            }
            return printResult("OK", () -> Json.object().put("done", true));
        }
    }
}
