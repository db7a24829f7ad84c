package io.aitta.redis.port;

import com.google.protobuf.ByteString;
import io.aitta.api.TableRoutes;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.platform.security.Principal;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.RedisRequest;
import io.aitta.proto.record.v1.WatchedKey;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.DataCommands;
import io.aitta.redis.commands.Keys;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.commands.scripts.Scripts;
import io.aitta.redis.port.Client.Watched;
import io.aitta.redis.port.resp.Errors;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * MULTI, EXEC and WATCH. The queued commands run as one operation in their keys' partition, or
 * else at the table's coordinator, so their effects become visible atomically.
 */
public final class TransactionCommands {
    /**
     * The errors that fail only their own queued command, while the rest of the transaction runs, as in Redis. Any
     * other error, such as an exceeded limit or an unavailable script, rejects the whole transaction.
     */
    private static final Set<ErrorReason> PER_COMMAND_ERRORS = Set.of(
            ErrorReason.MALFORMED_REQUEST,
            ErrorReason.PERMISSION_DENIED,
            ErrorReason.NO_TOKEN,
            ErrorReason.UNKNOWN_TOKEN,
            ErrorReason.UNKNOWN_CERTIFICATE,
            ErrorReason.TABLE_NOT_FOUND);

    /** The commands that decide in which table, and with which permissions, the rest of a transaction is planned. */
    private static final Set<String> CHOOSE_TABLE_OR_CALLER = Set.of("select", "auth", "hello");

    private TransactionCommands() {}

    public static Plan begin(Request request) {
        if (request.client.isInTransaction()) {
            throw new RedisException("ERR MULTI calls can not be nested");
        }
        request.client.beginTransaction();
        return Reply.OK;
    }

    public static Plan discard(Request request) {
        if (!request.client.isInTransaction()) {
            throw new RedisException("ERR DISCARD without MULTI");
        }
        request.client.endTransaction();
        return Reply.OK;
    }

    public static Plan unwatch(Request request) {
        request.client.unwatch();
        return Reply.OK;
    }

    /** Remembers the current versions of the keys. Later commands of the client wait until these are known. */
    public static Plan watch(Request request) {
        if (request.client.isInTransaction()) {
            throw new RedisException("ERR WATCH inside MULTI is not allowed");
        }
        List<Fragment> reads;
        try {
            reads = new CommandPlanner(request, DataCommands.named("watch"), request.from(1)).byKey();
        } catch (RuntimeException rejected) {
            watchFailed(request.client, rejected);
            throw rejected;
        }
        return new Plan.Async(() -> request.services
                .fragments()
                .readAll(reads, ReadLevel.STRONG, request.services.deadline())
                .thenApply(done -> {
                    try {
                        reads.forEach(fragment -> remember(request.client, fragment));
                    } catch (RuntimeException failure) {
                        watchFailed(request.client, failure);
                        throw failure;
                    }
                    return Reply.OK;
                }));
    }

    private static void remember(Client client, Fragment read) {
        var key = read.request.getCommands(0).getArguments(1);
        var reply = read.reply();
        var state = WatchedKey.newBuilder()
                .setKey(key)
                .setVersion(reply.getElements(0).getInteger());
        if (reply.getElementsCount() > 1) {
            state.setRevision(reply.getElements(1).getInteger());
        }
        client.watch(new Watched(read.table.id(0), key), state.build());
    }

    /**
     * In Redis, a valid WATCH cannot fail, so clients send the transaction without looking at its reply. If it fails here,
     * for example during an outage, that transaction must not run unprotected.
     */
    static void watchFailed(Client client, RuntimeException failure) {
        var reason = Errors.of(failure).reason();
        if (reason == ErrorReason.TABLE_NOT_FOUND || !PER_COMMAND_ERRORS.contains(reason)) {
            client.failWatch();
        }
    }

    public static Plan execute(Request request) {
        var client = request.client;
        if (!client.isInTransaction()) {
            throw new RedisException("ERR EXEC without MULTI");
        }
        var watched = client.watched();
        boolean hasWatchFailed = client.hasWatchFailed();
        boolean hasFailed = client.hasTransactionFailed() || hasWatchFailed;
        var commands = client.endTransaction();
        if (hasFailed) {
            request.services.monitors().show(request);
            throw new RedisException(
                    hasWatchFailed
                            ? "EXECABORT Transaction discarded because an earlier WATCH on this connection has failed; send WATCH and the transaction again"
                            : "EXECABORT Transaction discarded because of previous errors.");
        }
        if (watched.keySet().stream().anyMatch(key -> wasDropped(key.table(), request))) {
            request.services.monitors().show(request);
            return Reply.NIL_ARRAY;
        }
        if (commands.stream().anyMatch(queued -> queued.command.isSearch())) {
            return SearchTransaction.plan(request, commands, !watched.isEmpty());
        }
        String table = client.table;
        Principal caller = client.caller;
        int protocol = client.protocol;
        String name = client.name;
        try {
            return new Transaction(request, commands, watched).plan();
        } finally {
            // Undo the commands that were tried for the sake of later ones. They run again if the transaction commits.
            client.table = table;
            client.caller = caller;
            client.protocol = protocol;
            client.name = name;
            request.services.monitors().show(request);
        }
    }

