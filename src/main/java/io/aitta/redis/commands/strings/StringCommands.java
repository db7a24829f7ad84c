package io.aitta.redis.commands.strings;

import static io.aitta.redis.commands.DataCommand.Access.GROW;
import static io.aitta.redis.commands.DataCommand.Access.READ;
import static io.aitta.redis.commands.DataCommand.Access.READ_VALUE;
import static io.aitta.redis.commands.DataCommand.Access.SHRINK;

import com.dynatrace.hash4j.hashing.Hashing;
import com.google.common.math.LongMath;
import com.google.protobuf.ByteString;
import io.aitta.kv.rows.ValueTypes;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.Rejected;
import io.aitta.kv.types.StringValue;
import io.aitta.kv.types.Strings;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.ValueType;
import io.aitta.redis.commands.Aggregate;
import io.aitta.redis.commands.Arguments;
import io.aitta.redis.commands.Bitmaps;
import io.aitta.redis.commands.DataCommand.Action;
import io.aitta.redis.commands.DataCommand.Split;
import io.aitta.redis.commands.Invocation;
import io.aitta.redis.commands.KeyCommands;
import io.aitta.redis.commands.Keys;
import io.aitta.redis.commands.Numbers;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Registry;
import io.aitta.redis.commands.Replies;
import java.util.HexFormat;
import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/** Commands on string values. */
public final class StringCommands {
    /**
     * The options of SET and DELEX that compare an operand with the key's value (IFEQ, IFNE) or with its digest (IFDEQ,
     * IFDNE).
     */
    private static final Set<String> COMPARISONS = Set.of("IFEQ", "IFNE", "IFDEQ", "IFDNE");

    private static final int DIGEST_CHARACTERS = 16;

    private StringCommands() {}

    public static void register(Registry registry) {
        registry.add("append", 3, GROW, Keys.ONE, StringCommands::append);
        registry.add("decr", 2, GROW, Keys.ONE, call -> increment(call, -1));
        registry.add("decrby", 3, GROW, Keys.ONE, StringCommands::decrementBy);
        registry.add("delifeq", 3, SHRINK, Keys.ONE, StringCommands::deleteIfEqual);
        registry.add("get", 2, READ_VALUE, Keys.ONE, StringCommands::get);
        registry.add("getdel", 2, SHRINK, Keys.ONE, StringCommands::getAndDelete);
        registry.add("getex", -2, SHRINK, Keys.ONE, StringCommands::getAndExpire);
        registry.add("getrange", 4, READ_VALUE, Keys.ONE, StringCommands::getRange);
        registry.add("getset", 3, GROW, Keys.ONE, StringCommands::getAndSet);
        registry.add("incr", 2, GROW, Keys.ONE, call -> increment(call, 1));
        registry.add("incrby", 3, GROW, Keys.ONE, call -> increment(call, call.integer(2)));
        registry.add("incrbyfloat", 3, GROW, Keys.ONE, StringCommands::incrementByDecimal);
        registry.add("mget", -2, READ_VALUE, Keys.ALL, Split.BY_KEY, StringCommands::getMany);
        registry.add("mset", -3, GROW, Keys.PAIRS, StringCommands::setMany);
        registry.add("msetnx", -3, GROW, Keys.PAIRS, StringCommands::setManyIfMissing);
        registry.add("lcs", -3, READ, Keys.TWO, LcsCommand::new);
        registry.add("psetex", 4, GROW, Keys.ONE, call -> setWithTime(call, 1));
        registry.add("set", -3, GROW, Keys.ONE, StringCommands::set);
        registry.add("setex", 4, GROW, Keys.ONE, call -> setWithTime(call, 1000));
        registry.add("setnx", 3, GROW, Keys.ONE, StringCommands::setManyIfMissing);
        registry.add("setrange", 4, GROW, Keys.ONE, StringCommands::setRange);
        registry.add("strlen", 2, READ, Keys.ONE, StringCommands::length);
        registry.add("substr", 4, READ_VALUE, Keys.ONE, StringCommands::getRange);
        registry.add("delex", -2, SHRINK, Keys.ONE, StringCommands::deleteIf);
        registry.add("digest", 2, READ_VALUE, Keys.ONE, StringCommands::digest);
        registry.add("increx", -2, GROW, Keys.ONE, BoundedIncrement::new);
        registry.add("msetex", -4, GROW, Keys.found(StringCommands::countedPairs), StringCommands::setManyWithOptions);
    }

