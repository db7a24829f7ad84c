package io.aitta.tools.transfer;

import com.google.protobuf.ByteString;
import io.aitta.kv.types.Element;
import io.aitta.proto.v1.ValueType;
import io.aitta.redis.rdb.Crc64;
import io.aitta.redis.rdb.RdbEncoder;
import io.aitta.redis.rdb.RdbEncoder.Dialect;
import io.aitta.redis.rdb.RdbOutput;
import io.aitta.redis.rdb.RdbVersion;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.util.Optional;
import java.util.OptionalLong;
import org.jspecify.annotations.Nullable;

/**
 * Writes an RDB file from rows, with bounded memory. The file gets the lowest version that holds its keys, so its header
 * is written last. Until then, no server takes it for an RDB file. Methods that declare no {@link IOException} throw
 * {@link UncheckedIOException}. Not thread-safe.
 */
public final class RdbWriter implements AutoCloseable {
    /** The methods may throw, after which the writer can only be closed. */
    public interface Listener {
        /** The file cannot hold a key. If this method returns, the key is left out. */
        void unsupported(ByteString key, String problem);

        /** Is called for each block of the file. */
        void progressed(long keys, long bytes);
    }

    /**
     * @param decidingKey the first key that needed this version
     * @param documents the number of JSON documents, for which a server needs a module
     */
    public record Summary(long keys, long bytes, RdbVersion version, ByteString decidingKey, long documents) {}

    /**
     * @param bufferedBytes a larger value is collected in a temporary file
     * @param heapBytes for the parts of a value that cannot go into that file
     */
    public record Limits(long bufferedBytes, long heapBytes) {
        public static final Limits NORMAL = new Limits(8 << 20, 256 << 20);
    }

    private static final int EXPIRES_AT_MILLIS = 0xfc;
    private static final int SELECT_DATABASE = 0xfe;
    private static final int END = 0xff;
    private static final int HEADER_BYTES = 9;

    /** Redis rejects a file in which a field of a hash expires later. */
    private static final long MAX_FIELD_MILLIS_OF_REDIS = (1L << 48) - 1;

    private static final class Value {
        final ByteString key;
        final ValueType type;
        final OptionalLong expiresAtMillis;
        final RdbEncoder encoder;
        boolean isEmpty = true;

        Value(Row first, OptionalLong expiresAtMillis, RdbEncoder encoder) {
            this.key = first.key();
            this.type = first.type();
            this.expiresAtMillis = expiresAtMillis;
            this.encoder = encoder;
        }
    }

    private final FileChannel file;
    private final SpooledSections spool;
    private final Dialect dialect;
    private final Limits limits;
    private final long nowMillis;
    private final Listener listener;
    private final RdbOutput out = new RdbOutput(this::append);

    /** The key whose rows are arriving; null if there is none, or if it is left out. */
    private @Nullable Value value;

    // The checksum and the size of what follows the header.
    private long bodyCrc;
    private long bodyBytes;

    private RdbVersion version = RdbVersion.REDIS_5;
    private ByteString decidingKey = ByteString.EMPTY;
    private long keys;
    private long documents;

    /**
     * @param file an empty file, which the caller closes
     * @param temporary the name for a temporary file
     * @param nowMillis keys and fields that have expired by this time are left out
     */
    public RdbWriter(
            FileChannel file, Path temporary, Dialect dialect, Limits limits, long nowMillis, Listener listener)
            throws IOException {
        this.file = file;
        this.dialect = dialect;
        this.limits = limits;
        this.nowMillis = nowMillis;
        this.listener = listener;
        spool = new SpooledSections(temporary, limits.bufferedBytes);
    }

    /** Sets the database of the following keys. */
    public void select(int database) {
        endValue();
        out.oneByte(SELECT_DATABASE).length(database);
    }

    /** Adds a row. The rows of a key must be consecutive, and their own times to live are ignored. */
    public void write(Row row, OptionalLong expiresAtMillis) {
        if (row.offset() == 0) {
            endValue();
            if (expiresAtMillis.orElse(Long.MAX_VALUE) > nowMillis) {
                value = new Value(row, expiresAtMillis, RdbEncoder.of(row.type(), dialect, spool::newSection));
            }
        }
        if (value != null) {
            add(value, row).ifPresent(problem -> {
                value = null;
                listener.unsupported(row.key(), problem);
            });
        }
    }

    /** Returns the reason if the file cannot hold the value. */
    private Optional<String> add(Value to, Row row) {
        for (Element element : row.elements()) {
            long millis = to.type == ValueType.VALUE_TYPE_HASH ? element.expiresAtMillis() : 0;
            if (millis > MAX_FIELD_MILLIS_OF_REDIS && dialect != Dialect.VALKEY) {
                return Optional.of("a field expires later than Redis allows");
            } else if (millis == 0 || millis > nowMillis) {
                to.encoder.add(element);
                to.isEmpty = false;
            }
        }
        if (dialect != Dialect.REDIS && to.encoder.version() == RdbVersion.REDIS_8_8) {
            return Optional.of(
                    to.type == ValueType.VALUE_TYPE_ARRAY
                            ? "an array needs Redis 8.8"
                            : "a stream with idempotent ids or released entries needs Redis 8.8");
        }
        return to.encoder.heapBytes() + spool.indexBytes() > limits.heapBytes
                ? Optional.of(
                        "the stream has too many groups, consumers, producers or released entries for an export to RDB")
                : Optional.empty();
    }

    private void endValue() {
        if (value != null && !value.isEmpty) {
            writeKey(value);
        }
        value = null;
        try {
            spool.clear();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private void writeKey(Value whole) {
        whole.expiresAtMillis.ifPresent(millis -> out.oneByte(EXPIRES_AT_MILLIS).littleEndian(millis, Long.BYTES));
        whole.encoder.writeTo(out.oneByte(whole.encoder.encoding()).string(whole.key));
        keys++;
        documents += whole.type == ValueType.VALUE_TYPE_JSON ? 1 : 0;
        if (whole.encoder.version().number() > version.number()) {
            version = whole.encoder.version();
            decidingKey = whole.key;
        }
    }

    /** Completes the file, and fsyncs it. */
    public Summary finish() throws IOException {
        endValue();
        out.oneByte(END).flush();
        out.littleEndian(Crc64.combine(Crc64.update(0, version.header()), bodyCrc, bodyBytes), Long.BYTES)
                .flush();
        writeAt(0, version.header());
        file.force(true);
        return new Summary(keys, HEADER_BYTES + bodyBytes, version, decidingKey, documents);
    }

    private void append(ByteString block) {
        try {
            writeAt(HEADER_BYTES + bodyBytes, block);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        bodyCrc = Crc64.update(bodyCrc, block);
        bodyBytes += block.size();
        listener.progressed(keys, HEADER_BYTES + bodyBytes);
    }

    private void writeAt(long position, ByteString block) throws IOException {
        var bytes = block.asReadOnlyByteBuffer();
        for (long at = position; bytes.hasRemaining(); ) {
            at += file.write(bytes, at);
        }
    }

    @Override
    public void close() throws IOException {
        spool.close();
    }
}