    /**
     * Whether the table of a watched key was dropped, which counts as a change of the key. If a table of the same name
     * was created since, its key versions cannot be compared with the watched ones.
     */
    private static boolean wasDropped(PartitionId first, Request request) {
        var routes = request.routes();
        return !routes.hasTable(first.table())
                || !routes.table(first.table()).id(0).equals(first);
    }

    /**
     * Combines the queued commands into one operation, and splits its result into their replies. Commands without keys
     * run after the operation has committed, so that a transaction that is aborted or fails does not run them. Only
     * SCRIPT LOAD stores its script when it is queued.
     */
    private static final class Transaction {
        /** The reply or the fragments of each queued command. */
        private final List<Plan> parts = new ArrayList<>();

        private final RedisRequest.Builder operation = DataCommands.withSeed(
                        RedisRequest.newBuilder(), ThreadLocalRandom.current().nextLong())
                .setTransaction(true);
        private final List<ByteString> keys = new ArrayList<>();
        private final Map<String, List<Request>> commandsByTable = new HashMap<>();
        /**
         * The plan of each PUBLISH as a fragment of the transaction, by its index in {@link #parts}. It replaces the
         * ordinary broadcast if the transaction has keys in the same table.
         */
        private final Map<Integer, Plan.Keyed> messages = new HashMap<>();

        private final Request exec;
        private final List<Request> commands;

        /** The table of all keys; null until the first one is known. */
        private @Nullable TableRoutes table;

        private boolean changesTracking;

        Transaction(Request exec, List<Request> commands, Map<Watched, WatchedKey> watched) {
            this.exec = exec;
            this.commands = commands;

            commands.forEach(command -> parts.add(part(command)));
            commandsByTable.forEach(exec.services.permissions()::takeQuota);
            watched.forEach((key, state) -> {
                useTable(exec.routes().table(key.table().table()));
                keys.add(key.key());
                operation.addWatched(state);
            });
            // Put the messages into the transaction's log entry, where they survive a failover just as its writes do. A
            // transaction without keys has no log entry, and broadcasts them directly.
            messages.forEach((position, message) -> {
                if (table != null
                        && table.id(0).equals(message.fragments().get(0).table.id(0))) {
                    parts.set(position, message);
                }
            });
            readTimeInPartition();
            for (Plan part : parts) {
                for (Fragment fragment : part instanceof Plan.Keyed keyed ? keyed.fragments() : List.<Fragment>of()) {
                    operation.setTable(fragment.request.getTable()).addAllCommands(fragment.request.getCommandsList());
                }
            }
        }

        /** Turns each queued TIME into a fragment, so that it reads the clock of the transaction's partition. */
        private void readTimeInPartition() {
            for (int i = 0; i < commands.size(); i++) {
                var command = commands.get(i);
                if (command.command.name().equals("time")) {
                    table = table != null ? table : TimeCommand.tableOf(exec).orElse(null);
                    if (table != null) {
                        parts.set(i, TimeCommand.in(table, exec));
                    }
                }
            }
        }

        private void useTable(TableRoutes other) {
            if (table != null && !table.id(0).equals(other.id(0))) {
                throw Request.crossSlot();
            }
            table = other;
        }

        private Plan part(Request command) {
            Plan plan;
            try {
                // A queued SELECT or AUTH before this command may have changed the client's table and permissions.
                command.services.permissions().admit(command);
                commandsByTable
                        .computeIfAbsent(command.client.table, name -> new ArrayList<>())
                        .add(command);
                command.services.monitors().show(command);
                plan = runsAfterCommit(command)
                        ? afterCommit(command)
                        : command.command.handler().plan(command);
                if (command.command.publishes()) {
                    messages.put(parts.size(), (Plan.Keyed)
                            CommandPlanner.plan(command, DataCommands.named(command.command.name())));
                }
            } catch (RuntimeException rejected) {
                var error = Errors.of(rejected);
                if (!PER_COMMAND_ERRORS.contains(error.reason())) {
                    throw error;
                }
                return error(error);
            }
            if (plan instanceof Reply || plan instanceof Plan.Async && command.command.keys() == Keys.NONE) {
                return plan;
            }
            if (!(plan instanceof Plan.Keyed keyed)
                    || command.command.keys() == Keys.TABLE && keyed.fragments().size() > 1) {
                throw RedisException.limit("'" + command.command.name() + "' is not possible within a transaction");
            }
            if (changesTracking && command.command.right() == Command.Permission.READ) {
                throw RedisException.limit("'client|tracking' cannot apply to a later read of its own transaction;"
                        + " send it before MULTI");
            }
            command.command.keys().positions(command).forEach(key -> keys.add(command.bytes(key)));
            keyed.fragments().forEach(fragment -> useTable(fragment.table));
            TrackingCommands.beforeRead(command, exec);
            return keyed;
        }

