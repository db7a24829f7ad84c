package io.aitta.redis.commands.collections;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.kv.Blocking;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.ValueType;
import io.aitta.redis.commands.Arguments;
import io.aitta.redis.commands.Keys;
import io.aitta.redis.commands.Numbers;
import io.aitta.redis.commands.RedisException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;

/**
 * The blocking pops, whose reply is the only copy of the elements that they took, and how to undo such a pop if no
 * client receives the reply.
 *
 * <p>BLMOVE and XREADGROUP are never undone. Their elements remain in the destination list or pending in the group,
 * where a worker that reconnects looks for them. Returning such an element could deliver it twice.
 */
public final class BlockingPops {
    private static final Set<String> NAMES = Set.of("blpop", "brpop", "blmpop", "bzpopmin", "bzpopmax", "bzmpop");

    private BlockingPops() {}

    /** @param name a command's name, in lower case */
    public static boolean includes(String name) {
        return NAMES.contains(name);
    }

    /**
     * The command that returns popped elements to the end of the list that they came from, or to their sorted set. A
     * member that was added again meanwhile keeps its newer score.
     *
     * @param pop a blocking command with valid arguments
     * @return empty if the command is not one of these pops, or its reply shows that it took nothing
     */
    public static Optional<RedisCommand> undo(RedisCommand pop, RedisReply reply) {
        var call = new Arguments(pop.getArguments(0).toStringUtf8(), pop.getArgumentsList());
        String name = call.text(0);
        if (!includes(name) || reply.getElementsCount() == 0) {
            return Optional.empty();
        }
        var key = reply.getElements(0).getText();
        var afterKey = reply.getElementsList().subList(1, reply.getElementsCount());
        return Optional.of(
                switch (name) {
                    case "blpop", "brpop" -> push(key, name.equals("brpop"), afterKey);
                    case "blmpop" ->
                        push(
                                key,
                                MultiPop.at(call, 2, "LEFT", "RIGHT").fromEnd(),
                                afterKey.get(0).getElementsList());
                    case "bzmpop" ->
                        add(key, Lists.transform(afterKey.get(0).getElementsList(), RedisReply::getElementsList));
                    default -> add(key, List.of(afterKey));
                });
    }

    /** @param items in the order in which they were popped */
    private static RedisCommand push(ByteString key, boolean toRight, List<RedisReply> items) {
        var arguments = new ArrayList<>(List.of(key));
        Lists.reverse(items).forEach(item -> arguments.add(item.getText()));
        return command(toRight ? "rpush" : "lpush", arguments);
    }

    /** @param pairs each a member and its score */
    private static RedisCommand add(ByteString key, List<List<RedisReply>> pairs) {
        var arguments = new ArrayList<>(List.of(key, ByteString.copyFromUtf8("NX")));
        for (var pair : pairs) {
            arguments.add(pair.get(1).getText());
            arguments.add(pair.get(0).getText());
        }
        return command("zadd", arguments);
    }

    private static RedisCommand command(String name, List<ByteString> arguments) {
        return RedisCommand.newBuilder()
                .addArguments(ByteString.copyFromUtf8(name))
                .addAllArguments(arguments)
                .build();
    }

    /**
     * Returns a function that reads from a blocking pop's arguments what the pop waits for.
     *
     * @param timeoutPosition the position of the timeout, which is in seconds; -1 for the last argument
     */
    static Function<Arguments, Optional<Blocking>> waitingOn(Keys keys, int timeoutPosition, ValueType type) {
        return call -> {
            var seconds = call.bytes(Math.floorMod(timeoutPosition, call.size()));
            double millis = Math.ceil(1000 * Numbers.score(seconds, "ERR timeout is not a float or out of range"));
            if (millis < 0 || millis > Long.MAX_VALUE / 2.0) {
                throw new RedisException(millis < 0 ? "ERR timeout is negative" : "ERR timeout is out of range");
            }
            return Optional.of(new Blocking(
                    (long) millis,
                    keys.positions(call).stream().map(call::bytes).toList(),
                    type,
                    Optional.of(ByteString.EMPTY)));
        };
    }

    /** The pop that waits for ever for one key, which holds a list or a sorted set. */
    public static RedisCommand ofKey(ValueType type, ByteString key) {
        return RedisCommand.newBuilder()
                .addArguments(ByteString.copyFromUtf8(type == ValueType.VALUE_TYPE_LIST ? "blpop" : "bzpopmin"))
                .addArguments(key)
                .addArguments(ByteString.copyFromUtf8("0"))
                .build();
    }
}
