package io.aitta.redis.rdb;

import static com.google.common.base.Preconditions.checkArgument;

import com.google.protobuf.ByteString;
import io.aitta.common.SizeLimits;
import io.aitta.kv.rows.BigEndian;
import io.aitta.kv.rows.Chunks;
import io.aitta.kv.types.Element;
import io.aitta.redis.types.StringParts;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.function.LongConsumer;
import java.util.function.Supplier;
import java.util.stream.LongStream;
import java.util.stream.Stream;

/**
 * Reads RDB's numbers, strings and packed containers. No length is trusted, and what the input expands to is limited.
 * Methods throw {@link IllegalArgumentException}.
 */
final class RdbInput {
    static final int END = 0xff;
    static final int LISTPACK_HEADER = 6;
    private static final int ZIPLIST_HEADER = 10;

    /** What an item counts toward the size limit, in addition to its bytes. */
    private static final int ITEM_OVERHEAD = 32;

    /** The heap for the objects of a decoded item and of its element. */
    private static final int ITEM_HEAP_BYTES = 112;

    /** No cluster accepts a value of this size. */
    private static final int MAX_STRING_BYTES_IN_FILE = SizeLimits.MAX_VALUE + (1 << 20);

    /**
     * The items of a packed container are decoded at once, and take about 50 bytes each. By default, Redis packs at most a few
     * thousand, but 3 MB of compressed input can hold a hundred million.
     */
    private static final int MAX_PACKED_ITEMS = 2_000_000;

    private static final int SKIPPED_BLOCK_BYTES = 1 << 20;

    private final Source source;
    private final int maxStringBytes;
    private long position;
    private final LongConsumer memory;
    private long budget;

    /** Supplies the input. Each byte is requested once, in order, so a source may ignore the position. */
    interface Source {
        ByteString read(long position, int count);
    }

    RdbInput(ByteString bytes, long budget, LongConsumer memory) {
        this(
                (position, count) -> {
                    checkArgument(count <= bytes.size() - position, "a length exceeds the data");
                    return bytes.substring((int) position, (int) position + count);
                },
                Integer.MAX_VALUE,
                budget,
                memory);
    }

    /** Reads a file, which may have strings that exceed the heap: see {@link #skipString}. */
    RdbInput(Source file) {
        this(file, MAX_STRING_BYTES_IN_FILE, Long.MAX_VALUE / 2, bytes -> {});
    }

    private RdbInput(Source source, int maxStringBytes, long budget, LongConsumer memory) {
        this.maxStringBytes = maxStringBytes;
        this.source = source;
        this.budget = budget;
        this.memory = memory;
    }

    /** Returns a reader for a container, such as a listpack, that was read from this input as a string. */
    RdbInput nested(ByteString container) {
        checkArgument(!isSkipped(container), "a packed part of %s bytes is too large", container.size());
        return new RdbInput(container, budget + container.size(), bytes -> {});
    }

    boolean isSkipped(ByteString string) {
        return string.size() > maxStringBytes;
    }

    /**
     * Charges a decoded item to the size budget, and returns the item. Throws {@link Rdb.TooLarge} if the budget is
     * exceeded.
     */
    ByteString charge(ByteString item) {
        charge(item.size());
        return item;
    }

    private void charge(long itemBytes) {
        if (itemBytes < 0 || itemBytes > budget - ITEM_OVERHEAD) {
            throw new Rdb.TooLarge();
        }
        budget -= itemBytes + ITEM_OVERHEAD;
        hold(itemBytes + ITEM_HEAP_BYTES);
    }

    /** Charges memory that is about to be allocated, and that does not count toward the size of the value. */
    void hold(long bytes) {
        memory.accept(bytes);
    }

    ByteString take(long count) {
        checkArgument(count >= 0 && count <= Integer.MAX_VALUE, "a length is invalid");
        position += count;
        return source.read(position - count, (int) count);
    }

    int unsignedByte() {
        return take(1).byteAt(0) & 0xff;
    }

    /** Reads an unsigned big-endian number of {@code size} bytes. */
    long bigEndian(int size) {
        return BigEndian.decode(take(size), 0, size);
    }

    /** Reads a signed little-endian number of {@code size} bytes. */
    long littleEndian(int size) {
        return Long.reverseBytes(bigEndian(size)) >> Long.SIZE - size * Byte.SIZE;
    }

    long length() {
        return length(unsignedByte());
    }

    /**
     * Reads the rest of a length. The two highest bits of its first byte choose between 6 bits, 14 bits, and 32 or 64
     * bits.
     */
    private long length(int first) {
        checkArgument(first <= 0x81, "a length is invalid");
        return switch (first >> 6) {
            case 0 -> first;
            case 1 -> (first & 0x3f) << 8 | unsignedByte();
            default -> bigEndian(first == 0x80 ? Integer.BYTES : Long.BYTES);
        };
    }

    /** Reads a count, and then calls {@code readOne} that many times. */
    void repeat(Runnable readOne) {
        for (long left = length(); left != 0; left--) {
            readOne.run();
        }
    }

    /** Reads a count now, and returns a stream that calls {@code readOne} that many times as it is consumed. */
    <T> Stream<T> lazily(Supplier<T> readOne) {
        long count = length();
        checkArgument(count >= 0, "a length is invalid");
        return LongStream.range(0, count).mapToObj(index -> readOne.get());
    }

