package io.aitta.tools.transfer.load;

import static java.util.Objects.requireNonNull;

import com.google.common.collect.AbstractIterator;
import com.google.common.collect.Iterators;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.common.KeyHash;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowRun;
import io.aitta.kv.rows.RowSink;
import java.io.EOFException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.Iterator;
import java.util.List;
import java.util.function.IntFunction;
import java.util.stream.Stream;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;

/**
 * Sorts any number of rows by their keys, in bounded memory: an external merge sort. Rows with equal keys keep their order. The
 * temporary files have no names, so a killed process leaves none behind. Methods throw {@link UncheckedIOException}.
 *
 * <p>One thread adds all rows. Afterwards, any threads may {@link #read} at the same time.
 */
public final class RowSorter implements RowSink, AutoCloseable {
    /** This many files of one level are merged into one. With 128 MB of memory, a row of 1 TB is written twice. */
    private static final int FAN_IN = 128;

    /** A reader keeps one block of each file in memory. */
    private static final int BLOCK_BYTES = 64 << 10;

    /** The heap of a row beside its bytes: three object headers, and a reference. */
    private static final int ROW_OVERHEAD = 72;

    public record Row(byte[] key, byte[] content) {}

    private static final Comparator<Row> ORDER = (a, b) -> Arrays.compareUnsigned(a.key, b.key);

    private final Path directory;
    private final long maxMemoryBytes;
    private final List<List<Row>> buckets =
            Stream.<List<Row>>generate(ArrayList::new).limit(KeyHash.BUCKETS).toList();

    /** The oldest first. Their levels never rise. */
    private final List<SortedFile> files = new ArrayList<>();

    private long memoryBytes;

    /** @param directory for the temporary files; not used if all rows fit into the memory */
    public RowSorter(Path directory, long maxMemoryBytes) {
        this.directory = directory;
        this.maxMemoryBytes = maxMemoryBytes;
    }

    /** @param key any bytes that begin with a bucket */
    @Override
    public void put(byte[] key, byte[] row) {
        buckets.get(RowLayout.bucketOf(key)).add(new Row(key, row));
        memoryBytes += key.length + row.length + ROW_OVERHEAD;
        if (memoryBytes > maxMemoryBytes) {
            spill();
        }
    }

    /** Moves the rows that are in memory into a file. */
    void spill() {
        if (memoryBytes == 0) {
            return;
        }
        write(0, this::inMemory);
        buckets.forEach(List::clear);
        memoryBytes = 0;
        while (files.size() >= FAN_IN && files.get(files.size() - FAN_IN).level == files.get(files.size() - 1).level) {
            var merged = List.copyOf(files.subList(files.size() - FAN_IN, files.size()));
            write(
                    merged.get(0).level + 1,
                    bucket ->
                            merge(merged.stream().map(file -> file.read(bucket)).toList()));
            files.removeAll(merged);
            merged.forEach(SortedFile::close);
        }
    }

    private void write(int level, IntFunction<Iterator<Row>> rowsOfBucket) {
        try {
            var file = new SortedFile(directory, level);
            files.add(file);
            for (int bucket = 0; bucket < KeyHash.BUCKETS; bucket++) {
                file.write(bucket, rowsOfBucket.apply(bucket));
            }
        } catch (IOException failure) {
            throw new UncheckedIOException(new IOException(
                    "rows cannot be sorted in " + directory + ": " + failure
                            + ". Choose another directory with --temp-dir",
                    failure));
        }
    }

    /** About the size of all rows after compression. */
    long compressedBytes() {
        return memoryBytes / 2
                + files.stream()
                        .mapToLong(file -> file.bucketStarts[KeyHash.BUCKETS])
                        .sum();
    }

    /** The rows of a bucket, in order. Only one thread at a time may read each bucket. */
    public Iterator<Row> read(int bucket) {
        return merge(Stream.concat(files.stream().map(file -> file.read(bucket)), Stream.of(inMemory(bucket)))
                .toList());
    }

    private Iterator<Row> inMemory(int bucket) {
        buckets.get(bucket).sort(ORDER);
        return buckets.get(bucket).iterator();
    }

