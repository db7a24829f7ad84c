package io.aitta.kv.redis;

import static io.aitta.kv.redis.DataCommand.Access.GROW;
import static io.aitta.kv.redis.DataCommand.Access.READ;
import static io.aitta.kv.redis.DataCommand.Access.READ_VALUE;
import static io.aitta.kv.redis.DataCommand.Access.SHRINK;

import com.google.protobuf.ByteString;
import io.aitta.common.SizeLimits;
import io.aitta.kv.KeySpace;
import io.aitta.kv.Rejected;
import io.aitta.kv.redis.DataCommand.Access;
import io.aitta.kv.redis.DataCommand.Definition;
import io.aitta.kv.redis.DataCommand.Split;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.RedisReply;
import io.aitta.proto.record.v1.RedisRequest;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.v1.ErrorReason;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;

/** Lists the Redis commands on keys, and runs them. A new command needs its function and one line here. Thread-safe. */
public final class DataCommands {
    private static final Map<ByteString, DataCommand> COMMANDS = new HashMap<>();

    static {
        // Strings.
        add("append", 3, GROW, Keys.ONE, StringCommands::append);
        add("decr", 2, GROW, Keys.ONE, call -> StringCommands.increment(call, -1));
        add("decrby", 3, GROW, Keys.ONE, StringCommands::decrementBy);
        add("delifeq", 3, SHRINK, Keys.ONE, StringCommands::deleteIfEqual);
        add("get", 2, READ_VALUE, Keys.ONE, StringCommands::get);
        add("getdel", 2, SHRINK, Keys.ONE, StringCommands::getAndDelete);
        add("getex", -2, SHRINK, Keys.ONE, StringCommands::getAndExpire);
        add("getrange", 4, READ_VALUE, Keys.ONE, StringCommands::getRange);
        add("getset", 3, GROW, Keys.ONE, StringCommands::getAndSet);
        add("incr", 2, GROW, Keys.ONE, call -> StringCommands.increment(call, 1));
        add("incrby", 3, GROW, Keys.ONE, call -> StringCommands.increment(call, call.integer(2)));
        add("incrbyfloat", 3, GROW, Keys.ONE, StringCommands::incrementByDecimal);
        add("mget", -2, READ_VALUE, Keys.ALL, Split.BY_KEY, StringCommands::getMany);
        add("mset", -3, GROW, Keys.PAIRS, Split.BY_PARTITION, StringCommands::setMany);
        add("msetnx", -3, GROW, Keys.PAIRS, StringCommands::setManyIfMissing);
        add("psetex", 4, GROW, Keys.ONE, call -> StringCommands.setWithTime(call, 1));
        add("set", -3, GROW, Keys.ONE, StringCommands::set);
        add("setex", 4, GROW, Keys.ONE, call -> StringCommands.setWithTime(call, 1000));
        add("setnx", 3, GROW, Keys.ONE, StringCommands::setManyIfMissing);
        add("setrange", 4, GROW, Keys.ONE, StringCommands::setRange);
        add("strlen", 2, READ, Keys.ONE, StringCommands::length);
        add("substr", 4, READ_VALUE, Keys.ONE, StringCommands::getRange);

        // Keys.
        add("copy", -3, GROW, Keys.TWO, KeyCommands::copy);
        add("del", -2, SHRINK, Keys.ALL, Split.BY_KEY, KeyCommands::delete);
        add("exists", -2, READ, Keys.ALL, Split.BY_KEY, KeyCommands::exists);
        add("expire", -3, SHRINK, Keys.ONE, call -> KeyCommands.expire(call, 1000, true));
        add("expireat", -3, SHRINK, Keys.ONE, call -> KeyCommands.expire(call, 1000, false));
        add("expiretime", 2, READ, Keys.ONE, call -> KeyCommands.expiry(call, 1000, false));
        add("flushall", -1, SHRINK, Keys.TABLE, KeyCommands::flush);
        add("flushdb", -1, SHRINK, Keys.TABLE, KeyCommands::flush);
        add("memory", -2, READ, Keys.AFTER_SUBCOMMAND, KeyCommands::memory);
        add("object", -2, READ, Keys.AFTER_SUBCOMMAND, KeyCommands::object);
        add("persist", 2, SHRINK, Keys.ONE, KeyCommands::persist);
        add("pexpire", -3, SHRINK, Keys.ONE, call -> KeyCommands.expire(call, 1, true));
        add("pexpireat", -3, SHRINK, Keys.ONE, call -> KeyCommands.expire(call, 1, false));
        add("pexpiretime", 2, READ, Keys.ONE, call -> KeyCommands.expiry(call, 1, false));
        add("pttl", 2, READ, Keys.ONE, call -> KeyCommands.expiry(call, 1, true));
        add("rename", 3, GROW, Keys.TWO, call -> KeyCommands.rename(call, false));
        add("renamenx", 3, GROW, Keys.TWO, call -> KeyCommands.rename(call, true));
        add("touch", -2, READ, Keys.ALL, Split.BY_KEY, KeyCommands::exists);
        add("ttl", 2, READ, Keys.ONE, call -> KeyCommands.expiry(call, 1000, true));
        add("type", 2, READ, Keys.ONE, KeyCommands::type);
        add("unlink", -2, SHRINK, Keys.ALL, Split.BY_KEY, KeyCommands::delete);
        add("watch", -2, READ, Keys.ALL, Split.BY_KEY, KeyCommands::versions);

        // Hashes.
        add("hdel", -3, SHRINK, Keys.ONE, HashCommands::delete);
        add("hexists", 3, READ, Keys.ONE, HashCommands::exists);
        add("hget", 3, READ, Keys.ONE, HashCommands::get);
        add("hgetall", 2, READ, Keys.ONE, call -> HashCommands.all(call, true, true));
        add("hincrby", 4, GROW, Keys.ONE, HashCommands::increment);
        add("hincrbyfloat", 4, GROW, Keys.ONE, HashCommands::incrementByDecimal);
        add("hkeys", 2, READ, Keys.ONE, call -> HashCommands.all(call, true, false));
        add("hlen", 2, READ, Keys.ONE, HashCommands::length);
        add("hmget", -3, READ, Keys.ONE, HashCommands::getMany);
        add("hmset", -4, GROW, Keys.ONE, call -> HashCommands.set(call, added -> Replies.OK));
        add("hset", -4, GROW, Keys.ONE, call -> HashCommands.set(call, Replies::integer));
        add("hsetnx", 4, GROW, Keys.ONE, HashCommands::setIfMissing);
        add("hstrlen", 3, READ, Keys.ONE, HashCommands::valueLength);
        add("hvals", 2, READ, Keys.ONE, call -> HashCommands.all(call, false, true));
    }

