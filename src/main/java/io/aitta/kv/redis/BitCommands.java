package io.aitta.kv.redis;

import static io.aitta.kv.redis.DataCommand.Access.GROW;
import static io.aitta.kv.redis.DataCommand.Access.READ;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.common.SizeLimits;
import io.aitta.kv.KeySpace;
import io.aitta.kv.Rejected;
import io.aitta.kv.Strings;
import io.aitta.kv.redis.DataCommand.Action;
import java.util.Arrays;
import java.util.List;
import java.util.function.IntBinaryOperator;
import java.util.stream.IntStream;

/** Commands on the bits of strings. Bit 0 is the highest bit of the first byte. A write logs the whole string. */
final class BitCommands {
    private static final String BAD_OFFSET = "ERR bit offset is not an integer or out of range";
    private static final long MAX_BITS = 1L << 32;

    /** AND, OR and XOR. */
    private static final List<IntBinaryOperator> OPERATORS = List.of((a, b) -> a & b, (a, b) -> a | b, (a, b) -> a ^ b);

    private BitCommands() {}

    static void register(Registry registry) {
        registry.add("bitcount", -2, READ, Keys.ONE, BitCommands::count);
        registry.add("bitfield", -2, GROW, Keys.ONE, call -> new BitFields(call, true));
        registry.add("bitfield_ro", -2, READ, Keys.ONE, call -> new BitFields(call, false));
        registry.add("bitop", -4, GROW, new Keys(2, -1, 1), BitCommands::combine);
        registry.add("bitpos", -3, READ, Keys.ONE, BitCommands::find);
        registry.add("getbit", 3, READ, Keys.ONE, BitCommands::get);
        registry.add("setbit", 4, GROW, Keys.ONE, BitCommands::set);
    }

    /** @param unit the number of bits that the text counts in */
    static long offset(ByteString text, int unit) {
        long number = Numbers.read(text).orElse(-1);
        if (number < 0 || number > (MAX_BITS - 1) / unit) {
            throw new RedisException(BAD_OFFSET);
        }
        return number * unit;
    }

    /** A copy of the string at the command's key, padded with zeros to at least so many bits. */
    static byte[] load(Invocation call, KeySpace keys, long bits) throws Rejected {
        var value = Strings.get(keys, call.bytes(1)).orElse(ByteString.EMPTY);
        long length = (bits + 7) / 8;
        if (length > call.table().getMaxValueBytes()) {
            throw RedisException.tooLarge("string", call.table().getMaxValueBytes());
        }
        byte[] bytes = new byte[Math.max(value.size(), (int) length)];
        value.copyTo(bytes, 0);
        return bytes;
    }

    static void storeIfChanged(Invocation call, KeySpace keys, byte[] bytes) throws Rejected {
        var key = call.bytes(1);
        var value = UnsafeByteOperations.unsafeWrap(bytes);
        if (!value.equals(Strings.get(keys, key).orElse(ByteString.EMPTY))) {
            keys.put(key, value, keys.keptExpiry(key, call.defaultTimeToLiveMillis()), "setbit");
        }
    }

    /** 0 beyond the end. */
    static int bit(byte[] bytes, long offset) {
        return offset >> 3 < bytes.length ? bytes[(int) (offset >> 3)] >> (7 - (offset & 7)) & 1 : 0;
    }

    static void setBit(byte[] bytes, long offset, long bit) {
        bytes[(int) (offset >> 3)] ^= (byte) ((bit(bytes, offset) ^ bit) << (7 - (offset & 7)));
    }

    private static Action get(Invocation call) {
        long offset = offset(call.bytes(2), 1);
        return keys -> Replies.integer(bit(load(call, keys, 0), offset));
    }

    private static Action set(Invocation call) {
        long offset = offset(call.bytes(2), 1);
        long bit = Numbers.read(call.bytes(3)).orElse(-1);
        if (bit != 0 && bit != 1) {
            throw new RedisException("ERR bit is not an integer or out of range");
        }
        return keys -> {
            byte[] bytes = load(call, keys, offset + 1);
            int old = bit(bytes, offset);
            setBit(bytes, offset, bit);
            storeIfChanged(call, keys, bytes);
            return Replies.integer(old);
        };
    }

