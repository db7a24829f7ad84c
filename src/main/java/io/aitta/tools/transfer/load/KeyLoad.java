package io.aitta.tools.transfer.load;

import com.google.common.collect.Iterators;
import com.google.common.primitives.Bytes;
import com.google.protobuf.ByteString;
import io.aitta.common.Release;
import io.aitta.kv.DetachedWrites;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowSink;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.KeyLimits;
import io.aitta.proto.v1.ValueType;
import io.aitta.redis.codec.ElementCodec;
import io.aitta.redis.commands.DumpCommands;
import io.aitta.redis.commands.RedisException;
import io.aitta.tools.transfer.Row;
import io.aitta.tools.transfer.scratch.ScratchRows;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Iterator;
import java.util.List;
import java.util.Locale;
import java.util.Optional;

/**
 * Turns keys in any order into the rows of a load, in bounded memory. It sorts the keys' parts first, and builds the rows only
 * while they are sent. So the parts of different keys may be interleaved, a repeated key leaves no rows of its earlier value, and
 * all keys can be added before the load begins.
 *
 * <p>Any threads may {@link #add} keys. Afterwards, {@link #rows} is the source for {@link TableLoader#fill}. Methods throw {@link
 * UncheckedIOException} if the temporary files fail.
 */
public final class KeyLoad implements AutoCloseable {
    /** Suits a heap of 1 GB. */
    public static final long DEFAULT_MEMORY_BYTES = 128 << 20;

    /** Each partition that is being loaded has three buffers of this fraction of the memory. */
    private static final int BUFFER_DIVISOR = 16;

    /**
     * A {@link KeyPart} is sorted as chunks of this size, of which the last is shorter. The merge sort holds one row of
     * each file, and 1 TB makes up to 190 files, so whole values of 16 MiB would not fit into the heap.
     */
    private static final int CHUNK_BYTES = 16 << 10;

    /** Hears of the keys that {@link #rows} leaves out. Is called by several threads at once, and may throw to end the load. */
    @FunctionalInterface
    public interface Omissions {
        /** The key's elements are malformed, or its parts do not fit together. */
        void malformed(ByteString key, String problem);

        /** A key occurs again. Returns whether the new value replaces the earlier one. */
        default boolean replaces(ByteString key) {
            return true;
        }
    }

    private final Path directory;
    private final long memoryBytes;
    private final TableSettings limits;
    private final RowSorter parts;

    /** Why a row cannot be loaded. */
    public record Problem(ErrorReason reason, String message) {}

    /**
     * @param directory for temporary files, which take about as much space as the keys and values after LZ4
     * @param memoryBytes the heap for sorting. Each partition that is being loaded takes another fifth of it
     * @param limits from {@link LoadTarget#describe}
     */
    public KeyLoad(Path directory, long memoryBytes, KeyLimits limits) {
        this.directory = directory;
        this.memoryBytes = memoryBytes;
        this.limits = TableSettings.newBuilder()
                .setClusterVersion(Release.CURRENT.maxVersion())
                .setMaxBitmapBytes(limits.getBitmapBytes())
                .setMaxKeyBytes(limits.getKeyBytes())
                .setMaxValueBytes(limits.getValueBytes())
                .setMaxNameBytes(limits.getNameBytes())
                .setMaxRequestBytes(limits.getRequestBytes())
                .build();
        parts = new RowSorter(directory, memoryBytes);
    }

    /**
     * Adds a string, or a part of a collection. The parts of one key must be in order, and the one with offset 0 replaces the key.
     *
     * @param expiresAtMillis in Unix milliseconds, or 0 for never. That of a key's first part counts, and never the row's own time
     * @return the problem, if the row exceeds a limit. All parts of that value are then left out
     */
    public Optional<Problem> add(Row row, long expiresAtMillis) {
        var problem = check(row);
        if (!row.key().isEmpty() && row.key().size() <= limits.getMaxKeyBytes()) {
            byte[] part = new KeyPart(
                            row.type(), row.offset(), expiresAtMillis, problem.isEmpty() ? row.elements() : List.of())
                    .encode();
            put(RowLayout.value(row.key()), part);
        }
        return problem;
    }

    private synchronized void put(byte[] rowKey, byte[] part) {
        if (part.length < CHUNK_BYTES) {
            parts.put(rowKey, part);
            return;
        }
        for (int at = 0; at <= part.length; at += CHUNK_BYTES) {
            parts.put(rowKey, Arrays.copyOfRange(part, at, Math.min(part.length, at + CHUNK_BYTES)));
        }
    }