    // ---- reading ------------------------------------------------------------------------------------------------

    static Action get(Invocation call) {
        return keys -> Replies.bulkOrNil(Strings.get(keys, call.bytes(1)));
    }

    static Action getMany(Invocation call) {
        return keys -> {
            var values = new Aggregate(call, Replies.array());
            for (var key : call.from(1)) {
                values.add(Replies.bulkOrNil(Strings.getIfString(keys, key)));
            }
            return values.build();
        };
    }

    static Action length(Invocation call) {
        return keys -> Replies.integer(StringValue.open(keys, call.bytes(1), 0).length());
    }

    static Action digest(Invocation call) {
        return keys -> Strings.get(keys, call.bytes(1))
                .map(value -> Replies.bulk(digestOf(value)))
                .orElse(Replies.NIL);
    }

    private static String digestOf(ByteString value) {
        return HexFormat.of().toHexDigits(Hashing.xxh3_64().hashBytesToLong(value.toByteArray()));
    }

    /**
     * Returns whether a comparison holds for a key. A missing key is unequal to every operand.
     *
     * @param comparison one of {@link #COMPARISONS}
     */
    private static boolean compare(KeySpace keys, ByteString key, String comparison, ByteString operand)
            throws Rejected {
        boolean wantsEqual = comparison.endsWith("EQ");
        if (!comparison.startsWith("IFD")) {
            return Strings.isEqual(keys, key, operand) == wantsEqual;
        }
        var value = Strings.get(keys, key);
        if (value.isPresent() && operand.size() != DIGEST_CHARACTERS) {
            throw new RedisException("ERR must be exactly " + DIGEST_CHARACTERS + " hexadecimal characters");
        }
        return value.filter(bytes -> digestOf(bytes).equalsIgnoreCase(operand.toStringUtf8()))
                        .isPresent()
                == wantsEqual;
    }

    static Action getRange(Invocation call) {
        long from = call.integer(2);
        long to = call.integer(3);
        return keys -> Replies.bulk(range(StringValue.open(keys, call.bytes(1), 0), from, to));
    }

    /** Returns a part of a value, both ends included. Positions below 0 are counted from the end. */
    private static ByteString range(StringValue value, long from, long to) {
        if (from < 0 && to < 0 && from > to) {
            return ByteString.EMPTY;
        }
        long first = Math.max(0, from < 0 ? value.length() + from : from);
        long last = Math.min(value.length() - 1L, Math.max(0, to < 0 ? value.length() + to : to));
        return first > last ? ByteString.EMPTY : value.read((int) first, (int) last + 1);
    }

    // ---- setting ------------------------------------------------------------------------------------------------

    static Action set(Invocation call) {
        return new SetCommand(call);
    }

    /** SET with its options. */
    private static final class SetCommand implements Action {
        private final Invocation call;
        private final ByteString key;
        private final ByteString value;

        /** NX, XX or one of {@link #COMPARISONS}; null if the command has no condition. */
        private @Nullable String condition;

        private @Nullable ByteString expected;
        private boolean returnsPrevious;
        private boolean keepsExpiry;
        /** The expiry time in Unix milliseconds; 0 if the command specifies none. */
        private long expiresAtMillis;

        SetCommand(Invocation call) {
            this.call = call;
            key = call.bytes(1);
            value = call.newValue(2);
            for (int i = 3; i < call.size(); i++) {
                String option = call.word(i);
                switch (option) {
                    case "NX", "XX" -> {
                        requireNone(condition != null);
                        condition = option;
                    }
                    case "IFEQ", "IFNE", "IFDEQ", "IFDNE" -> {
                        requireNone(condition != null || !call.hasAfter(i));
                        condition = option;
                        expected = call.bytes(++i);
                    }
                    case "GET" -> returnsPrevious = true;
                    default -> {
                        requireNone(keepsExpiry || expiresAtMillis != 0);
                        keepsExpiry = option.equals("KEEPTTL");
                        expiresAtMillis = keepsExpiry ? 0 : call.expiryOption(i++);
                    }
                }
            }
        }

