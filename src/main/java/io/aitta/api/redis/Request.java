package io.aitta.api.redis;

import com.google.common.collect.Lists;
import com.google.protobuf.MessageLite;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.api.RoutingTable;
import io.aitta.api.RoutingTable.TableRoutes;
import io.aitta.kv.redis.Arguments;
import io.aitta.kv.redis.RedisException;
import io.aitta.proto.record.v1.Script;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.v1.ErrorReason;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/** A command as received from a client. Methods throw {@link RedisException}. */
final class Request extends Arguments {

    final Command command;
    final Client client;
    final Services services;
    /** The approximate size of the request in memory. */
    final int byteCount;

    /** What must complete before the command starts; null for most. See {@link ScriptCommands}. */
    CompletableFuture<Command.Handler> prepared;

    /** The script of a prepared EVAL or EVALSHA, which also takes memory; otherwise empty. */
    Script script = Script.getDefaultInstance();

    /** Why the command was rejected instead of being prepared; otherwise null. */
    RedisException rejection;

    /** The table whose quota has counted this request; null if none has. */
    String countedFor;

    /** Whether it is part of a transaction. */
    boolean isQueued;

    /** Whether it has passed the checks of {@link CommandDispatcher#plan}, and was not queued. */
    boolean isAdmitted;

    /** What to do when its reply is written. */
    List<Runnable> afterReply = List.of();

    private final List<byte[]> arguments;
    /** Looked up lazily. */
    private TableRoutes table;

    Request(Command command, Client client, Services services, List<byte[]> arguments) {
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

    /** The same request for another table, or with newer routes. */
    Request in(TableRoutes other) {
        var copy = with(arguments);
        copy.table = other;
        return copy;
    }

    Request with(List<byte[]> otherArguments) {
        var copy = new Request(command, client, services, otherArguments);
        copy.table = table;
        return copy;
    }

    boolean isPreparing() {
        return prepared != null && !prepared.isDone();
    }

    byte[] raw(int position) {
        return arguments.get(position);
    }

    /**
     * The table that was selected when the command was planned. Later steps of the command use the same one: the client
     * may have selected another table since then, and only the first one was checked for permission.
     */
    TableRoutes table() {
        if (table == null) {
            table = routes().table(client.table);
        }
        return table;
    }

    RoutingTable routes() {
        return client.routes == null ? services.routing().now() : client.routes;
    }

    TableSettings tableSettings() {
        return table().redisSettings(services.limits());
    }

    static RedisException crossSlot() {
        return new RedisException(ErrorReason.CROSS_SLOT, "CROSSSLOT Keys in request don't hash to the same slot");
    }

    /** Checks the size of a reply that is collected from several partitions. */
    void requireReplyFits(long bytes) {
        int limit = services.limits().requestBytes();
        if (bytes > limit) {
            throw RedisException.replyTooLarge(limit);
        }
    }

    /** Checks the size of an atomic operation. */
    void requireFitting(MessageLite operation) {
        if (operation.getSerializedSize() > services.limits().requestBytes()) {
            throw RedisException.tooLarge("atomic request", services.limits().requestBytes());
        }
    }
}
