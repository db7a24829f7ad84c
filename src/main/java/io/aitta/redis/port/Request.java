package io.aitta.redis.port;

import com.google.common.collect.Lists;
import com.google.protobuf.MessageLite;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.api.ApiException;
import io.aitta.api.RequestContext;
import io.aitta.api.RoutingTable;
import io.aitta.api.TableRoutes;
import io.aitta.common.NumberedDatabases;
import io.aitta.common.keys.KeyPrefixes;
import io.aitta.platform.security.AccessDenied;
import io.aitta.platform.security.Grant;
import io.aitta.platform.security.Role;
import io.aitta.proto.record.v1.Script;
import io.aitta.proto.record.v1.Subscriber;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.redis.commands.Arguments;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.port.cluster.ReplicationView;
import io.aitta.redis.port.resp.Errors;
import io.aitta.redis.port.resp.RequestReader;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/** A command as received from a client. Methods throw {@link RedisException}. */
public final class Request extends Arguments {

    public final Command command;
    public final Client client;
    public final Services services;
    /** The approximate size of the request in memory. */
    public final int byteCount;

    /**
     * For a script command, the lookup or storing of its script, which must complete before the command starts and
     * yields its handler. Null for other commands. See {@link ScriptCommands#prepare}.
     */
    @Nullable
    CompletableFuture<Command.Handler> prepared;

    /** The script of a prepared EVAL or EVALSHA, whose size is charged with the request; otherwise an empty script. */
    Script script = Script.getDefaultInstance();

    /** The permission or quota error that kept a script command from being prepared; otherwise null. */
    @Nullable
    RedisException rejection;

    /** The table to whose quota this request was charged; null if it has not been charged. */
    @Nullable
    String countedFor;

    /** Whether the request was queued in a transaction. */
    boolean isQueued;

    /** Whether the request has passed the checks of {@link CommandDispatcher#plan}, and was not queued by MULTI. */
    boolean isAdmitted;

    /** The callbacks to run when the request's reply is written. */
    List<Runnable> afterReply = List.of();

    /** Null until the command begins, and in a copy. */
    @Nullable
    RequestContext context;

    private final List<byte[]> arguments;
    /** The routes of the request's table; null until {@link #table()} is first called. */
    private @Nullable TableRoutes table;

    public Request(Command command, Client client, Services services, List<byte[]> arguments) {
        super(command.name(), Lists.transform(arguments, UnsafeByteOperations::unsafeWrap));
        this.command = command;
        this.client = client;
        this.services = services;
        this.arguments = arguments;
        int count = 0;
        for (byte[] argument : arguments) {
            count += argument.length + RequestReader.ARGUMENT_OVERHEAD;
        }
        this.byteCount = count;
    }

    /** Whether this is the command CLIENT with the given subcommand, which must be in upper case. */
    boolean isClientSubcommand(String subcommand) {
        return command.name().equals("client") && size() > 1 && word(1).equals(subcommand);
    }

    public boolean isQueued() {
        return isQueued;
    }

    /** Adds to the bytes and the execution time of a command that scans, and so has no fragments. Thread-safe. */
    public synchronized void countScan(long replyBytes, long executionNanos) {
        if (context != null) {
            context.addBytes(replyBytes);
            context.addReadExecution(executionNanos);
        }
    }

    /** The same request for another table, or with newer routes. */
    public Request in(TableRoutes other) {
        var copy = with(arguments);
        copy.table = other;
        return copy;
    }

    public Request with(List<byte[]> otherArguments) {
        var copy = new Request(command, client, services, otherArguments);
        copy.table = table;
        return copy;
    }

    boolean isPreparing() {
        return prepared != null && !prepared.isDone();
    }

    public byte[] raw(int position) {
        return arguments.get(position);
    }

    /**
     * The table that was selected when the command was planned. Later fragments of the command use the same table: the
     * client may have selected another since then, but the permission was checked only for this one.
     */
    public TableRoutes table() {
        if (table == null) {
            var selected = routes().table(client.table);
            selected.requireInService();
            table = selected;
        }
        return table;
    }

    public RoutingTable routes() {
        return client.routes == null ? services.routing().now() : client.routes;
    }

    /** How the selected table appears to the client: see {@link #replication(RoutingTable, String)}. */
    public ReplicationView replication() {
        return replication(services.routing().now(), client.table);
    }

    /**
     * How a table appears to the client, which is assumed to be near this node. The view leaves out replicas in other
     * regions, because clients read from any listed replica, and some clients WAIT for all of them.
     */
    public ReplicationView replication(RoutingTable routing, String name) {
        String server = NumberedDatabases.settingsTableOf(routing::hasTable, name);
        return ReplicationView.of(routing, name, client.isExternal)
                .nearTo(services.node().self().value(), routing, server);
    }

    /** Describes which channels the client may read now, including numbered databases that do not exist yet. */
    public Subscriber reader() {
        var reader = Subscriber.newBuilder();
        if (client.may(Role.READ_ONLY, Grant.ALL)) {
            return reader.setReadsAllTables(true).build();
        }
        var tables = new LinkedHashSet<>(NumberedDatabases.TABLES);
        routes().tables().forEach(routes -> tables.add(routes.name()));
        for (String name : tables) {
            for (var prefix : client.keys(Role.READ_ONLY, name).list()) {
                if (prefix.isEmpty()) {
                    reader.addTables(name);
                } else {
                    reader.addPrefixesBuilder().setTable(name).setPrefix(prefix);
                }
            }
        }
        return reader.build();
    }

    /**
     * The keys of this request's table that the client may read, for a request that has been admitted. Never empty, because a
     * replica would take no prefixes for no limit.
     */
    public KeyPrefixes readableKeys() {
        try {
            return client.authenticatedCaller().requireKeys(Role.READ_ONLY, table().name());
        } catch (AccessDenied revoked) {
            throw Errors.of(ApiException.of(revoked));
        }
    }

    public TableSettings tableSettings() {
        return table().redisSettings(services.limits());
    }

    static RedisException crossSlot() {
        return new RedisException(ErrorReason.CROSS_SLOT, "CROSSSLOT Keys in request don't hash to the same slot");
    }

    /** Checks the number of arguments of a subcommand, including the names of the command and the subcommand. */
    public void requireSize(int size) {
        if (size() != size) {
            throw wrongSubcommandArity();
        }
    }

    /** Checks the size of a reply that is collected from several partitions. */
    public void requireReplyFits(long bytes) {
        int limit = services.limits().requestBytes();
        if (bytes > limit) {
            throw RedisException.replyTooLarge(limit);
        }
    }

    /** Checks the size of an atomic operation. */
    void requireRequestFits(MessageLite operation) {
        if (operation.getSerializedSize() > services.limits().requestBytes()) {
            throw RedisException.tooLarge(
                    "atomic request", services.limits().requestBytes(), "aitta.limits.request-bytes");
        }
    }
}