    private DataCommands() {}

    private static void add(String name, int arity, Access access, Keys keys, Definition definition) {
        add(name, arity, access, keys, Split.NEVER, definition);
    }

    private static void add(String name, int arity, Access access, Keys keys, Split split, Definition definition) {
        COMMANDS.put(ByteString.copyFromUtf8(name), new DataCommand(name, arity, access, keys, split, definition));
    }

    public static Collection<DataCommand> all() {
        return Collections.unmodifiableCollection(COMMANDS.values());
    }

    /** @param name of a command that exists, in lower case */
    public static DataCommand named(String name) {
        return Objects.requireNonNull(COMMANDS.get(ByteString.copyFromUtf8(name)), name);
    }

    /** Null if there is no such command. */
    private static DataCommand find(RedisCommand command) {
        return command.getArgumentsCount() == 0 ? null : COMMANDS.get(command.getArguments(0));
    }

    /** Whether all commands of a request exist, and there is exactly one unless it is a transaction. */
    public static boolean isComplete(RedisRequest request) {
        for (var command : request.getCommandsList()) {
            if (find(command) == null) {
                return false;
            }
        }
        return request.getTransaction() || request.getCommandsCount() == 1;
    }

    /** Whether a request can make the data larger. */
    public static boolean adds(RedisRequest request) {
        return isComplete(request)
                && request.getCommandsList().stream()
                        .anyMatch(command -> find(command).access() == GROW);
    }

    /**
     * Runs a {@link #isComplete complete} request. The error of a command is its reply, and does not stop a
     * transaction.
     *
     * @throws Rejected if the reply of a transaction is too large. The caller must undo its writes
     */
    public static RedisReply run(RedisRequest request, KeySpace keys) throws Rejected {
        if (!request.getTransaction()) {
            return run(request.getCommands(0), request.getTable(), keys);
        }
        for (var watched : request.getWatchedList()) {
            if (keys.versionOf(watched.getKey()) != watched.getVersion()) {
                return Replies.NIL_ARRAY;
            }
        }
        var replies = Replies.array();
        long bytes = 0;
        for (var command : request.getCommandsList()) {
            var reply = run(command, request.getTable(), keys);
            if (reply.getSerializedSize() > SizeLimits.OUTCOME && find(command).isRead()) {
                reply = Replies.error(
                        ErrorReason.RESPONSE_TOO_LARGE,
                        "the fields have more than " + SizeLimits.OUTCOME + " bytes; get fewer");
            }
            replies.addElements(reply);
            bytes += reply.getSerializedSize();
            if (bytes > SizeLimits.OUTCOME) {
                throw Rejected.resultsTooLarge();
            }
        }
        return replies.build();
    }

    private static RedisReply run(RedisCommand command, TableSettings table, KeySpace keys) {
        try {
            return find(command).prepare(command, table, keys.nowMillis()).run(keys);
        } catch (RedisException error) {
            return Replies.error(error);
        } catch (Rejected rejected) {
            return Replies.error(rejected.reason(), rejected.getMessage());
        }
    }
}