        @Override
        public RedisReply run(KeySpace keys) throws Rejected {
            var previous = returnsPrevious ? Replies.bulkOrNil(Strings.get(keys, key)) : Replies.NIL;
            if (condition != null && !holds(condition, keys)) {
                return previous;
            }
            if (keepsExpiry) {
                // Name the keyspace event explicitly. Otherwise the kept expiry time would also cause the event
                // "expire".
                keys.putKeepingLease(key, value, keys.keptExpiry(key, 0), KeyspaceEvent.SET);
            } else {
                keys.put(key, value, expiresAtMillis != 0 ? expiresAtMillis : defaultExpiry(call, keys));
            }
            return returnsPrevious ? previous : Replies.OK;
        }

        private boolean holds(String condition, KeySpace keys) throws Rejected {
            return expected != null
                    ? compare(keys, key, condition, expected)
                    : keys.get(key).isPresent() == condition.equals("XX");
        }
    }

    private static long defaultExpiry(Invocation call, KeySpace keys) {
        return keys.expiresAt(call.defaultTimeToLiveMillis());
    }

    private static void requireNone(boolean conflict) {
        if (conflict) {
            throw RedisException.syntax();
        }
    }

    static Action setWithTime(Invocation call, long unitMillis) {
        var value = call.newValue(3);
        long expiresAtMillis = call.positiveExpiry(2, unitMillis, true);
        return keys -> {
            keys.put(call.bytes(1), value, expiresAtMillis);
            return Replies.OK;
        };
    }

    static Action getAndSet(Invocation call) {
        var value = call.newValue(2);
        return keys -> {
            var previous = Strings.get(keys, call.bytes(1));
            keys.put(call.bytes(1), value, defaultExpiry(call, keys));
            return Replies.bulkOrNil(previous);
        };
    }

    static Action setMany(Invocation call) {
        if (call.size() % 2 == 0) {
            throw call.wrongArity();
        }
        for (int i = 2; i < call.size(); i += 2) {
            call.newValue(i);
        }
        return keys -> {
            for (int i = 1; i < call.size(); i += 2) {
                keys.put(call.bytes(i), call.bytes(i + 1), defaultExpiry(call, keys));
            }
            return Replies.OK;
        };
    }

    static Action setManyIfMissing(Invocation call) {
        var set = setMany(call);
        return keys -> {
            for (int i = 1; i < call.size(); i += 2) {
                if (keys.get(call.bytes(i)).isPresent()) {
                    return Replies.flag(false);
                }
            }
            set.run(keys);
            return Replies.flag(true);
        };
    }

    /** The positions of the keys in {@code MSETEX count key value ...}; empty if the count is invalid. */
    private static List<Integer> countedPairs(Arguments call) {
        long count = call.hasAfter(0) ? Numbers.read(call.bytes(1)).orElse(0) : 0;
        return count < 0 || count > (call.size() - 2) / 2
                ? List.of()
                : IntStream.rangeClosed(1, (int) count)
                        .mapToObj(pair -> 2 * pair)
                        .toList();
    }

    /** MSETEX count key value .. [NX | XX] [EX | PX | EXAT | PXAT time | KEEPTTL]. The condition must hold for all keys. */
    static Action setManyWithOptions(Invocation call) {
        call.atLeast(1, 1, "ERR invalid numkeys value");
        var positions = countedPairs(call);
        if (positions.isEmpty()) {
            throw new RedisException("ERR wrong number of key-value pairs");
        }
        positions.forEach(position -> call.newValue(position + 1));
        String condition = "";
        boolean keeps = false;
        long millis = 0;
        for (int i = 2 + 2 * positions.size(); i < call.size(); i++) {
            String option = call.word(i);
            if (option.equals("NX") || option.equals("XX")) {
                requireNone(!condition.isEmpty() && !condition.equals(option));
                condition = option;
            } else {
                requireNone(keeps || millis != 0);
                keeps = option.equals("KEEPTTL");
                millis = keeps ? 0 : call.expiryOption(i++);
            }
        }
        return setPairs(call, positions, condition, keeps, millis);
    }

    /** @param expiresAtMillis 0 if the command specifies no expiry */
    private static Action setPairs(
            Invocation call, List<Integer> positions, String condition, boolean keepsExpiry, long expiresAtMillis) {
        return keys -> {
            if (!condition.isEmpty()
                    && positions.stream()
                            .anyMatch(at -> keys.get(call.bytes(at)).isPresent() != condition.equals("XX"))) {
                return Replies.flag(false);
            }
            for (int at : positions) {
                var key = call.bytes(at);
                if (keepsExpiry) {
                    keys.putKeepingLease(key, call.bytes(at + 1), keys.keptExpiry(key, 0), KeyspaceEvent.IMPLIED);
                } else {
                    keys.put(
                            key,
                            call.bytes(at + 1),
                            expiresAtMillis != 0 ? expiresAtMillis : defaultExpiry(call, keys));
                }
            }
            return Replies.flag(true);
        };
    }

