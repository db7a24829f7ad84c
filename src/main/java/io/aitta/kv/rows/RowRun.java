package io.aitta.kv.rows;

import static com.google.common.base.Preconditions.checkArgument;

import com.google.protobuf.ByteString;
import com.google.protobuf.DiscardUnknownFieldsParser;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import com.google.protobuf.Parser;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.common.HeapShare;
import io.aitta.common.KeyHash;
import io.aitta.common.SizeLimits;
import io.aitta.common.SlotRange;
import io.aitta.proto.record.v1.LoadedRun;
import io.aitta.proto.record.v1.StoredField;
import io.aitta.proto.record.v1.StoredRequest;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.ValueType;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.function.LongConsumer;
import net.jpountz.lz4.LZ4Exception;
import net.jpountz.lz4.LZ4Factory;

/**
 * A run: consecutive rows in the form in which a load sends and logs them. It is the length of the rows, followed by the rows
 * as one LZ4 block. Each row is its key and its content, each preceded by its length. Lengths have four bytes, big-endian.
 */
public final class RowRun {
    /** The size of a load's runs before compression. A replica's thread applies that much in about 10 ms. */
    public static final int TARGET_BYTES = 2 << 20;

    /** LZ4 compresses by at most this factor. */
    private static final int MAX_RATIO = 255;

    /**
     * A larger run, which has a huge row, is logged without compression. Queues and replicas account for a log entry by its size,
     * so a small entry must not expand to hundreds of megabytes on each replica of many partitions at once.
     */
    public static final int MAX_COMPRESSED_RUN_BYTES = 2 * TARGET_BYTES;

    /** The space in a row for the fields of a newer release. Decoded, unknown fields take a hundred times their size. */
    private static final int MAX_UNKNOWN_BYTES = 64;

    private static final Parser<StoredValue> VALUES = DiscardUnknownFieldsParser.wrap(StoredValue.parser());
    private static final Parser<StoredField> FIELDS = DiscardUnknownFieldsParser.wrap(StoredField.parser());

    private static final Parser<StoredRequest> REQUESTS = DiscardUnknownFieldsParser.wrap(StoredRequest.parser());

    private RowRun() {}

    /** @throws IllegalArgumentException if no run of this size can have the length that it declares */
    private static int lengthOf(ByteString run) {
        long length = run.size() < Integer.BYTES ? -1 : BigEndian.decode(run, 0, Integer.BYTES);
        checkArgument(
                length >= 0 && length <= SizeLimits.MAX_REQUEST && length / MAX_RATIO < run.size(),
                "its length is invalid");
        return (int) length;
    }

    /** Encodes rows as an LZ4 block of only literals. Their count is 15 in the first byte, plus the sum of the next bytes. */
    private static ByteString uncompressed(byte[] rows) {
        int rest = rows.length - 15;
        var header = ByteBuffer.allocate(Integer.BYTES + 2 + rest / 255);
        Arrays.fill(header.array(), (byte) 255);
        header.putInt(rows.length).put((byte) 0xf0).put(header.limit() - 1, (byte) (rest % 255));
        return UnsafeByteOperations.unsafeWrap(header.array()).concat(UnsafeByteOperations.unsafeWrap(rows));
    }

    /** Collects the rows of one run after the other. Not thread-safe. */
    public static final class Builder implements RowSink {
        private ByteBuffer rows = ByteBuffer.allocate(4096);

        @Override
        public void put(byte[] key, byte[] row) {
            int bytes = 2 * Integer.BYTES + key.length + row.length;
            if (rows.remaining() < bytes) {
                rows = ByteBuffer.allocate(Math.max(2 * rows.position(), rows.position() + bytes))
                        .put(rows.flip());
            }
            rows.putInt(key.length).put(key).putInt(row.length).put(row);
        }

        /** The size of the rows so far, before compression. */
        public int bytes() {
            return rows.position();
        }

        /** Returns the run, and begins the next one. */
        public ByteString build() {
            var lz4 = LZ4Factory.fastestInstance().fastCompressor();
            byte[] run = ByteBuffer.allocate(Integer.BYTES + lz4.maxCompressedLength(bytes()))
                    .putInt(bytes())
                    .array();
            int length = lz4.compress(rows.array(), 0, bytes(), run, Integer.BYTES);
            rows.clear();
            return UnsafeByteOperations.unsafeWrap(run, 0, Integer.BYTES + length);
        }
    }

    /** Reads the rows of a run. All methods throw {@link IllegalArgumentException} if the run is malformed. Not thread-safe. */
    public static final class Reader {
        private final ByteBuffer rows;
        private byte[] key = {};
        private byte[] row = {};

        public Reader(ByteString run) {
            int length = lengthOf(run);
            byte[] block = run.toByteArray();
            rows = ByteBuffer.allocate(length);
            try {
                int found = LZ4Factory.fastestInstance()
                        .safeDecompressor()
                        .decompress(block, Integer.BYTES, block.length - Integer.BYTES, rows.array(), 0);
                checkArgument(found == length, "it is shorter than its length");
            } catch (LZ4Exception malformed) {
                throw new IllegalArgumentException("it does not decompress", malformed);
            }
        }

        /** Moves to the next row, and returns whether there is one. */
        public boolean next() {
            if (!rows.hasRemaining()) {
                return false;
            }
            key = read();
            row = read();
            return true;
        }