    private Optional<Problem> check(Row row) {
        if (row.key().isEmpty()) {
            return problem(ErrorReason.MALFORMED_REQUEST, "a key has at least one byte");
        } else if (LeaseKeys.contains(row.key())) {
            return problem(ErrorReason.MALFORMED_REQUEST, LeaseKeys.RESERVED);
        } else if (row.elements().isEmpty()) {
            return problem(ErrorReason.MALFORMED_REQUEST, "the collection is empty");
        } else if (row.key().size() > limits.getMaxKeyBytes()) {
            return problem(
                    ErrorReason.KEY_TOO_LARGE,
                    String.format(
                            Locale.ROOT,
                            "a key of %,d bytes is more than aitta.limits.key-bytes = %,d",
                            row.key().size(),
                            limits.getMaxKeyBytes()));
        } else if (row.isString() && row.value().size() > limits.getMaxValueBytes()) {
            String limit = limits.getMaxValueBytes() < limits.getMaxNameBytes()
                    ? "the table's option max-value-bytes"
                    : "the lower of the table's option max-value-bytes and aitta.limits.value-bytes";
            return problem(
                    ErrorReason.VALUE_TOO_LARGE,
                    String.format(
                            Locale.ROOT,
                            "a value of %,d bytes is more than %s = %,d",
                            row.value().size(),
                            limit,
                            limits.getMaxValueBytes()));
        }
        try {
            if (row.type() == ValueType.VALUE_TYPE_STRING && !row.isString()) {
                DumpCommands.checkParts(limits, row.elements());
            } else {
                row.elements().forEach(element -> DumpCommands.checkSizes(limits, row.type(), element));
            }
            return Optional.empty();
        } catch (RedisException tooLarge) {
            return problem(ErrorReason.VALUE_TOO_LARGE, tooLarge.withoutCode());
        }
    }

    private static Optional<Problem> problem(ErrorReason reason, String message) {
        return Optional.of(new Problem(reason, message));
    }

    /** Roughly the disk space that the keys will take in one replica. */
    public synchronized long estimatedBytes() {
        return parts.compressedBytes();
    }

    /** The encoded {@link KeyPart}s of a bucket, under the row keys of their keys. */
    Iterator<RowSorter.Row> partsOf(int bucket) {
        var chunks = parts.read(bucket);
        return Iterators.transform(chunks, first -> first.content().length < CHUNK_BYTES ? first : join(first, chunks));
    }

    private static RowSorter.Row join(RowSorter.Row first, Iterator<RowSorter.Row> rest) {
        var chunks = new ArrayList<byte[]>();
        chunks.add(first.content());
        while (chunks.get(chunks.size() - 1).length == CHUNK_BYTES) {
            chunks.add(rest.next().content());
        }
        return new RowSorter.Row(first.key(), Bytes.concat(chunks.toArray(byte[][]::new)));
    }

    /** Moves the keys so far out of the heap, for a caller that goes on with another table. */
    public synchronized void releaseMemory() {
        parts.spill();
    }

    /**
     * The rows of all keys, including those whose expiry time seems to have passed: only their partition judges that. The same keys
     * and arguments give the same rows.
     *
     * @param version that of the load
     */
    public synchronized TableLoader.Source rows(long version, Omissions omissions) {
        return (slots, sink) -> {
            var writes = new DetachedWrites(ElementCodec.ALL_TYPES, version, limits);
            for (int bucket = slots.firstBucket(); bucket <= slots.lastBucket(); bucket++) {
                try (var rows = new BucketRows(bucket, directory, memoryBytes / BUFFER_DIVISOR, sink);
                        var scratch = new ScratchRows(directory, memoryBytes / BUFFER_DIVISOR)) {
                    var builder = new KeyBuilder(writes, scratch, omissions, rows);
                    for (var sorted = partsOf(bucket); sorted.hasNext(); ) {
                        var part = sorted.next();
                        builder.add(RowLayout.keyIn(part.key()), KeyPart.decode(part.content()));
                    }
                    builder.finishKey();
                    rows.finish();
                }
            }
        };
    }

    @Override
    public void close() {
        parts.close();
    }

    /** Takes the rows of a bucket key by key. Passes elements on at once, and keeps the rows that the store has after all elements. */
    private static final class BucketRows implements RowLayout.Writer, AutoCloseable {
        private final int bucket;
        private final RowSorter values;
        private final RowSorter expiries;
        private final RowSink sink;

        BucketRows(int bucket, Path directory, long bufferBytes, RowSink sink) {
            this.bucket = bucket;
            this.sink = sink;
            values = new RowSorter(directory, bufferBytes);
            expiries = new RowSorter(directory, bufferBytes);
        }

        @Override
        public void put(byte[] key, byte[] row) {
            switch (RowLayout.typeOf(key)) {
                case RowLayout.VALUE -> values.put(key, row);
                case RowLayout.EXPIRY -> expiries.put(key, row);
                default -> sink.put(key, row);
            }
        }

        @Override
        public void delete(byte[] key) {
            throw new IllegalStateException("a new key deletes a row");
        }

        @Override
        public void deleteRange(byte[] from, byte[] to) {
            delete(from);
        }

        void finish() {
            values.read(bucket).forEachRemaining(row -> sink.put(row.key(), row.content()));
            expiries.read(bucket).forEachRemaining(row -> sink.put(row.key(), row.content()));
        }

        @Override
        public void close() {
            values.close();
            expiries.close();
        }
    }
}
