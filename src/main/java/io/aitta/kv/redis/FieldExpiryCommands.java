package io.aitta.kv.redis;

import static io.aitta.kv.redis.DataCommand.Access.GROW;
import static io.aitta.kv.redis.DataCommand.Access.READ;
import static io.aitta.kv.redis.DataCommand.Access.SHRINK;

import com.google.protobuf.ByteString;
import io.aitta.kv.HashValue;
import io.aitta.kv.redis.DataCommand.Action;
import io.aitta.proto.v1.RedisReply;
import java.util.List;
import java.util.Set;
import java.util.function.ToLongFunction;

/** Commands on the expiry times of a hash's fields. Each replies with a number for each field that it names. */
final class FieldExpiryCommands {
    /** The latest time that Redis accepts, in the year 4199. */
    private static final long MAX_MILLIS = (1L << 46) - 1;

    private static final Set<String> CONDITIONS = Set.of("NX", "XX", "GT", "LT");
    private static final String BAD_COUNT = "ERR Number of fields must be a positive integer";

    private static final int MISSING = -2;
    private static final int NEVER_EXPIRES = -1;
    private static final int UNCHANGED = 0;
    private static final int CHANGED = 1;
    private static final int DELETED = 2;

    private FieldExpiryCommands() {}

    static void register(Registry registry) {
        registry.add("hexpire", -6, GROW, Keys.ONE, call -> expire(call, 1000, true));
        registry.add("hexpireat", -6, GROW, Keys.ONE, call -> expire(call, 1000, false));
        registry.add("hexpiretime", -5, READ, Keys.ONE, call -> expiry(call, 1000, false));
        registry.add("hpersist", -5, SHRINK, Keys.ONE, FieldExpiryCommands::persist);
        registry.add("hpexpire", -6, GROW, Keys.ONE, call -> expire(call, 1, true));
        registry.add("hpexpireat", -6, GROW, Keys.ONE, call -> expire(call, 1, false));
        registry.add("hpexpiretime", -5, READ, Keys.ONE, call -> expiry(call, 1, false));
        registry.add("hpttl", -5, READ, Keys.ONE, call -> expiry(call, 1, true));
        registry.add("httl", -5, READ, Keys.ONE, call -> expiry(call, 1000, true));
    }

    /** A time in the past deletes the fields. */
    private static Action expire(Invocation call, long unitMillis, boolean isRelative) {
        long millis = time(call, unitMillis, isRelative);
        var condition = CONDITIONS.contains(call.word(3)) ? Set.of(call.word(3)) : Set.<String>of();
        var names = names(call, 3 + condition.size(), "ERR Parameter `numFields` should be greater than 0");
        names.forEach(call::checkExpiringName);
        return keys -> {
            var hash = HashCommands.openToWrite(call, keys, names);
            boolean deletes = millis <= keys.nowMillis();
            var reply = forEach(call, hash, names, name -> {
                if (!KeyCommands.allows(condition, hash.expiresAt(name), millis)) {
                    return UNCHANGED;
                } else if (deletes) {
                    hash.delete(name);
                    return DELETED;
                }
                hash.expireAt(name, millis);
                return CHANGED;
            });
            hash.save(deletes ? "hdel" : "hexpire");
            return reply;
        };
    }

    private static Action persist(Invocation call) {
        var names = names(call, 2, BAD_COUNT);
        return keys -> {
            var hash = HashCommands.openToWrite(call, keys, names);
            var reply = forEach(call, hash, names, name -> {
                long old = hash.expiresAt(name);
                hash.expireAt(name, 0);
                return old == 0 ? NEVER_EXPIRES : CHANGED;
            });
            hash.save("hpersist");
            return reply;
        };
    }

    /** Unlike TTL, these commands round up. */
    private static Action expiry(Invocation call, long unitMillis, boolean isRelative) {
        var names = names(call, 2, BAD_COUNT);
        return keys -> {
            var hash = HashCommands.open(call, keys);
            long from = isRelative ? keys.nowMillis() : 0;
            return forEach(call, hash, names, name -> {
                long millis = hash.expiresAt(name);
                return millis == 0 ? NEVER_EXPIRES : (millis - from - 1) / unitMillis + 1;
            });
        };
    }

    /** @param action runs for the fields that exist */
    private static RedisReply forEach(
            Invocation call, HashValue hash, List<ByteString> names, ToLongFunction<ByteString> action) {
        var numbers = new Aggregate(call, Replies.array());
        for (var name : names) {
            numbers.add(Replies.integer(hash.get(name).isPresent() ? action.applyAsLong(name) : MISSING));
        }
        return numbers.build();
    }

    private static long time(Invocation call, long unitMillis, boolean isRelative) {
        if (call.integer(2) < 0) {
            throw new RedisException("ERR invalid expire time, must be >= 0");
        }
        long millis = call.expiry(2, unitMillis, isRelative);
        if (millis > MAX_MILLIS) {
            throw call.invalidExpiry();
        }
        return millis;
    }

    /** Reads FIELDS count name ..., which ends the command. */
    private static List<ByteString> names(Invocation call, int position, String badCount) {
        if (!call.word(position).equals("FIELDS")) {
            throw new RedisException("ERR Mandatory argument FIELDS is missing or not at the right position");
        }
        var names = call.from(position + 2);
        if (call.atLeast(position + 1, 1, badCount) != names.size()) {
            throw new RedisException("ERR The `numfields` parameter must match the number of arguments");
        }
        return names;
    }
}