    // ---- changing -----------------------------------------------------------------------------------------------

    static Action append(Invocation call) {
        var bytes = call.newValue(2);
        return keys -> Replies.integer(Strings.append(
                keys, call.bytes(1), bytes, call.table().getMaxValueBytes(), call.defaultTimeToLiveMillis()));
    }

    static Action setRange(Invocation call) {
        long offset = call.integer(2);
        if (offset < 0) {
            throw new RedisException("ERR offset is out of range");
        }
        var value = call.bytes(3);
        if (value.isEmpty()) {
            return length(call);
        }
        long end = LongMath.saturatedAdd(offset, value.size());
        Bitmaps.checkLength(call.table(), end);
        return keys -> {
            var string = StringValue.open(keys, call.bytes(1), call.defaultTimeToLiveMillis());
            Bitmaps.prepareWrite(call.table(), string, end);
            string.write((int) offset, value);
            string.save(KeyspaceEvent.SETRANGE);
            return Replies.integer(string.length());
        };
    }

    static Action increment(Invocation call, long amount) {
        return keys -> Replies.integer(Strings.increment(keys, call.bytes(1), amount, call.defaultTimeToLiveMillis()));
    }

    static Action decrementBy(Invocation call) {
        long amount = call.integer(2);
        if (amount == Long.MIN_VALUE) {
            throw new RedisException("ERR decrement would overflow");
        }
        return increment(call, -amount);
    }

    static Action incrementByDecimal(Invocation call) {
        var key = call.bytes(1);
        String amount = Numbers.decimal(call.text(2), "ERR increment would produce NaN or Infinity");
        return keys -> {
            var sum = Numbers.add(Strings.get(keys, key), amount, "ERR value is not a valid float");
            keys.put(key, sum, keys.keptExpiry(key, call.defaultTimeToLiveMillis()), KeyspaceEvent.INCRBYFLOAT);
            return Replies.bulk(sum);
        };
    }

    static Action getAndDelete(Invocation call) {
        return keys -> {
            var previous = Strings.get(keys, call.bytes(1));
            keys.delete(call.bytes(1));
            return Replies.bulkOrNil(previous);
        };
    }

    static Action deleteIfEqual(Invocation call) {
        return keys -> {
            boolean isEqual = Strings.isEqual(keys, call.bytes(1), call.bytes(2));
            if (isEqual) {
                keys.delete(call.bytes(1));
            }
            return Replies.flag(isEqual);
        };
    }

    /** DELEX key [comparison operand]. Without a comparison, it deletes a key of any type. */
    static Action deleteIf(Invocation call) {
        if (call.size() != 2 && call.size() != 4) {
            throw call.wrongArity();
        }
        var key = call.bytes(1);
        return keys -> {
            var stored = keys.get(key);
            if (stored.isEmpty()) {
                return Replies.flag(false);
            }
            if (call.hasAfter(1)) {
                if (ValueTypes.of(stored.get()) != ValueType.VALUE_TYPE_STRING) {
                    throw new RedisException("ERR Key should be of string type if conditions are specified");
                } else if (!COMPARISONS.contains(call.word(2))) {
                    throw new RedisException("ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE");
                } else if (!compare(keys, key, call.word(2), call.bytes(3))) {
                    return Replies.flag(false);
                }
            }
            keys.delete(key);
            return Replies.flag(true);
        };
    }

    static Action getAndExpire(Invocation call) {
        if (call.size() == 2) {
            return get(call);
        }
        boolean persists = call.word(2).equals("PERSIST");
        long expiresAtMillis = persists ? 0 : call.expiryOption(2);
        requireNone(call.size() != (persists ? 3 : 4));
        return keys -> {
            var value = Strings.get(keys, call.bytes(1));
            if (value.isPresent()) {
                KeyCommands.expireOrDelete(keys, call.bytes(1), expiresAtMillis, !persists);
            }
            return Replies.bulkOrNil(value);
        };
    }
}