    /** Reads the value of a key that is a string. A large one is read in {@link StringParts}, as the stream is consumed. */
    Stream<Element> stringInParts() {
        int first = unsignedByte();
        if (first >= 0xc0 && first != 0xc3) {
            return StringParts.of(string(first));
        }
        long stored = first == 0xc3 ? length() : length(first);
        long size = first == 0xc3 ? length() : stored;
        if (size <= StringParts.MAX_WHOLE_BYTES || size > Chunks.MAX_LENGTH) {
            return Stream.of(new Element(List.of(first == 0xc3 ? decompress(stored, size) : plainString(size))));
        } else if (first == 0xc3) {
            var compressed = new Lzf(this, stored, size);
            return StringParts.read((int) size, (offset, count) -> compressed.read(count));
        }
        return StringParts.read((int) size, (offset, count) -> take(count));
    }

    ByteString string() {
        return string(unsignedByte());
    }

    private ByteString string(int first) {
        return switch (first) {
            case 0xc0, 0xc1, 0xc2 -> charge(decimal(littleEndian(1 << first - 0xc0)));
            case 0xc3 -> decompress(length(), length());
            default -> charge(plainString(length(first)));
        };
    }

    private ByteString plainString(long size) {
        return size > maxStringBytes ? skipString(size, size) : take(size);
    }

    /** Skips a string that exceeds every limit. Returns zeros that take no memory, so that the caller rejects the key by their size. */
    private ByteString skipString(long storedBytes, long size) {
        for (long left = storedBytes; left > 0; left -= SKIPPED_BLOCK_BYTES) {
            take(Math.min(left, SKIPPED_BLOCK_BYTES));
        }
        int shown = (int) Math.min(size, Integer.MAX_VALUE / 2);
        var zeros = ByteString.copyFrom(new byte[SKIPPED_BLOCK_BYTES]);
        return ByteString.copyFrom(Collections.nCopies(shown / SKIPPED_BLOCK_BYTES + 1, zeros))
                .substring(0, shown);
    }

    ByteString score() {
        return ByteString.copyFromUtf8(Double.toString(Double.longBitsToDouble(littleEndian(Long.BYTES))));
    }

    private ByteString decompress(long compressed, long size) {
        // A few bytes can declare any size, so the size is charged before it is allocated.
        charge(size);
        if (size > maxStringBytes) {
            return skipString(compressed, size);
        }
        return new Lzf(this, compressed, size).read((int) size);
    }

    private void addPacked(List<ByteString> items, ByteString item) {
        items.add(charge(item));
        checkArgument(items.size() <= MAX_PACKED_ITEMS, "a packed part has more than %s items", MAX_PACKED_ITEMS);
    }

    List<ByteString> intset() {
        var in = nested(string());
        int width = (int) in.littleEndian(Integer.BYTES);
        checkArgument(width == 2 || width == 4 || width == 8, "an intset is corrupt");
        var items = new ArrayList<ByteString>();
        for (long left = in.littleEndian(Integer.BYTES); left != 0; left--) {
            addPacked(items, decimal(in.littleEndian(width)));
        }
        return items;
    }

    List<ByteString> listpack() {
        var in = nested(string());
        in.take(LISTPACK_HEADER);
        var items = new ArrayList<ByteString>();
        for (int first = in.unsignedByte(); first != END; first = in.unsignedByte()) {
            long start = in.position - 1;
            addPacked(items, in.listpackItem(first));
            int size = (int) (in.position - start);
            boolean isPadded = in.unsignedByte() == 0 && mayBePadded(size);
            in.take(backLengthBytes(size) - (isPadded ? 0L : 1L));
        }
        return items;
    }

    /**
     * The size of the back length with which each item of a listpack ends. The back length encodes the item's size in 7
     * bits per byte.
     */
    static int backLengthBytes(int size) {
        return size <= 127 ? 1 : size <= 16_383 ? 2 : size <= 2_097_151 ? 3 : 4;
    }

    /**
     * Whether Redis 7 puts a zero byte before the back length of an item of this size. Redis 8.8 and Valkey 9.1 do not, and
     * each server reads only its own form.
     */
    static boolean mayBePadded(int size) {
        return size == 16_383 || size == 2_097_151;
    }

    /** Reads an item of a listpack. The number of leading one bits in its first byte chooses the encoding. */
    private ByteString listpackItem(int first) {
        return switch (Integer.numberOfLeadingZeros(~(first << 24))) {
            case 0 -> decimal(first);
            case 1 -> take(first & 0x3f);
            case 2 -> decimal((first << 8 | unsignedByte()) << 19 >> 19);
            case 3 -> take((first & 0x0f) << 8 | unsignedByte());
            default ->
                switch (first) {
                    case 0xf0 -> take(littleEndian(Integer.BYTES));
                    case 0xf1, 0xf2, 0xf3 -> decimal(littleEndian(first - 0xf1 + 2));
                    case 0xf4 -> decimal(littleEndian(Long.BYTES));
                    default -> throw new IllegalArgumentException("a listpack is corrupt");
                };
        };
    }

    /** Reads a ziplist. Each item begins with the size of the previous item, in one byte or five, which is skipped. */
    List<ByteString> ziplist() {
        var in = nested(string());
        in.take(ZIPLIST_HEADER);
        var items = new ArrayList<ByteString>();
        for (int previous = in.unsignedByte(); previous != END; previous = in.unsignedByte()) {
            in.take(previous == 0xfe ? Integer.BYTES : 0);
            addPacked(items, in.ziplistItem(in.unsignedByte()));
        }
        return items;
    }

    private ByteString ziplistItem(int first) {
        return switch (first) {
            case 0xfe -> decimal(littleEndian(1));
            case 0xc0 -> decimal(littleEndian(2));
            case 0xf0 -> decimal(littleEndian(3));
            case 0xd0 -> decimal(littleEndian(4));
            case 0xe0 -> decimal(littleEndian(8));
            default -> first > 0xf0 ? decimal(first - 0xf1) : take(length(first));
        };
    }

    private static ByteString decimal(long number) {
        return ByteString.copyFromUtf8(Long.toString(number));
    }
}
