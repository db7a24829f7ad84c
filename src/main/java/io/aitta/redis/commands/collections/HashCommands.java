package io.aitta.redis.commands.collections;

import static io.aitta.redis.commands.DataCommand.Access.GROW;
import static io.aitta.redis.commands.DataCommand.Access.READ;
import static io.aitta.redis.commands.DataCommand.Access.SHRINK;

import com.google.protobuf.ByteString;
import io.aitta.common.SizeLimits;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.Rejected;
import io.aitta.kv.types.Decimal;
import io.aitta.kv.types.Elements;
import io.aitta.kv.types.HashValue;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.HashField;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.ValueType;
import io.aitta.redis.commands.Aggregate;
import io.aitta.redis.commands.DataCommand.Action;
import io.aitta.redis.commands.Invocation;
import io.aitta.redis.commands.Keys;
import io.aitta.redis.commands.Numbers;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Registry;
import io.aitta.redis.commands.Replies;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.BiPredicate;
import java.util.function.LongFunction;

/** Commands on hashes. */
public final class HashCommands {
    /** Redis scans a hash of up to this many fields in one page, whatever the COUNT, and programs rely on that. */
    public static final int SMALL_HASH = 512;

    private HashCommands() {}

    public static void register(Registry registry) {
        registry.add("hdel", -3, SHRINK, Keys.ONE, HashCommands::delete);
        registry.add("hexists", 3, READ, Keys.ONE, HashCommands::exists);
        registry.add("hget", 3, READ, Keys.ONE, HashCommands::get);
        registry.add("hgetall", 2, READ, Keys.ONE, call -> all(call, true, true));
        registry.add("hincrby", 4, GROW, Keys.ONE, HashCommands::increment);
        registry.add("hincrbyfloat", 4, GROW, Keys.ONE, HashCommands::incrementByDecimal);
        registry.add("hkeys", 2, READ, Keys.ONE, call -> all(call, true, false));
        registry.add("hlen", 2, READ, Keys.ONE, HashCommands::length);
        registry.add("hmget", -3, READ, Keys.ONE, HashCommands::getMany);
        registry.add("hmset", -4, GROW, Keys.ONE, call -> set(call, added -> Replies.OK));
        registry.add("hset", -4, GROW, Keys.ONE, call -> set(call, Replies::integer));
        registry.add("hsetnx", 4, GROW, Keys.ONE, HashCommands::setIfMissing);
        registry.add("hstrlen", 3, READ, Keys.ONE, HashCommands::valueLength);
        registry.add("hvals", 2, READ, Keys.ONE, call -> all(call, false, true));
        registry.add("hgetdel", -5, SHRINK, Keys.ONE, HashCommands::getAndDelete);
        registry.add("hgetex", -5, GROW, Keys.ONE, ExpiringFields::get);
        registry.add("hsetex", -6, GROW, Keys.ONE, ExpiringFields::set);
    }

    // ---- reading ------------------------------------------------------------------------------------------------

    static HashValue open(Invocation call, KeySpace keys) throws Rejected {
        return new HashValue(call.open(keys, 1, ValueType.VALUE_TYPE_HASH));
    }

    static boolean isSmall(HashValue hash) {
        return hash.hasAtMost(SMALL_HASH);
    }

    private static Optional<ByteString> field(Invocation call, KeySpace keys) throws Rejected {
        return open(call, keys).get(call.bytes(2));
    }

    static Action get(Invocation call) {
        return keys -> Replies.bulkOrNil(field(call, keys));
    }

    static Action exists(Invocation call) {
        return keys -> Replies.flag(field(call, keys).isPresent());
    }

    static Action valueLength(Invocation call) {
        return keys ->
                Replies.integer(field(call, keys).orElse(ByteString.EMPTY).size());
    }

    static Action length(Invocation call) {
        return keys -> Replies.integer(open(call, keys).size());
    }

    static Action getMany(Invocation call) {
        return keys -> {
            var hash = open(call, keys);
            var values = new Aggregate(call, Replies.array());
            call.from(2).forEach(name -> values.add(Replies.bulkOrNil(hash.get(name))));
            return values.build();
        };
    }

