package io.aitta.kv;

import static io.aitta.kv.Commands.command;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.kv.TurnHistory.Command;
import io.aitta.kv.TurnHistory.Verb;
import io.aitta.proto.record.v1.DeleteRangeOperation;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.WatchedKey;
import io.aitta.proto.v1.RedisReply;
import java.util.List;

/** Translates the transactions of a {@link TurnHistory} to operations, and their outcomes back. */
final class TurnCommands {

    /** With this padding, a list of four elements is no longer packed, so its rows have to be fetched. */
    private static final String PADDING = " ".repeat(300);

    /** Runs commands that are given as their length and their arguments. No key is declared. */
    private static final String SCRIPT = """
            local replies, i = {}, 1
            while i <= #ARGV do
              local n = tonumber(ARGV[i])
              if ARGV[i + 1] == 'hop' then
                local key = 'key' .. redis.call('llen', ARGV[i + 2]) %% %d
                replies[#replies + 1] = redis.call('rpush', key, ARGV[i + 3])
              else
                replies[#replies + 1] = redis.call(unpack(ARGV, i + 1, i + n))
              end
              i = i + n + 1
            end
            return replies""".formatted(TurnWorld.KEYS);

    private static final RedisCommand EVAL = Commands.script(SCRIPT);

    private TurnCommands() {}

    static ByteString key(int number) {
        return ByteString.copyFromUtf8("key" + number);
    }

    /** @param watched null unless the transaction depends on a watch */
    static Operation.Builder operationOf(List<Command> commands, boolean isScript, WatchedKey watched) {
        if (commands.get(0).verb() == Verb.FLUSH) {
            return Operation.newBuilder().setDeleteRange(DeleteRangeOperation.getDefaultInstance());
        }
        var redis = commands.stream().map(TurnCommands::redisOf).toList();
        if (isScript) {
            // The first key is declared, as the key whose partition the script is sent to.
            var eval = EVAL.toBuilder()
                    .setArguments(2, ByteString.copyFromUtf8("1"))
                    .addArguments(key(commands.get(0).key()));
            redis.forEach(each -> eval.addArguments(ByteString.copyFromUtf8("" + each.getArgumentsCount()))
                    .addAllArguments(each.getArgumentsList()));
            return Operation.newBuilder().setRedis(Commands.request(eval.build()));
        }
        var request = Commands.multi(redis).toBuilder();
        return Operation.newBuilder().setRedis(watched == null ? request : request.addWatched(watched));
    }

    private static RedisCommand redisOf(Command command) {
        var key = key(command.key());
        return switch (command.verb()) {
            case PUSH -> command("rpush", key, command.element() + PADDING);
            case HOP -> command("hop", key, command.element() + PADDING);
            case READ -> command("lrange", key, 0, -1);
            case EXISTS -> command("exists", key, key(command.otherKey()));
            case MOVE -> command("lmove", key, key(command.otherKey()), "left", "right");
            case DELETE -> command("del", key);
            case EXPIRE -> command("pexpire", key, 1 + command.element() * 37 % 300);
            case PERSIST -> command("persist", key);
            case FLUSH, WATCH -> throw new IllegalArgumentException(command + " is not part of a transaction");
        };
    }

    /** The replies as the model gives them; null if a watch has aborted the transaction. */
    static List<String> repliesOf(Outcome outcome) {
        if (outcome.hasDeleteRange()) {
            return List.of("OK");
        }
        var reply = outcome.getRedis();
        assertThat(reply.getKind()).as("%s", outcome).isIn(RedisReply.Kind.ARRAY, RedisReply.Kind.NIL_ARRAY);
        return reply.getKind() == RedisReply.Kind.NIL_ARRAY
                ? null
                : reply.getElementsList().stream().map(TurnCommands::textOf).toList();
    }

    static String textOf(RedisReply reply) {
        return switch (reply.getKind()) {
            case NIL -> "null";
            case INTEGER -> Long.toString(reply.getInteger());
            case ARRAY ->
                reply.getElementsList().stream()
                        .map(TurnCommands::textOf)
                        .toList()
                        .toString();
            default -> reply.getText().toStringUtf8().strip();
        };
    }
}