    /** Offsets of bits; {@code to} is exclusive. */
    private record Span(long from, long to) {
        /** Reads {@code [start [end [BYTE|BIT]]]}. */
        static Span at(Invocation call, int position, byte[] bytes) {
            call.requireAtMost(position + 3);
            long start = position < call.size() ? call.integer(position) : 0;
            long end = call.hasAfter(position) ? call.integer(position + 1) : -1;
            int unit = call.hasAfter(position + 1) && call.choice(position + 2, "BYTE", "BIT") == 1 ? 1 : 8;
            long size = 8L * bytes.length / unit;
            var ranks = new Ranks(start, Math.max(end, -size));
            return new Span(ranks.first(size) * unit, (ranks.first(size) + ranks.count(size)) * unit);
        }

        /** The bits of a byte that are inside the span. */
        int mask(int index) {
            return 0xff >> Math.max(0, from - 8L * index) & 0xff << Math.max(0, 8L * (index + 1) - to);
        }

        IntStream byteIndexes() {
            return IntStream.range((int) (from / 8), (int) ((to + 7) / 8));
        }
    }

    private static Action count(Invocation call) {
        return keys -> {
            if (keys.get(call.bytes(1)).isEmpty()) {
                return Replies.integer(0);
            }
            byte[] bytes = load(call, keys, 0);
            if (call.size() == 3) {
                throw RedisException.syntax();
            }
            var span = Span.at(call, 2, bytes);
            boolean isInverted = call.size() > 3 && call.integer(2) < 0 && call.integer(2) > call.integer(3);
            return Replies.integer(
                    isInverted
                            ? 0
                            : span.byteIndexes()
                                    .map(i -> Integer.bitCount(bytes[i] & span.mask(i)))
                                    .sum());
        };
    }

    private static Action find(Invocation call) {
        long wanted = call.integer(2);
        if (wanted != 0 && wanted != 1) {
            throw new RedisException("ERR The bit argument must be 1 or 0.");
        }
        return keys -> {
            if (keys.get(call.bytes(1)).isEmpty()) {
                return Replies.integer(wanted == 1 ? -1 : 0);
            }
            byte[] bytes = load(call, keys, 0);
            var span = Span.at(call, 3, bytes);
            for (var indexes = span.byteIndexes().iterator(); indexes.hasNext(); ) {
                int i = indexes.nextInt();
                int matches = (wanted == 1 ? bytes[i] : ~bytes[i]) & span.mask(i);
                if (matches != 0) {
                    return Replies.integer(8L * i + Integer.numberOfLeadingZeros(matches << 24));
                }
            }
            // Without an explicit end, the string counts as padded with zeros.
            return Replies.integer(wanted == 0 && call.size() < 5 && span.from() < span.to() ? span.to() : -1);
        };
    }

    private static Action combine(Invocation call) {
        boolean inverts = call.word(1).equals("NOT");
        if (inverts && call.size() != 4) {
            throw new RedisException("ERR BITOP NOT must be called with a single source key.");
        }
        IntBinaryOperator operator = inverts ? (a, b) -> ~b : OPERATORS.get(call.choice(1, "AND", "OR", "XOR"));
        return keys -> {
            byte[] result =
                    Strings.get(keys, call.bytes(3)).orElse(ByteString.EMPTY).toByteArray();
            long work = 0;
            for (var key : call.from(inverts ? 3 : 4)) {
                byte[] operand = Strings.get(keys, key).orElse(ByteString.EMPTY).toByteArray();
                result = Arrays.copyOf(result, Math.max(result.length, operand.length));
                work += result.length;
                if (work > SizeLimits.OPERATION_READS) {
                    throw RedisException.tooLarge("input of BITOP", SizeLimits.OPERATION_READS);
                }
                for (int i = 0; i < result.length; i++) {
                    result[i] = (byte) operator.applyAsInt(result[i], i < operand.length ? operand[i] : 0);
                }
            }
            if (result.length == 0) {
                keys.delete(call.bytes(2));
            } else {
                keys.put(
                        call.bytes(2),
                        UnsafeByteOperations.unsafeWrap(result),
                        keys.expiresAt(call.defaultTimeToLiveMillis()));
            }
            return Replies.integer(result.length);
        };
    }
}
