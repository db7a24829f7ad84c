package io.aitta.redis.commands;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.common.Feature;
import io.aitta.kv.Blocking;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.Rejected;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RedisReply;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * A Redis data command: its implementation, and the metadata needed to route it. {@code DataCommands} lists them all.
 */
public final class DataCommand {
    /** What a command does to its keys. */
    public enum Access {
        READ,
        /** Reads nothing but the string values of its keys, as GET does. The store batches such reads. */
        READ_VALUE,
        /** Writes, but cannot make the data larger, so it is allowed when a disk is nearly full. */
        SHRINK,
        GROW,
        /**
         * Changes the state of the table instead of keys, so the caller needs the role admin. The command itself must
         * reject a call from a transaction or script.
         */
        ADMIN
    }

    /**
     * How a read from replicas (READONLY) is divided: {@code MGET a b} becomes {@code MGET a} and {@code MGET b}.
     * {@link Replies#merge} combines the replies.
     */
    public enum Split {
        /** The command is never divided. */
        NEVER,
        /** One command for each key, in order. */
        BY_KEY
    }

    /**
     * Validates a command's arguments and returns the action to run. The node that receives the command also calls this
     * and discards the action, so that invalid arguments are rejected before they cost a message or a log entry.
     */
    @FunctionalInterface
    public interface Definition {
        Action prepare(Invocation call);
    }

    /**
     * Runs a command on the keys. An action may throw {@link Rejected} or {@link RedisException} only before its first
     * write, because MULTI does not roll back a failed command. Only a {@linkplain RedisException#limit limit} may be
     * thrown later, because it undoes the whole operation.
     */
    @FunctionalInterface
    public interface Action {
        RedisReply run(KeySpace keys) throws Rejected;
    }

    private final String name;
    private final ByteString nameBytes;
    private final int arity;
    private final Access access;
    private final Keys keys;
    private final Split split;
    private final Definition definition;
    private final Feature feature;

    /** Reads from a call's arguments what the call waits for; null if the command never blocks. */
    private final @Nullable Function<Arguments, Optional<Blocking>> blocking;

    DataCommand(
            String name,
            int arity,
            Access access,
            Keys keys,
            Split split,
            Definition definition,
            @Nullable Function<Arguments, Optional<Blocking>> blocking,
            Feature feature) {
        this.name = name;
        this.nameBytes = ByteString.copyFromUtf8(name);
        this.arity = arity;
        this.access = access;
        this.keys = keys;
        this.split = split;
        this.definition = definition;
        this.blocking = blocking;
        this.feature = feature;
    }

    /** The command's name, in lower case. */
    public String name() {
        return name;
    }

    /** The number of arguments, including the command's name. -N means at least N. */
    public int arity() {
        return arity;
    }

    public Access access() {
        return access;
    }

    public boolean isRead() {
        return access == Access.READ || access == Access.READ_VALUE;
    }

    public Keys keys() {
        return keys;
    }

    public Split split() {
        return split;
    }

    public boolean mayBlock() {
        return blocking != null;
    }

    /**
     * What a call waits for if it finds nothing; empty if the call does not block. The arguments must have passed
     * {@link #check}.
     */
    public Optional<Blocking> blocking(Arguments call) {
        return blocking != null ? blocking.apply(call) : Optional.empty();
    }

    /** The positions of the keys among the arguments of a call. */
    public List<Integer> keyPositions(RedisCommand command) {
        return keys.positions(new Arguments(name, command.getArgumentsList()));
    }

    /** The keys among the arguments of a call. */
    public List<ByteString> keysOf(RedisCommand command) {
        return Lists.transform(keyPositions(command), command::getArguments);
    }

    /** Builds an invocation of this command. The arguments exclude the command name. */
    public RedisCommand with(List<ByteString> arguments) {
        return RedisCommand.newBuilder()
                .addArguments(nameBytes)
                .addAllArguments(arguments)
                .build();
    }

    /**
     * Adds the caller's protocol to a call, if the reply may depend on it. The replies of most commands differ only in
     * their encoding, but those of JSON commands differ in content.
     */
    public RedisCommand inProtocol(RedisCommand command, boolean isResp3) {
        return isResp3 && name.startsWith("json.")
                ? command.toBuilder().setResp3(true).build()
                : command;
    }

    /** @throws RedisException if the command needs a higher cluster version */
    public void requireEnabledAt(int clusterVersion) {
        RedisException.requireEnabled(feature, clusterVersion, name);
    }

    /**
     * Validates a call without running it.
     *
     * @throws RedisException if the arguments are invalid regardless of what the keys hold
     */
    public void check(RedisCommand command, TableSettings table, long nowMillis) {
        prepare(command, table, nowMillis, false, null, bytes -> {});
    }

    /**
     * Runs a call that is a request of its own. The reply may be an error.
     *
     * @param packer receives the first elements of a large reply; null to keep all elements in the reply
     * @throws RedisException only for a {@linkplain RedisException#limit limit}, which must abort the whole operation
     */
    public RedisReply run(RedisCommand command, TableSettings table, KeySpace keys, @Nullable ReplyPacker packer) {
        return run(command, table, keys, false, packer);
    }

    /** Like {@link #run}, for a call that is part of a larger operation, such as a transaction or script. */
    public RedisReply runNested(RedisCommand command, TableSettings table, KeySpace keys) {
        keys.checkTime();
        return run(command, table, keys, true, null);
    }

    private RedisReply run(
            RedisCommand command, TableSettings table, KeySpace keys, boolean isNested, @Nullable ReplyPacker packer) {
        keys.lookups().setCounting(isRead());
        try {
            return prepare(command, table, keys.latestMillis(), isNested, packer, keys::hold)
                    .run(keys);
        } catch (RedisException error) {
            return Replies.errorUnlessLimit(error);
        } catch (Rejected rejected) {
            if (rejected.reason() == ErrorReason.VALUE_TOO_LARGE) {
                throw RedisException.limit("string exceeds maximum allowed size (" + rejected.getMessage() + ")");
            }
            return Replies.error(rejected.reason(), rejected.getMessage());
        } finally {
            keys.lookups().setCounting(false);
        }
    }

    private Action prepare(
            RedisCommand command,
            TableSettings table,
            long nowMillis,
            boolean isNested,
            @Nullable ReplyPacker packer,
            LongConsumer memory) {
        requireEnabledAt(table.getClusterVersion());
        var call = new Invocation(name, command, table, nowMillis, isNested, packer, memory);
        if (!call.hasArity(arity)) {
            throw call.wrongArity();
        }
        var action = definition.prepare(call);
        blocking(call);
        var positions = keys.positions(call);
        for (int i = 0; i < positions.size(); i++) {
            call.checkKey(positions.get(i));
        }
        return action;
    }
}
