package io.aitta.redis.commands.collections;

import static io.aitta.redis.commands.DataCommand.Access.GROW;
import static io.aitta.redis.commands.DataCommand.Access.READ;
import static io.aitta.redis.commands.DataCommand.Access.SHRINK;

import com.google.protobuf.ByteString;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.types.HashValue;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.Aggregate;
import io.aitta.redis.commands.DataCommand.Action;
import io.aitta.redis.commands.Invocation;
import io.aitta.redis.commands.KeyCommands;
import io.aitta.redis.commands.Keys;
import io.aitta.redis.commands.Numbers;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Registry;
import io.aitta.redis.commands.Replies;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.ToLongFunction;

/** Commands on the expiry times of a hash's fields. Each replies with a number for each field that it names. */
public final class FieldExpiryCommands {
    /** The latest time that Redis accepts, in the year 4199. */
    private static final long MAX_MILLIS = (1L << 46) - 1;

    private static final Set<String> CONDITIONS = Set.of("NX", "XX", "GT", "LT");
    static final String BAD_COUNT = "ERR Number of fields must be a positive integer";

    private static final int MISSING = -2;
    private static final int NEVER_EXPIRES = -1;
    private static final int UNCHANGED = 0;
    private static final int CHANGED = 1;
    private static final int DELETED = 2;

    private FieldExpiryCommands() {}

    public static void register(Registry registry) {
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

    /** HEXPIRE and its variants. A time in the past deletes the fields. */
    private static Action expire(Invocation call, long unitMillis, boolean isRelative) {
        long millis = time(call, 2, unitMillis, isRelative);
        // Valkey accepts several conditions, and Redis 8 accepts a condition after the fields. Both servers replicate
        // the command as it was given, so an import must accept these forms too.
        int first = 3;
        while (call.hasAfter(first + 1) && CONDITIONS.contains(call.word(first))) {
            first++;
        }
        long count = call.hasAfter(first) ? Numbers.read(call.bytes(first + 1)).orElse(0) : 0;
        boolean endsWithCondition = first == 3
                && count > 0
                && count == call.size() - first - 3
                && CONDITIONS.contains(call.word(call.size() - 1));
        var condition = new HashSet<String>();
        for (int i = 3; i < first; i++) {
            condition.add(call.word(i));
        }
        if (endsWithCondition) {
            condition.add(call.word(call.size() - 1));
        }
        if (condition.size() > 1 && (condition.contains("NX") || condition.containsAll(Set.of("GT", "LT")))) {
            throw new RedisException("ERR Multiple condition flags specified");
        }
        var names = endsWithCondition && call.word(first).equals("FIELDS")
                ? call.from(first + 2).subList(0, (int) count)
                : names(call, first, "ERR Parameter `numFields` should be greater than 0");
        names.forEach(call::checkExpiringName);
        return expire(call, names, condition, millis);
    }

    private static Action expire(Invocation call, List<ByteString> names, Set<String> condition, long millis) {
        return keys -> {
            checkTime(call, keys, millis);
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
            hash.save(deletes ? KeyspaceEvent.HDEL : KeyspaceEvent.HEXPIRE);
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
            hash.save(KeyspaceEvent.HPERSIST);
            return reply;
        };
    }

    /**
     * HTTL, HEXPIRETIME and their variants. They round up to whole seconds, whereas TTL rounds to the nearest second.
     */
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

    /**
     * Builds a reply with one number for each name.
     *
     * @param action returns the number for a field that exists. A missing field gets {@link #MISSING}
     */
    private static RedisReply forEach(
            Invocation call, HashValue hash, List<ByteString> names, ToLongFunction<ByteString> action) {
        var numbers = new Aggregate(call, Replies.array());
        for (var name : names) {
            numbers.add(Replies.integer(hash.get(name).isPresent() ? action.applyAsLong(name) : MISSING));
        }
        return numbers.build();
    }

    /** Reads a time, in Unix milliseconds. The command must also call {@link #checkTime}. */
    static long time(Invocation call, int position, long unitMillis, boolean isRelative) {
        if (call.integer(position) < 0) {
            throw new RedisException("ERR invalid expire time, must be >= 0");
        }
        return call.expiry(position, unitMillis, isRelative);
    }

    /** Rejects a time after {@link #MAX_MILLIS}. Replayed commands are exempt, because Valkey has no such limit. */
    static void checkTime(Invocation call, KeySpace keys, long millis) {
        if (millis > MAX_MILLIS && !keys.isReplaying()) {
            throw call.invalidExpiry();
        }
    }

    /** Reads {@code FIELDS count name ...}, which must be the last arguments of the command. */
    static List<ByteString> names(Invocation call, int position, String badCount) {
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
