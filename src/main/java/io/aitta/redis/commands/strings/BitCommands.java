package io.aitta.redis.commands.strings;

import static io.aitta.redis.commands.DataCommand.Access.GROW;
import static io.aitta.redis.commands.DataCommand.Access.READ;

import com.google.common.base.Enums;
import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.common.SizeLimits;
import io.aitta.kv.rows.Chunks;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.Rejected;
import io.aitta.kv.types.StringValue;
import io.aitta.kv.types.Strings;
import io.aitta.redis.commands.Bitmaps;
import io.aitta.redis.commands.DataCommand.Action;
import io.aitta.redis.commands.Invocation;
import io.aitta.redis.commands.Keys;
import io.aitta.redis.commands.Numbers;
import io.aitta.redis.commands.Ranks;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Registry;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.types.StringParts;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.BitSet;
import java.util.List;
import java.util.OptionalLong;

/** Commands on the bits of strings. Bit 0 is the highest bit of the first byte. */
public final class BitCommands {
    private static final String BAD_OFFSET = "ERR bit offset is not an integer or out of range";
    private static final long MAX_BITS = 8L * Chunks.MAX_LENGTH;

    /**
     * The limit for the bytes that BITOP processes at once. Short operands are padded with zeros, so their own sizes would not
     * bound this work.
     */
    private static final int MAX_WORK_BYTES = SizeLimits.MAX_REQUEST;

    /** The operators of BITOP, each with the least number of source keys. */
    private enum Operator {
        AND(1),
        OR(1),
        XOR(1),
        NOT(1),
        ONE(1),
        DIFF(2),
        DIFF1(2),
        ANDOR(2);

        final int minSources;

        Operator(int minSources) {
            this.minSources = minSources;
        }

        /** Folds one byte of a source into {@code rest}, which combines all sources except the first. */
        int accumulate(int rest, int next) {
            return this == AND ? rest & next : this == XOR ? rest ^ next : rest | next;
        }

        /**
         * Computes one byte of the result.
         *
         * @param first the byte of the first source
         * @param rest the bytes of the other sources, combined by {@link #accumulate}
         * @param repeated the bits that are set in more than one of the other sources; only ONE needs them
         */
        int finish(int first, int rest, int repeated) {
            return switch (this) {
                case AND, ANDOR -> first & rest;
                case OR -> first | rest;
                case XOR -> first ^ rest;
                case NOT -> ~first;
                case ONE -> (first ^ rest) & ~repeated;
                case DIFF -> first & ~rest;
                case DIFF1 -> ~first & rest;
            };
        }
    }

    private BitCommands() {}

    public static void register(Registry registry) {
        registry.add("bitcount", -2, READ, Keys.ONE, BitCommands::count);
        registry.add("bitfield", -2, GROW, Keys.ONE, call -> new BitFields(call, true));
        registry.add("bitfield_ro", -2, READ, Keys.ONE, call -> new BitFields(call, false));
        registry.add("bitop", -4, GROW, new Keys(2, -1, 1), BitCommands::combine);
        registry.add("bitpos", -3, READ, Keys.ONE, BitCommands::find);
        registry.add("getbit", 3, READ, Keys.ONE, BitCommands::get);
        registry.add("setbit", 4, GROW, Keys.ONE, BitCommands::set);
    }

    /**
     * Parses an offset, and returns it in bits.
     *
     * @param unit the number of bits in one unit of the offset: 1, or the field's width for BITFIELD's {@code #N}
     */
    static long offset(ByteString text, int unit) {
        long number = Numbers.read(text).orElse(-1);
        if (number < 0 || number > (MAX_BITS - 1) / unit) {
            throw new RedisException(BAD_OFFSET);
        }
        return number * unit;
    }

    /** Opens the string at the command's key, and pads it with zeros to a length of at least {@code bits} bits. */
    static StringValue open(Invocation call, KeySpace keys, long bits) throws Rejected {
        var string = StringValue.open(keys, call.bytes(1), call.defaultTimeToLiveMillis());
        long length = (bits + 7) / 8;
        Bitmaps.prepareWrite(call.table(), string, length);
        if (length > string.length()) {
            string.write((int) length - 1, ByteString.copyFrom(new byte[1]));
        }
        return string;
    }

    static void saveIfChanged(StringValue string) throws Rejected {
        if (string.isWritten()) {
            string.save(KeyspaceEvent.SETBIT);
        }
    }

    /** Reads 1 to 64 bits as an unsigned number. Bits beyond the end of the string are 0. */
    static long readBits(StringValue string, long offset, int width) {
        var bytes = bytesAround(string, offset, width);
        long value = 0;
        for (long at = offset % 8; at < offset % 8 + width; at++) {
            value = value << 1 | bytes.byteAt((int) (at / 8)) >> (7 - at % 8) & 1;
        }
        return value;
    }