    /**
     * HGETALL, HKEYS and HVALS. If the call has a page size, returns one page, on which the Redis port builds HSCAN.
     */
    static Action all(Invocation call, boolean withNames, boolean withValues) {
        return keys -> {
            var reply = withNames && withValues ? Replies.map() : Replies.array();
            var fields = new Aggregate(call, reply);
            BiPredicate<ByteString, ByteString> add = (name, value) -> withNames && withValues
                    ? fields.add(Replies.bulk(name), Replies.bulk(value))
                    : fields.add(Replies.bulk(withNames ? name : value));
            var from = call.cursor() == null ? ByteString.EMPTY : Elements.after(call.cursor());
            var hash = open(call, keys);
            if (call.pageSize() == 0) {
                hash.visit(from, add);
            } else {
                boolean isOnePage = call.cursor() == null && isSmall(hash);
                hash.visit(from, page(isOnePage ? SMALL_HASH : call.pageSize(), reply, add));
            }
            return fields.build();
        };
    }

    /**
     * Wraps a visitor so that it stops at the end of a page. If more fields follow, sets the reply's cursor to the name
     * of the page's last field.
     */
    private static BiPredicate<ByteString, ByteString> page(
            int size, RedisReply.Builder reply, BiPredicate<ByteString, ByteString> visitor) {
        return new BiPredicate<>() {
            private ByteString lastName = ByteString.EMPTY;
            private int count;
            private long bytes;

            @Override
            public boolean test(ByteString name, ByteString value) {
                if (count >= size || bytes >= SizeLimits.FIELDS_READ) {
                    reply.setNext(lastName);
                    return false;
                }
                lastName = name;
                count++;
                // The value counts even if the reply leaves it out, because it was read.
                bytes += Aggregate.ITEM_BYTES + name.size() + value.size();
                return visitor.test(name, value);
            }
        };
    }

    // ---- writing ------------------------------------------------------------------------------------------------

    static HashValue openToWrite(Invocation call, KeySpace keys, List<ByteString> names) throws Rejected {
        return HashValue.openToWrite(keys, call.bytes(1), names, call.defaultTimeToLiveMillis());
    }

    /**
     * HSET and HMSET.
     *
     * @param toReply builds the reply from the number of new fields
     */
    static Action set(Invocation call, LongFunction<RedisReply> toReply) {
        if (call.size() % 2 != 0) {
            throw call.wrongArity();
        }
        var fields = new ArrayList<HashField>();
        for (int i = 2; i < call.size(); i += 2) {
            fields.add(field(call.fieldName(i), call.newValue(i + 1)));
        }
        return keys -> toReply.apply(HashValue.set(keys, call.bytes(1), fields, call.defaultTimeToLiveMillis()));
    }

    static Action setIfMissing(Invocation call) {
        var set = set(call, Replies::integer);
        return keys -> field(call, keys).isPresent() ? Replies.flag(false) : set.run(keys);
    }

    static Action delete(Invocation call) {
        return keys -> {
            var hash = openToWrite(call, keys, call.from(2));
            long deleted = call.from(2).stream().filter(hash::delete).count();
            hash.save(KeyspaceEvent.HDEL);
            return Replies.integer(deleted);
        };
    }

    static Action getAndDelete(Invocation call) {
        var names = FieldExpiryCommands.names(call, 2, FieldExpiryCommands.BAD_COUNT);
        return keys -> {
            var hash = openToWrite(call, keys, names);
            var values = new Aggregate(call, Replies.array());
            for (var name : names) {
                values.add(Replies.bulkOrNil(hash.get(name)));
                hash.delete(name);
            }
            hash.save(KeyspaceEvent.HDEL);
            return values.build();
        };
    }

    static Action increment(Invocation call) {
        long amount = call.integer(3);
        var name = call.fieldName(2);
        return keys -> {
            var old = field(call, keys);
            if (old.isPresent() && Decimal.parse(old.get()).isEmpty()) {
                throw new RedisException(ErrorReason.NOT_A_NUMBER, "ERR hash value is not an integer");
            }
            long sum = Decimal.add(old, amount);
            put(call, keys, name, ByteString.copyFromUtf8(Long.toString(sum)), KeyspaceEvent.HINCRBY);
            return Replies.integer(sum);
        };
    }

    static Action incrementByDecimal(Invocation call) {
        String amount = Numbers.decimal(call.text(3), "ERR value is NaN or Infinity");
        var name = call.fieldName(2);
        return keys -> {
            var sum = Numbers.add(field(call, keys), amount, "ERR hash value is not a float");
            put(call, keys, name, sum, KeyspaceEvent.HINCRBYFLOAT);
            return Replies.bulk(sum);
        };
    }

    private static void put(Invocation call, KeySpace keys, ByteString name, ByteString value, KeyspaceEvent event)
            throws Rejected {
        var hash = openToWrite(call, keys, List.of(name));
        hash.put(name, value);
        hash.save(event);
    }

    private static HashField field(ByteString name, ByteString value) {
        return HashField.newBuilder().setName(name).setValue(value).build();
    }
}