        /**
         * PUBLISH becomes a fragment, SCRIPT has done its work before it was queued, and CLIENT CACHING applies only to the
         * reads of this transaction.
         */
        private static boolean runsAfterCommit(Request command) {
            return command.command.keys() == Keys.NONE
                    && !command.command.publishes()
                    && !command.command.usesScripts()
                    && !command.isClientSubcommand("CACHING");
        }

        private Plan afterCommit(Request command) {
            changesTracking |= command.isClientSubcommand("TRACKING");
            var handler = command.command.handler();
            if (CHOOSE_TABLE_OR_CALLER.contains(command.command.name())) {
                handler.plan(command);
            }
            return new Plan.Async(() -> {
                // A SELECT or AUTH that succeeded when it was tried may have failed this time.
                command.services.permissions().admit(command);
                var plan = handler.plan(command);
                return plan instanceof Plan.Async async
                        ? async.work().get()
                        : CompletableFuture.completedFuture((Reply) plan);
            });
        }

        Plan plan() {
            var request = Scripts.deduplicate(operation).build();
            exec.requireRequestFits(request);
            var fragments = table == null ? List.<Fragment>of() : List.of(fragment(table, request));
            return new Plan.Keyed(fragments, replies -> {
                var all = replies.isEmpty() ? Replies.array().build() : replies.get(0);
                if (all.getKind() == RedisReply.Kind.NIL_ARRAY) {
                    return Reply.NIL_ARRAY;
                }
                return replies(all.getElementsList());
            });
        }

        /** A transaction of one partition is planned as a write. If it only reads, it is first sent as a read attempt. */
        private Fragment fragment(TableRoutes routes, RedisRequest request) {
            var slots = DataCommands.slotsOf(keys, request.getCommandsList());
            boolean isRead = routes.idOf(slots).isCoordinator() && DataCommands.onlyReads(request);
            return new Fragment(
                    routes,
                    slots,
                    request,
                    isRead ? GetOperation.newBuilder().setRedis(request).build() : null);
        }

        /** Builds the reply to EXEC from the replies of the fragments, and runs the commands without keys, in order. */
        private Plan replies(List<RedisReply> ofFragments) {
            var replies = new ArrayList<CompletableFuture<Reply>>();
            int next = 0;
            for (Plan part : parts) {
                if (part instanceof Plan.Keyed keyed) {
                    int count = keyed.fragments().size();
                    replies.add(
                            CompletableFuture.completedFuture(reply(keyed, ofFragments.subList(next, next + count))));
                    next += count;
                } else {
                    replies.add(
                            part instanceof Plan.Async async
                                    ? start(async)
                                    : CompletableFuture.completedFuture((Reply) part));
                }
            }
            for (int i = 0; i < replies.size(); i++) {
                var command = commands.get(i).command;
                // Count each queued command with a duration of 0, because its time is included in that of EXEC.
                replies.get(i).thenAccept(reply -> exec.services.statistics().completed(command, 0, reply));
            }
            return new Plan.Async(() -> Reply.arrayWhenDone(replies));
        }

        private static CompletableFuture<Reply> start(Plan.Async plan) {
            return CompletableFuture.completedFuture(plan.work())
                    .thenCompose(Supplier::get)
                    .exceptionally(Transaction::error);
        }

        private static Reply reply(Plan.Keyed plan, List<RedisReply> ofFragments) {
            try {
                ofFragments.forEach(Fragment::requireNoError);
                return (Reply) plan.then().apply(ofFragments);
            } catch (RuntimeException failure) {
                return error(failure);
            }
        }

        /** Never LOADING, even for one command: clients would take it for the reply to EXEC, and repeat the transaction. */
        private static Reply error(Throwable failure) {
            return Reply.error(Errors.of(failure).getMessage().replaceFirst("^LOADING ", "ERR "));
        }
    }
}
