package io.aitta.redis.commands.collections;

import static io.aitta.redis.commands.DataCommand.Access.GROW;
import static io.aitta.redis.commands.DataCommand.Access.READ;
import static io.aitta.redis.commands.DataCommand.Access.SHRINK;
import static io.aitta.redis.commands.RedisException.require;

import com.google.common.collect.Lists;
import com.google.common.primitives.UnsignedLongs;
import com.google.protobuf.ByteString;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.Rejected;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.ValueType;
import io.aitta.redis.commands.Aggregate;
import io.aitta.redis.commands.Arguments;
import io.aitta.redis.commands.DataCommand.Action;
import io.aitta.redis.commands.Invocation;
import io.aitta.redis.commands.Keys;
import io.aitta.redis.commands.Registry;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.types.ArrayValue;
import java.math.BigInteger;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;
import java.util.regex.Pattern;
import java.util.stream.IntStream;

/**
 * Commands on sparse arrays. All indexes are unsigned. {@link ArraySearch} has the commands that search or aggregate a
 * range.
 */
public final class ArrayCommands {
    private static final Pattern INDEX = Pattern.compile("0|[1-9][0-9]{0,19}");

    /**
     * Redis's limit for the number of indexes in the range of ARGETRANGE. The reply has an item for each index, even
     * without a value.
     */
    private static final int MAX_RANGE = 1_000_000;

    /** The slice size that ARINFO reports, which is Redis's default. Aitta does not store arrays in slices. */
    private static final int SLICE_SIZE = 4096;

    private ArrayCommands() {}

    public static void register(Registry registry) {
        registry.add("arcount", 2, READ, Keys.ONE, call -> read(call, array -> unsigned(array.count())));
        registry.add("ardel", -3, SHRINK, Keys.ONE, ArrayCommands::delete);
        registry.add("ardelrange", -4, SHRINK, Keys.ONE, ArrayCommands::deleteRanges);
        registry.add("arget", 3, READ, Keys.ONE, ArrayCommands::get);
        registry.add("argetrange", 4, READ, Keys.ONE, ArrayCommands::getRange);
        registry.add("argrep", -6, READ, Keys.ONE, ArraySearch::grep);
        registry.add("arinfo", -2, READ, Keys.ONE, ArrayCommands::info);
        registry.add("arinsert", -3, GROW, Keys.ONE, ArrayCommands::insert);
        registry.add("arlastitems", -3, READ, Keys.ONE, ArrayCommands::lastItems);
        registry.add("arlen", 2, READ, Keys.ONE, call -> read(call, array -> unsigned(array.length())));
        registry.add("armget", -3, READ, Keys.ONE, ArrayCommands::getMany);
        registry.add("armset", -4, GROW, Keys.ONE, ArrayCommands::setMany);
        registry.add(
                "arnext",
                2,
                READ,
                Keys.ONE,
                call -> read(call, array -> isFull(array) ? Replies.NIL : unsigned(array.next())));
        registry.add("arop", -5, READ, Keys.ONE, ArraySearch::aggregate);
        registry.add("arring", -4, GROW, Keys.ONE, ArrayCommands::ring);
        registry.add("arscan", -4, READ, Keys.ONE, ArraySearch::scan);
        registry.add("arseek", 3, SHRINK, Keys.ONE, ArrayCommands::seek);
        registry.add("arset", -4, GROW, Keys.ONE, ArrayCommands::set);
    }

    private static ArrayValue open(Invocation call, KeySpace keys) throws Rejected {
        return new ArrayValue(call.open(keys, 1, ValueType.VALUE_TYPE_ARRAY));
    }

    static Action read(Invocation call, Function<ArrayValue, RedisReply> reader) {
        return keys -> reader.apply(open(call, keys));
    }

    /** Opens the array, lets {@code writer} change it, and saves it. */
    private static Action write(Invocation call, KeyspaceEvent event, Function<ArrayValue, RedisReply> writer) {
        return keys -> {
            var array = open(call, keys);
            var reply = writer.apply(array);
            array.save(event);
            return reply;
        };
    }

