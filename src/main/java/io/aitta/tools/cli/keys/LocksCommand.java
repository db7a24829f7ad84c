package io.aitta.tools.cli.keys;

import com.fasterxml.jackson.databind.node.ObjectNode;
import com.google.protobuf.ByteString;
import io.aitta.common.OutsideText;
import io.aitta.proto.v1.ClaimInfo;
import io.aitta.proto.v1.DescribeLockRequest;
import io.aitta.proto.v1.DescribeLockResponse;
import io.aitta.proto.v1.EndLockRequest;
import io.aitta.proto.v1.ListLocksRequest;
import io.aitta.proto.v1.ListLocksResponse;
import io.aitta.proto.v1.LockInfo;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.CommandGroup;
import io.aitta.tools.cli.command.Values;
import io.aitta.tools.cli.text.Json;
import io.aitta.tools.cli.text.Text;
import io.aitta.tools.cli.text.TextTable;
import java.util.Comparator;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Groups the commands that inspect and end locks. They are not below {@link LockCommand}, whose first word is the name of any lock. */
@Command(
        name = "locks",
        description = "Shows who holds locks and who waits, and ends a lock.",
        subcommands = {LocksCommand.ListCommand.class, LocksCommand.DescribeCommand.class, LocksCommand.EndCommand.class
        })
final class LocksCommand extends CommandGroup {
    private static String who(ClaimInfo claim) {
        return Holders.text(claim.getClaim().getHolder(), claim.getOwner());
    }

    private static ObjectNode put(ObjectNode json, ClaimInfo info) {
        var claim = info.getClaim();
        json.put("claim", claim.getId()).put("lease_millis", claim.getLeaseMillis());
        return Holders.put(json, claim.getHolder(), info.getOwner(), info.getSinceMillis());
    }

    /** The token is a string, because JavaScript and jq would round it. */
    private static ObjectNode json(LockInfo lock) {
        var json = Json.object();
        Values.putKey(json, "key", lock.getKey());
        return put(json, lock.getHolder())
                .put("token", Long.toString(lock.getToken()))
                .put("remaining_millis", lock.getRemainingMillis())
                .put("is_ending", lock.getIsEnding())
                .put("waiters", lock.getWaiters());
    }

    private static void warnOfPause(CliCommand command, String subject, long millis) {
        if (millis > 0) {
            command.warn(subject + " paused for up to " + Holders.time(millis) + " from a drop, a restore or a forced "
                    + "recovery, so that former holders can notice their loss; see 'aitta table resume-locks --help'");
        }
    }

    @Command(
            name = "list",
            description = {
                "Lists the locks that are held, with their holders and the number of their waiters.",
                "A holder is shown by its name, if it has one, and by its user, address and process. A lock ends after "
                        + "the time shown, unless it is renewed. One that is 'ending' can no longer be renewed."
            },
            footerHeading = """
            JSON: {"locks":[{"key","claim","lease_millis","holder","owner":{"user","address","process"},
                   "since_millis","token","remaining_millis","is_ending","waiters"}],"paused_millis"}
            """,
            footer = {"  aitta locks list", "  aitta -t jobs locks list --prefix nightly/"})
    static final class ListCommand extends CliCommand {
        @Option(names = "--prefix", paramLabel = "P", description = "Only the locks whose names begin with this.")
        private String prefix = "";

        @Mixin
        private PagesMixin pages;

        @Override
        public Integer call() {
            var request =
                    ListLocksRequest.newBuilder().setTable(settings().table()).setPrefix(Values.utf8(prefix));
            var listing = pages.read(
                    this,
                    (size, cursor) -> locking()
                            .listLocks(request.setLimit(size).setCursor(cursor).build()),
                    ListLocksResponse::getLocksList,
                    ListLocksResponse::getCursor);
            var locks = listing.items().stream()
                    .sorted(Comparator.comparing(LockInfo::getKey, ByteString.unsignedLexicographicalComparator()))
                    .toList();
            long paused = listing.first().getPausedMillis();
            warnOfPause(this, "some locks of this table are", paused);
            return print(
                    () -> new TextTable<LockInfo>()
                            .column("LOCK", lock -> Holders.key(lock.getKey()))
                            .column(
                                    "SINCE",
                                    lock -> Holders.since(lock.getHolder().getSinceMillis()))
                            .column(
                                    "ENDS IN",
                                    lock -> Holders.time(lock.getRemainingMillis())
                                            + (lock.getIsEnding() ? " (ending)" : ""))
                            .column("WAITERS", LockInfo::getWaiters)
                            .column("HOLDER", lock -> who(lock.getHolder()))
                            .of(locks),
                    () -> Json.object()
                            .<ObjectNode>set("locks", Json.array(locks, LocksCommand::json))
                            .put("paused_millis", paused));
        }
    }