    /**
     * Writes the lowest {@code width} bits (1 to 64) of a value. Writes nothing if the string has those bits already.
     */
    static void writeBits(StringValue string, long offset, int width, long value) {
        long flipped = (readBits(string, offset, width) ^ value) << (Long.SIZE - width);
        if (flipped != 0) {
            byte[] bytes = bytesAround(string, offset, width).toByteArray();
            for (long at = offset % 8; flipped != 0; at++, flipped <<= 1) {
                bytes[(int) (at / 8)] ^= (byte) (flipped >>> (Long.SIZE - 1) << (7 - at % 8));
            }
            string.write((int) (offset / 8), UnsafeByteOperations.unsafeWrap(bytes));
        }
    }

    private static ByteString bytesAround(StringValue string, long offset, int width) {
        return string.read((int) (offset / 8), (int) ((offset + width + 7) / 8));
    }

    private static Action get(Invocation call) {
        long offset = offset(call.bytes(2), 1);
        return keys -> Replies.integer(readBits(open(call, keys, 0), offset, 1));
    }

    private static Action set(Invocation call) {
        long offset = offset(call.bytes(2), 1);
        long bit = Numbers.read(call.bytes(3)).orElse(-1);
        if (bit != 0 && bit != 1) {
            throw new RedisException("ERR bit is not an integer or out of range");
        }
        return keys -> {
            var string = open(call, keys, offset + 1);
            long old = readBits(string, offset, 1);
            writeBits(string, offset, 1, bit);
            saveIfChanged(string);
            return Replies.integer(old);
        };
    }

    /** A range of bit offsets, from {@code from} (inclusive) to {@code to} (exclusive). */
    private record Span(long from, long to) {
        /** Reads {@code [start [end [BYTE|BIT]]]}. */
        static Span at(Invocation call, int position, int length) {
            call.requireAtMost(position + 3);
            long start = position < call.size() ? call.integer(position) : 0;
            long end = call.hasAfter(position) ? call.integer(position + 1) : -1;
            int unit = call.hasAfter(position + 1) && call.choice(position + 2, "BYTE", "BIT") == 1 ? 1 : 8;
            long size = 8L * length / unit;
            var ranks = new Ranks(start, Math.max(end, -size));
            return new Span(ranks.first(size) * unit, (ranks.first(size) + ranks.count(size)) * unit);
        }

        /** A mask of the bits of the byte at {@code index} that are inside the span. */
        int mask(int index) {
            return 0xff >> Math.max(0, from - 8L * index) & 0xff << Math.max(0, 8L * (index + 1) - to);
        }

        /** The number of bits that are set. */
        long count(StringValue string) {
            long[] count = {0};
            string.visit(firstByte(), endByte(), (offset, bytes) -> {
                count[0] += count(offset, bytes.asReadOnlyByteBuffer().slice());
                return true;
            });
            return count[0];
        }

        private long count(int offset, ByteBuffer bytes) {
            long count = 0;
            int end = Math.min(endByte(), offset + bytes.limit());
            for (int at = Math.max(firstByte(), offset); at < end; ) {
                // Only the first and the last byte of the span need a mask.
                if (at > firstByte() && at + Long.BYTES < end) {
                    count += Long.bitCount(bytes.getLong(at - offset));
                    at += Long.BYTES;
                } else {
                    count += Integer.bitCount(bytes.get(at - offset) & mask(at));
                    at++;
                }
            }
            return count;
        }

        /** The offset of the first bit with this value. */
        OptionalLong find(StringValue string, long bit) {
            // The bits of the span before this offset have the other value.
            long[] next = {from};
            boolean[] isFound = {false};
            string.visit(firstByte(), endByte(), (offset, bytes) -> {
                if (bit == 0 && 8L * offset > next[0]) {
                    return false;
                }
                int end = Math.min(endByte(), offset + bytes.size());
                for (int at = Math.max(firstByte(), offset); at < end; at++) {
                    int matches = bit == 1 ? bytes.byteAt(at - offset) : ~bytes.byteAt(at - offset);
                    if (matches != 0 && (matches & mask(at)) != 0) {
                        next[0] = 8L * at + Integer.numberOfLeadingZeros((matches & mask(at)) << 24);
                        isFound[0] = true;
                        return false;
                    }
                }
                next[0] = Math.max(next[0], 8L * end);
                return true;
            });
            // A gap between the stored chunks consists of zeros.
            return (isFound[0] || bit == 0) && next[0] < to ? OptionalLong.of(next[0]) : OptionalLong.empty();
        }

        private int firstByte() {
            return (int) (from / 8);
        }

        private int endByte() {
            return (int) ((to + 7) / 8);
        }
    }

    private static Action count(Invocation call) {
        RedisException.require(call.size() != 3, "syntax error");
        Span.at(call, 2, 0); // Checks the arguments even if the key is missing.
        return keys -> {
            if (keys.get(call.bytes(1)).isEmpty()) {
                return Replies.integer(0);
            }
            var string = open(call, keys, 0);
            if (call.size() == 3) {
                throw RedisException.syntax();
            }
            var span = Span.at(call, 2, string.length());
            boolean isInverted = call.size() > 3 && call.integer(2) < 0 && call.integer(2) > call.integer(3);
            return Replies.integer(isInverted ? 0 : span.count(string));
        };
    }