    static long index(Arguments call, int position) {
        long index = unsigned(call, position);
        require(index != ArrayValue.MAX_INDEX + 1, "invalid array index");
        return index;
    }

    private static long unsigned(Arguments call, int position) {
        require(INDEX.matcher(call.text(position)).matches(), "invalid array index");
        var number = new BigInteger(call.text(position));
        require(number.bitLength() <= Long.SIZE, "invalid array index");
        return number.longValue();
    }

    private static List<Long> indexesFrom(Arguments call, int position) {
        return IntStream.range(position, call.size())
                .mapToObj(at -> index(call, at))
                .toList();
    }

    /**
     * The reply for an unsigned number. From 2^63 on it has the RESP type big number, because integer replies are
     * signed.
     */
    static RedisReply unsigned(long number) {
        return number >= 0
                ? Replies.integer(number)
                : Replies.of(RedisReply.Kind.BIG_NUMBER)
                        .setText(ByteString.copyFromUtf8(Long.toUnsignedString(number)))
                        .build();
    }

    private static boolean isFull(ArrayValue array) {
        return array.next() == ArrayValue.MAX_INDEX + 1;
    }

    /** Whether {@code values} consecutive indexes from {@code first} on stay within the maximum index. */
    private static boolean fits(long first, int values) {
        return Long.compareUnsigned(first, ArrayValue.MAX_INDEX - (values - 1)) <= 0;
    }

    // ---- reading ------------------------------------------------------------------------------------------------

    private static Action get(Invocation call) {
        long index = index(call, 2);
        return read(call, array -> Replies.bulkOrNil(array.get(index)));
    }

    private static Action getMany(Invocation call) {
        var indexes = indexesFrom(call, 2);
        return read(call, array -> {
            var values = new Aggregate(call, Replies.array());
            indexes.forEach(index -> values.add(Replies.bulkOrNil(array.get(index))));
            return values.build();
        });
    }

    private static Action getRange(Invocation call) {
        long from = index(call, 2);
        long to = index(call, 3);
        int step = Long.compareUnsigned(from, to) <= 0 ? 1 : -1;
        long distance = (to - from) * step;
        require(Long.compareUnsigned(distance, MAX_RANGE) < 0, "range exceeds maximum of " + MAX_RANGE + " items");
        return read(call, array -> {
            var values = new Aggregate(call, Replies.array());
            long[] next = {from};
            array.visit(from, to, (index, value) -> {
                for (; next[0] != index; next[0] += step) {
                    values.add(Replies.NIL);
                }
                next[0] += step;
                return values.add(Replies.bulk(value));
            });
            for (; next[0] != to + step; next[0] += step) {
                values.add(Replies.NIL);
            }
            return values.build();
        });
    }

    /**
     * ARLASTITEMS. Reads backward from the last insertion, or from the end if nothing was inserted, and wraps around
     * from index 0 to the end.
     */
    private static Action lastItems(Invocation call) {
        long wanted = call.integer(2, "invalid COUNT");
        boolean newestFirst = call.endsWithOption(3, "REV");
        if (wanted <= 0) {
            return keys -> Replies.array().build();
        }
        return read(call, array -> {
            var items = new ArrayList<RedisReply>();
            long length = array.length();
            for (long index = array.next(); items.size() < Math.min(wanted, array.count()); ) {
                index = (index == 0 ? length : index) - 1;
                items.add(call.holdReply(Replies.bulkOrNil(array.get(index))));
            }
            return Replies.array()
                    .addAllElements(newestFirst ? items : Lists.reverse(items))
                    .build();
        });
    }

    /** ARINFO, without Redis's statistics about its memory layout. */
    private static Action info(Invocation call) {
        call.endsWithOption(2, "FULL");
        return read(call, array -> {
            require(array.count() > 0, "no such key");
            return Replies.map()
                    .addAllElements(List.of(
                            Replies.bulk("count"), unsigned(array.count()),
                            Replies.bulk("len"), unsigned(array.length()),
                            Replies.bulk("next-insert-index"), unsigned(isFull(array) ? 0 : array.next()),
                            Replies.bulk("slice-size"), Replies.integer(SLICE_SIZE)))
                    .build();
        });
    }

