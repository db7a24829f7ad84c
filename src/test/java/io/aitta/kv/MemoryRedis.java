package io.aitta.kv;

import com.google.common.collect.Lists;
import io.aitta.kv.redis.DataCommands;
import io.aitta.kv.redis.Replies;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.v1.RedisReply;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;

/** Runs Redis commands on a partition in memory, and returns replies in the form of {@code RespClient}. */
final class MemoryRedis {
    final MemoryState state = new MemoryState();

    /** The number of parts of the last reply to a read. */
    int parts;

    private int seed;

    /** @param line words that are separated by single spaces */
    Object call(String line) {
        var command = Commands.command((Object[]) line.split(" "));
        if (DataCommands.find(command).isRead()) {
            return plain(read(command));
        }
        var outcome = state.apply(1, Commands.write(Commands.request(command))).get(0);
        return outcome.hasRejected() ? "-ERR " + outcome.getRejected().getMessage() : plain(outcome.getRedis());
    }

    List<Object> list(String line) {
        return new ArrayList<>((List<?>) call(line));
    }

    private RedisReply read(RedisCommand command) {
        var replies = new ArrayList<RedisReply>();
        var get = Commands.read(command).toBuilder();
        while (true) {
            get.getRedisBuilder().setSeed(++seed);
            var part = state.get(get.build(), 1).getRedis();
            replies.add(part);
            if (!part.hasNext()) {
                parts = replies.size();
                return Replies.merge(replies);
            }
            get.getRedisBuilder().getCommandsBuilder(0).setCursor(part.getNext());
        }
    }

    private static Object plain(RedisReply reply) {
        return switch (reply.getKind()) {
            case NIL, NIL_ARRAY -> null;
            case INTEGER -> reply.getInteger();
            case ERROR -> "-" + reply.getText().toStringUtf8();
            case STATUS, BULK, DOUBLE -> reply.getText().toString(StandardCharsets.ISO_8859_1);
            case NESTED_MAP -> Lists.partition(Lists.transform(reply.getElementsList(), MemoryRedis::plain), 2);
            default -> reply.getElementsList().stream().map(MemoryRedis::plain).toList();
        };
    }
}