    private static Action find(Invocation call) {
        long wanted = call.integer(2);
        if (wanted != 0 && wanted != 1) {
            throw new RedisException("ERR The bit argument must be 1 or 0.");
        }
        Span.at(call, 3, 0); // Checks the arguments even if the key is missing.
        return keys -> {
            if (keys.get(call.bytes(1)).isEmpty()) {
                return Replies.integer(wanted == 1 ? -1 : 0);
            }
            var string = open(call, keys, 0);
            var span = Span.at(call, 3, string.length());
            // Without an explicit end, the string counts as padded with zeros.
            boolean findsPadding = wanted == 0 && call.size() < 5 && span.from() < span.to();
            return Replies.integer(span.find(string, wanted).orElse(findsPadding ? span.to() : -1));
        };
    }

    private static Action combine(Invocation call) {
        var operator =
                Enums.getIfPresent(Operator.class, call.word(1)).toJavaUtil().orElseThrow(RedisException::syntax);
        if (operator == Operator.NOT && call.size() != 4) {
            throw new RedisException("ERR BITOP NOT must be called with a single source key.");
        } else if (call.size() - 3 < operator.minSources) {
            throw new RedisException("ERR BITOP " + operator + " must be called with at least two source keys.");
        }
        return keys -> {
            for (var source : call.from(3)) {
                if (StringValue.open(keys, source, 0).isLargeBitmap()) {
                    return Replies.integer(combineByChunks(operator, call, keys));
                }
            }
            byte[] result = combine(
                    operator, call.from(3), key -> Strings.get(keys, key).orElse(ByteString.EMPTY));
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

    /** BITOP with a large bitmap. Computes only the chunks that can have a bit set, and returns the length of the result. */
    private static int combineByChunks(Operator operator, Invocation call, KeySpace keys) throws Rejected {
        int length = 0;
        var chunks = new BitSet();
        for (var key : call.from(3)) {
            var source = StringValue.open(keys, key, 0);
            length = Math.max(length, source.length());
            source.visit(0, source.length(), (offset, bytes) -> {
                chunks.set(offset / Chunks.BYTES, Chunks.count(offset + bytes.size()));
                return true;
            });
        }
        chunks.set(operator == Operator.NOT ? 0 : Chunks.count(length) - 1, Chunks.count(length));

        var result = StringValue.replace(keys, call.bytes(2), keys.expiresAt(call.defaultTimeToLiveMillis()));
        result.becomeLargeBitmap();
        for (int index = chunks.nextSetBit(0); index >= 0; index = chunks.nextSetBit(index + 1)) {
            int from = index * Chunks.BYTES;
            int to = Math.min(length, from + Chunks.BYTES);
            keys.checkTime();
            byte[] chunk = combine(
                    operator,
                    call.from(3),
                    key -> StringValue.open(keys, key, 0).read(from, to));
            StringParts.split(from, UnsafeByteOperations.unsafeWrap(chunk), length)
                    .forEach(part -> result.write(from, part.get(1)));
        }
        result.save(KeyspaceEvent.SET);
        return length;
    }

    @FunctionalInterface
    private interface Operands {
        ByteString read(ByteString key) throws Rejected;
    }

    /** Shorter sources are padded with zeros. */
    private static byte[] combine(Operator operator, List<ByteString> sources, Operands operands) throws Rejected {
        byte[] result = operands.read(sources.get(0)).toByteArray();
        byte[] rest = new byte[result.length];
        Arrays.fill(rest, (byte) (operator == Operator.AND ? -1 : 0));
        byte[] repeated = {};
        long work = 0;
        for (var key : sources.subList(1, sources.size())) {
            byte[] source = operands.read(key).toByteArray();
            rest = padded(rest, source.length);
            repeated = operator == Operator.ONE ? padded(repeated, rest.length) : repeated;
            work += rest.length;
            if (work > MAX_WORK_BYTES) {
                throw RedisException.tooLarge("input of BITOP", MAX_WORK_BYTES);
            }
            for (int i = 0; i < rest.length; i++) {
                int next = i < source.length ? source[i] : 0;
                if (i < repeated.length) {
                    repeated[i] |= (byte) (rest[i] & next);
                }
                rest[i] = (byte) operator.accumulate(rest[i], next);
            }
        }
        result = padded(result, rest.length);
        for (int i = 0; i < result.length; i++) {
            result[i] = (byte) operator.finish(result[i], rest[i], i < repeated.length ? repeated[i] : 0);
        }
        return result;
    }

    private static byte[] padded(byte[] bytes, int length) {
        return bytes.length >= length ? bytes : Arrays.copyOf(bytes, length);
    }
}