    // ---- writing ------------------------------------------------------------------------------------------------

    private static Action set(Invocation call) {
        long first = index(call, 2);
        var values = call.newValuesFrom(3);
        require(fits(first, values.size()), "array index overflow");
        return write(call, KeyspaceEvent.ARSET, array -> Replies.integer(putAll(array, first, values)));
    }

    /** Writes values to consecutive indexes, and returns how many of those indexes had no value before. */
    private static long putAll(ArrayValue array, long first, List<ByteString> values) {
        long before = array.count();
        for (int i = 0; i < values.size(); i++) {
            array.put(first + i, values.get(i));
        }
        return array.count() - before;
    }

    private static Action setMany(Invocation call) {
        if (call.size() % 2 != 0) {
            throw call.wrongArity();
        }
        for (int i = 2; i < call.size(); i += 2) {
            index(call, i);
            call.newValue(i + 1);
        }
        return write(call, KeyspaceEvent.ARMSET, array -> {
            long before = array.count();
            for (int i = 2; i < call.size(); i += 2) {
                array.put(index(call, i), call.bytes(i + 1));
            }
            return Replies.integer(array.count() - before);
        });
    }

    private static Action delete(Invocation call) {
        var indexes = indexesFrom(call, 2);
        return write(
                call,
                KeyspaceEvent.ARDEL,
                array -> Replies.integer(indexes.stream().filter(array::delete).count()));
    }

    private static Action deleteRanges(Invocation call) {
        if (call.size() % 2 != 0) {
            throw call.wrongArity();
        }
        var ranges = Lists.partition(indexesFrom(call, 2), 2);
        return write(
                call,
                KeyspaceEvent.ARDELRANGE,
                array -> Replies.integer(ranges.stream()
                        .mapToLong(range -> array.deleteRange(range.get(0), range.get(1)))
                        .sum()));
    }

    private static Action insert(Invocation call) {
        var values = call.newValuesFrom(2);
        return write(call, KeyspaceEvent.ARINSERT, array -> {
            require(fits(array.next(), values.size()), "insert index overflow");
            putAll(array, array.next(), values);
            array.setNext(array.next() + values.size());
            return unsigned(array.next() - 1);
        });
    }

    private static Action seek(Invocation call) {
        long index = unsigned(call, 2);
        return write(call, KeyspaceEvent.ARSEEK, array -> {
            if (array.count() > 0) {
                array.setNext(index);
            }
            return Replies.flag(array.count() > 0);
        });
    }

    /**
     * {@code ARRING key size value ...} inserts into a ring buffer of that size. The reply is the last index that was
     * written.
     */
    private static Action ring(Invocation call) {
        long size = call.integer(2, "invalid size");
        require(size > 0, "size must be positive");
        var values = call.newValuesFrom(3);
        return write(call, KeyspaceEvent.ARRING, array -> {
            long length = array.length();
            boolean shrinks = Long.compareUnsigned(size, length) < 0;
            boolean hasWrapped = array.next() != 0 && Long.compareUnsigned(array.next(), length) < 0;
            if (shrinks || size != length && hasWrapped) {
                keepNewest(call, array, length, UnsignedLongs.min(size, length));
            }
            for (var value : values) {
                long index = Long.remainderUnsigned(array.next(), size);
                array.put(index, value);
                array.setNext(index + 1);
            }
            return unsigned(array.next() - 1);
        });
    }

    /**
     * Resizes a ring buffer. Keeps up to {@code count} of its newest values, but none from before an index without a
     * value, and moves them to the indexes from 0 on, the oldest first.
     */
    private static void keepNewest(Invocation call, ArrayValue array, long length, long count) {
        var kept = new ArrayList<ByteString>();
        long index = array.next() == 0 ? length - 1 : Long.remainderUnsigned(array.next() - 1, length);
        for (var value = array.get(index); value.isPresent() && kept.size() < count; value = array.get(index)) {
            kept.add(call.hold(value.get()));
            index = (index == 0 ? length : index) - 1;
        }
        array.replaceAll(Lists.reverse(kept));
        array.setNext(kept.size());
    }
}