    /** A tree of merges of two, each of which prefers its older half. */
    private static Iterator<Row> merge(List<Iterator<Row>> sorted) {
        if (sorted.size() == 1) {
            return sorted.get(0);
        }
        var older = Iterators.peekingIterator(merge(sorted.subList(0, sorted.size() / 2)));
        var newer = Iterators.peekingIterator(merge(sorted.subList(sorted.size() / 2, sorted.size())));
        return new Iterator<>() {
            @Override
            public boolean hasNext() {
                return older.hasNext() || newer.hasNext();
            }

            @Override
            public Row next() {
                boolean isOlderNext =
                        !newer.hasNext() || older.hasNext() && ORDER.compare(older.peek(), newer.peek()) <= 0;
                return requireNonNull(isOlderNext ? older.next() : newer.next());
            }
        };
    }

    @Override
    public void close() {
        files.forEach(SortedFile::close);
    }

    /** Blocks in the format of {@link RowRun}, each after its length and its CRC32C. No block has rows of two buckets. */
    private static final class SortedFile {
        private static final int HEADER_BYTES = 2 * Integer.BYTES;

        final int level;
        private final FileChannel channel;
        private final long[] bucketStarts = new long[KeyHash.BUCKETS + 1];

        SortedFile(Path directory, int level) throws IOException {
            this.level = level;
            channel = FileChannel.open(
                    Files.createTempFile(directory, "aitta-sort-", null),
                    StandardOpenOption.READ,
                    StandardOpenOption.WRITE,
                    StandardOpenOption.DELETE_ON_CLOSE);
        }

        void write(int bucket, Iterator<Row> rows) throws IOException {
            var block = new RowRun.Builder();
            while (rows.hasNext()) {
                Row row = rows.next();
                block.put(row.key, row.content);
                if (block.bytes() >= BLOCK_BYTES || !rows.hasNext()) {
                    byte[] bytes = block.build().toByteArray();
                    var framed = ByteBuffer.allocate(HEADER_BYTES + bytes.length)
                            .putInt(bytes.length)
                            .putInt(checksum(bytes))
                            .put(bytes)
                            .flip();
                    while (framed.hasRemaining()) {
                        channel.write(framed);
                    }
                }
            }
            bucketStarts[bucket + 1] = channel.position();
        }

        Iterator<Row> read(int bucket) {
            return new AbstractIterator<>() {
                private long position = bucketStarts[bucket];
                private RowRun.@Nullable Reader block;

                @Override
                protected @Nullable Row computeNext() {
                    while (block == null || !block.next()) {
                        if (position == bucketStarts[bucket + 1]) {
                            return endOfData();
                        }
                        byte[] bytes = readBlock(position);
                        position += HEADER_BYTES + bytes.length;
                        block = new RowRun.Reader(UnsafeByteOperations.unsafeWrap(bytes));
                    }
                    return new Row(block.key(), block.row());
                }
            };
        }

        private byte[] readBlock(long position) {
            try {
                var header = readFully(position, HEADER_BYTES);
                byte[] bytes =
                        readFully(position + HEADER_BYTES, header.getInt()).array();
                if (checksum(bytes) != header.getInt()) {
                    throw new IOException("a temporary file is corrupt; choose another directory with --temp-dir");
                }
                return bytes;
            } catch (IOException failure) {
                throw new UncheckedIOException(failure);
            }
        }

        private ByteBuffer readFully(long position, int length) throws IOException {
            var bytes = ByteBuffer.allocate(length);
            while (bytes.hasRemaining()) {
                if (channel.read(bytes, position + bytes.position()) < 0) {
                    throw new EOFException("a temporary file is cut off");
                }
            }
            return bytes.flip();
        }

        private static int checksum(byte[] bytes) {
            var crc = new CRC32C();
            crc.update(bytes);
            return (int) crc.getValue();
        }

        void close() {
            try {
                channel.close();
            } catch (IOException failure) {
                throw new UncheckedIOException(failure);
            }
        }
    }
}