    @Command(
            name = "describe",
            description = {
                "Prints the holder of a lock, and its waiters in their order.",
                "If nobody holds the lock, the exit code is 1."
            },
            footerHeading = """
            JSON: {"lock":null or as in 'locks list',"waiters":[{"claim","lease_millis","holder","owner",
                   "since_millis"}],"paused_millis"}
            """,
            footer = "  aitta locks describe nightly")
    static final class DescribeCommand extends CliCommand {
        @Parameters(paramLabel = "NAME", description = "The key that stores the lock.")
        private String name;

        @Mixin
        private PagesMixin pages;

        @Override
        public Integer call() {
            var request = DescribeLockRequest.newBuilder()
                    .setTable(settings().table())
                    .setKey(Values.utf8(name));
            var listing = pages.read(
                    this,
                    (size, cursor) -> locking()
                            .describeLock(
                                    request.setLimit(size).setCursor(cursor).build()),
                    DescribeLockResponse::getWaitersList,
                    DescribeLockResponse::getCursor);
            var found = listing.first();
            warnOfPause(this, "this lock is", found.getPausedMillis());
            int status = print(
                    () -> found.hasLock() ? text(found.getLock(), listing.items()) : "",
                    () -> Json.object()
                            .<ObjectNode>set("lock", found.hasLock() ? json(found.getLock()) : null)
                            .<ObjectNode>set(
                                    "waiters", Json.array(listing.items(), waiter -> put(Json.object(), waiter)))
                            .put("paused_millis", found.getPausedMillis()));
            if (!found.hasLock()) {
                throw CommandException.notFound("nobody holds the lock " + Text.quote(name));
            }
            return status;
        }

        private static String text(LockInfo lock, List<ClaimInfo> waiters) {
            var holder = lock.getHolder();
            String end = lock.getIsEnding()
                    ? "in " + Holders.time(lock.getRemainingMillis()) + "; it can no longer be renewed"
                    : Holders.end(lock.getRemainingMillis());
            String queue = new TextTable<ClaimInfo>()
                    .column("WAITS SINCE", waiter -> Holders.since(waiter.getSinceMillis()))
                    .column("WAITER", LocksCommand::who)
                    .of(waiters);
            return "holder:   " + Text.orDash(who(holder))
                    + "\nclaim:    " + OutsideText.line(holder.getClaim().getId())
                    + "\ntoken:    " + lock.getToken()
                    + "\nsince:    " + Holders.since(holder.getSinceMillis())
                    + "\nends:     " + end
                    + "\nwaiters:  " + lock.getWaiters()
                    + (waiters.isEmpty() ? "\n" : "\n\n" + queue);
        }
    }

    @Command(
            name = "end",
            description = {
                "Takes a lock from its holder.",
                "The holder's next renewal finds the lock lost, and writes on the condition that it is held fail at once. "
                        + "So that there are never two holders, the next waiter gets the lock only when the holder has "
                        + "released it, or its lease has run out. Prints how long that can take.",
                "Needs the role admin for the table. If nobody holds the lock, or another claim does, the exit code is 1."
            },
            footerHeading = "JSON: {\"key\",\"ended\",\"remaining_millis\"}",
            footer = {"  aitta locks end nightly", "  aitta locks end nightly --claim $CLAIM"})
    static final class EndCommand extends CliCommand {
        @Parameters(paramLabel = "NAME", description = "The key that stores the lock.")
        private String name;

        @Option(
                names = "--claim",
                paramLabel = "ID",
                description =
                        "Only if this claim, from 'aitta locks describe', still holds it. A later holder is left alone.")
        private @Nullable String claim;

        @Override
        public Integer call() {
            if (claim != null && claim.isEmpty()) {
                throw CommandException.badInput("--claim cannot be empty; 'aitta locks describe' prints the claim");
            }
            var response = locking()
                    .endLock(EndLockRequest.newBuilder()
                            .setTable(settings().table())
                            .setKey(Values.utf8(name))
                            .setClaimId(claim == null ? "" : claim)
                            .build());
            long remaining = response.getRemainingMillis();
            int status = print(
                    () -> response.getEnded()
                            ? "ended; the lock is free in " + Holders.time(remaining) + " at the latest\n"
                            : "",
                    () -> Json.object()
                            .put("key", name)
                            .put("ended", response.getEnded())
                            .put("remaining_millis", remaining));
            if (!response.getEnded()) {
                throw CommandException.notFound((claim == null ? "nobody holds" : "this claim does not hold")
                        + " the lock " + Text.quote(name));
            }
            return status;
        }
    }
}