        private byte[] read() {
            int length = rows.remaining() < Integer.BYTES ? -1 : rows.getInt();
            checkArgument(length >= 0 && length <= rows.remaining(), "it ends within a row");
            byte[] bytes = new byte[length];
            rows.get(bytes);
            return bytes;
        }

        public byte[] key() {
            return key;
        }

        public byte[] row() {
            return row;
        }
    }

    /**
     * Checks that a partition can apply and read each row of a run, and describes the run. Whether a collection's header
     * matches its elements is up to the sender, because they may be in different runs.
     *
     * @param maxVersion the highest version that a key may have
     * @param memory is called first, with the bytes by which the run expands, and may throw
     * @throws IllegalArgumentException if the run is malformed
     */
    public static LoadedRun.Builder check(ByteString run, SlotRange slots, long maxVersion, LongConsumer memory) {
        int length = lengthOf(run);
        memory.accept(Math.max(0, length - run.size()));
        var rows = new Reader(run);
        boolean expandsTooMuch = length > Math.max(MAX_COMPRESSED_RUN_BYTES, run.size());
        var checked = LoadedRun.newBuilder().setRows(expandsTooMuch ? uncompressed(rows.rows.array()) : run);
        var counter = new RowCounter();
        byte[] previous = {};
        for (; rows.next(); previous = rows.key) {
            checkArgument(Arrays.compareUnsigned(previous, rows.key) < 0, "its rows are not in ascending order");
            checkKey(rows.key, slots);
            checkContent(rows.key, rows.row, maxVersion, checked);
            if (counter.rows() == 0) {
                checked.setFirstRow(ByteString.copyFrom(rows.key));
            }
            counter.put(rows.key, rows.row);
        }
        return checked.setTotals(counter.totals()).setLastRow(ByteString.copyFrom(previous));
    }

    private static void checkKey(byte[] key, SlotRange slots) {
        checkArgument(key.length > RowLayout.PREFIX_BYTES, "a row has no key");
        int bucket = switch (RowLayout.typeOf(key)) {
            case RowLayout.VALUE -> KeyHash.bucketOf(key, RowLayout.PREFIX_BYTES, key.length);
            case RowLayout.FIELD ->
                KeyHash.bucketOf(FieldKey.of(RowLayout.keyIn(key)).key().toByteArray());
            case RowLayout.EXPIRY -> {
                checkArgument(
                        key.length > RowLayout.PREFIX_BYTES + Long.BYTES, "an entry of the expiry index has no key");
                yield KeyHash.bucketOf(key, RowLayout.PREFIX_BYTES + Long.BYTES, key.length);
            }
            case RowLayout.REQUEST -> {
                checkArgument(
                        key.length == RequestRows.KEY_BYTES && RequestRows.windowIn(key) > 0,
                        "a remembered request has an invalid key");
                yield RowLayout.bucketOf(key);
            }
            default -> throw new IllegalArgumentException("a row is no key, element or entry of the expiry index");
        };
        checkArgument(bucket == RowLayout.bucketOf(key), "a row is not in the bucket of its key");
        checkArgument(
                bucket >= slots.firstBucket() && bucket <= slots.lastBucket(), "a row belongs to another partition");
    }

    private static void checkContent(byte[] key, byte[] row, long maxVersion, LoadedRun.Builder checked) {
        var content = UnsafeByteOperations.unsafeWrap(row);
        try {
            if (RowLayout.typeOf(key) == RowLayout.VALUE) {
                var value = parse(VALUES, content);
                checkArgument(
                        value.getVersion() > 0 && value.getVersion() <= maxVersion, "a key has an invalid version");
                checkArgument(value.getType() != ValueType.UNRECOGNIZED, "a key has an unknown type");
                if (value.getFields() > 0) {
                    checked.setHasCollections(true);
                    checkDeclaredLength(value);
                }
            } else if (RowLayout.typeOf(key) == RowLayout.REQUEST) {
                parse(REQUESTS, content);
                checked.setRequestWindows(
                        RequestRows.including(checked.getRequestWindows(), RequestRows.windowIn(key)));
            } else if (row.length > 0) {
                parse(FIELDS, content);
            }
        } catch (InvalidProtocolBufferException malformed) {
            throw new IllegalArgumentException("a row does not decode", malformed);
        }
    }

    private static <T extends Message> T parse(Parser<T> parser, ByteString row) throws InvalidProtocolBufferException {
        T parsed = Protos.parse(parser, row);
        checkArgument(row.size() - parsed.getSerializedSize() <= MAX_UNKNOWN_BYTES, "a row has unknown fields");
        return parsed;
    }

    /** A read of a string or a JSON document allocates the length in its header, whatever rows the key has. */
    private static void checkDeclaredLength(StoredValue header) {
        boolean isJson = header.getType() == ValueType.VALUE_TYPE_JSON;
        if (isJson || Chunks.isChunked(header)) {
            int at = isJson ? RowLayout.GENERATION_BYTES : 0;
            checkArgument(header.getValue().size() >= at + Integer.BYTES, "a key has no length");
            long length = BigEndian.decode(header.getValue(), at, Integer.BYTES);
            long limit = Chunks.isLargeBitmap(header)
                    ? Chunks.MAX_LENGTH
                    : Math.min(SizeLimits.MAX_VALUE, HeapShare.CLIENTS.bytes() / 2);
            checkArgument(
                    length <= limit,
                    "a value has %s bytes, but a node with this heap can read at most %s; give the nodes a larger heap",
                    length,
                    limit);
        }
    }
}
