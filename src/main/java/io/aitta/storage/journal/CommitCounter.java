package io.aitta.storage.journal;

import static java.nio.file.StandardOpenOption.DSYNC;
import static java.nio.file.StandardOpenOption.WRITE;

import com.google.common.hash.Hashing;
import io.aitta.common.CorruptDataException;
import io.aitta.platform.config.DurableFile;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.Arrays;
import java.util.Comparator;
import java.util.stream.IntStream;

/**
 * The number of commits that PostgreSQL has confirmed to this node, in a file on the node's own disk. The database
 * counts them too, so a lower number there shows that it has lost commits.
 *
 * <p>The file has two records in separate blocks, which are overwritten in turn, so a torn write leaves the previous
 * number. A record is the writer's id, the number, and their CRC32C. Not thread-safe.
 */
final class CommitCounter {
    private static final String NAME = "postgres-commits";
    private static final int BLOCK_BYTES = 4096;
    private static final int FIELD_BYTES = 2 * Long.BYTES;

    private final Path file;
    private final long writer;
    private long commits;

    private CommitCounter(Path file, long writer, long commits) {
        this.file = file;
        this.writer = writer;
        this.commits = commits;
    }

    static Path fileIn(Path directory) {
        return directory.resolve(NAME);
    }

    static boolean isOwnFile(Path file) {
        return file.endsWith(NAME);
    }

    /**
     * Reads the file. If there is none, creates it for a new writer without commits.
     *
     * @throws JournalException if it is corrupt
     */
    static CommitCounter open(Path directory) throws IOException {
        Path file = fileIn(directory);
        if (Files.notExists(file)) {
            DurableFile.replace(file, Arrays.copyOf(encode(new SecureRandom().nextLong(), 0), 2 * BLOCK_BYTES));
        }
        byte[] bytes = Files.readAllBytes(file);
        var blocks = ByteBuffer.wrap(bytes);
        return IntStream.of(0, BLOCK_BYTES)
                .filter(at -> bytes.length == 2 * BLOCK_BYTES && blocks.getInt(at + FIELD_BYTES) == checksum(bytes, at))
                .mapToObj(at -> new CommitCounter(file, blocks.getLong(at), blocks.getLong(at + Long.BYTES)))
                .max(Comparator.comparingLong(CommitCounter::commits))
                .orElseThrow(() -> JournalException.corrupt(
                        file.toString(), "it has no valid record", new CorruptDataException(file + " is invalid")));
    }

    Path file() {
        return file;
    }

    /** A random id, which distinguishes this node's row and sessions from those of other nodes in the database. */
    long writer() {
        return writer;
    }

    long commits() {
        return commits;
    }

    /** Counts one more commit, and returns when that is durable. */
    void increment() throws IOException {
        long next = commits + 1;
        try (var channel = FileChannel.open(file, WRITE, DSYNC)) {
            var bytes = ByteBuffer.wrap(encode(writer, next));
            while (bytes.hasRemaining()) {
                channel.write(bytes, (next % 2) * BLOCK_BYTES + bytes.position());
            }
        }
        commits = next;
    }

    private static byte[] encode(long writer, long commits) {
        var bytes = new byte[FIELD_BYTES + Integer.BYTES];
        var fields = ByteBuffer.wrap(bytes).putLong(writer).putLong(commits);
        fields.putInt(checksum(bytes, 0));
        return bytes;
    }

    private static int checksum(byte[] bytes, int at) {
        return Hashing.crc32c().hashBytes(bytes, at, FIELD_BYTES).asInt();
    }
}
