package io.aitta.redis.commands;

import com.google.protobuf.ByteString;
import io.aitta.common.Feature;
import io.aitta.kv.Blocking;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.redis.commands.DataCommand.Access;
import io.aitta.redis.commands.DataCommand.Definition;
import io.aitta.redis.commands.DataCommand.Split;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** Collects the commands of each data type. {@link DataCommand} explains the parameters. */
public record Registry(Map<ByteString, DataCommand> commands, Feature feature) {
    /**
     * Returns a view of this registry whose commands are rejected until the cluster version enables the feature
     * {@code newer}.
     */
    public Registry since(Feature newer) {
        return new Registry(commands, newer);
    }

    /**
     * Looks up a command by the first argument, which must be in lower case; null if there is no such command. Commands
     * that run other commands, such as scripts, find those here.
     */
    public @Nullable DataCommand find(RedisCommand command) {
        return command.getArgumentsCount() == 0 ? null : commands.get(command.getArguments(0));
    }

    public void add(String name, int arity, Access access, Keys keys, Definition definition) {
        add(name, arity, access, keys, Split.NEVER, definition);
    }

    public void add(String name, int arity, Access access, Keys keys, Split split, Definition definition) {
        add(new DataCommand(name, arity, access, keys, split, definition, null, feature));
    }

    /**
     * Adds a blocking command.
     *
     * @param attempt tries the command once, without blocking
     * @param blocking returns what a call waits for, or empty if the call does not block. It is called only with
     *     arguments that {@code attempt} has accepted
     */
    public void addBlocking(
            String name,
            int arity,
            Access access,
            Keys keys,
            Definition attempt,
            Function<Arguments, Optional<Blocking>> blocking) {
        add(new DataCommand(name, arity, access, keys, Split.NEVER, attempt, blocking, feature));
    }

    private void add(DataCommand command) {
        commands.put(ByteString.copyFromUtf8(command.name()), command);
    }
}
