package io.aitta.platform.internals;

import static java.util.Objects.requireNonNull;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.common.CorruptDataException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.channels.FileLock;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import org.h2.store.fs.FileBaseDefault;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Makes H2's database file durable. H2 writes each commit as one <em>chunk</em> with an increasing version, and has
 * three weaknesses. It checks only the first and the last block of a chunk. It overwrites an unused chunk before the
 * chunk that replaced it is on disk. And if the newest state is corrupt, it silently uses an older state. This class
 * prevents data loss from these:
 *
 * <ul>
 *   <li>Every chunk has a checksum. The whole file is read once when it is opened. Incomplete chunks are hidden from
 *       H2, which starts from the newest complete one.
 *   <li>At any time, at most one chunk is not synced, and the file's header never names that chunk. A write that could
 *       break this rule syncs the file first. So a power failure can only destroy the newest chunk, which was not
 *       acknowledged yet.
 *   <li>Once a chunk is synced, the header is changed to name it, without another fsync. So a newest chunk that is
 *       corrupted later is not mistaken for a torn one, unless a power failure has also lost that header.
 *   <li>If H2 would continue from an older state than the newest complete one, or if the header names a newer one than
 *       exists, synced data is lost. Opening then fails with {@link CorruptDataException}, and nothing is written.
 *   <li>After a failed write or fsync, all later ones fail until the file is opened again: the kernel may have dropped
 *       the pages it could not write, so a later fsync that succeeds would prove nothing.
 *   <li>Opening writes the newest chunk again and syncs it: so the data that is read after a crash is durable before
 *       anyone acts on it.
 * </ul>
 *
 * <p>Thread-safe. Reads can run during a write.
 */
final class ChecksummedFile extends FileBaseDefault {
    /** Named after the journal, so that the log level of the journal applies to its file too. */
    private static final Logger LOG = LoggerFactory.getLogger("io.aitta.storage.journal.ChecksummedFile");

    private static final int SCAN_BYTES = 1 << 20;

    private final String name;
    private final FileChannel file;

    // The file positions of the complete chunks that were found when the file was opened. Null once H2 has written its
    // first chunk, which ends the recovery.
    private volatile @Nullable Set<Long> wholeChunks = new HashSet<>();

    @GuardedBy("this")
    private @Nullable ByteBuffer presentedHeader;

    private long newestPosition;
    private ChunkChecksum.@Nullable Header newest;

    /** The highest version of the chunks that were found incomplete. */
    private long newestIncomplete;

    /** The chunk that was written since the last fsync; null if there is none. */
    @GuardedBy("this")
    private ChunkChecksum.@Nullable Header unsyncedChunk;

    @GuardedBy("this")
    private long unsyncedPosition;

    @GuardedBy("this")
    private boolean unsynced;

    private @Nullable IOException failure;

    ChecksummedFile(String name, FileChannel file) {
        this.name = name;
        this.file = file;
    }

    @Override
    public FileLock tryLock(long position, long size, boolean shared) throws IOException {
        FileLock lock = file.tryLock(position, size, shared);
        if (lock != null && !shared) {
            recover();
        } else if (lock != null) {
            // The file was opened for reading. H2 sees only complete chunks, and nothing is written.
            lookForNewest();
        }
        return lock;
    }

    private void recover() throws IOException {
        var found = lookForNewest();
        if (found == null) {
            return;
        }
        if (newestIncomplete > found.version()) {
            LOG.warn(
                    "Dropping an incomplete write (version {}) of {}. It is not recorded as synced, as after a crash"
                            + " before its fsync; such a write was never acknowledged",
                    newestIncomplete,
                    name);
        }
        ByteBuffer chunk = ByteBuffer.allocate(found.blocks() * ChunkChecksum.BLOCK);
        readFully(chunk, newestPosition);
        writeFully(chunk.flip(), newestPosition);
        file.force(false);
    }

    /**
     * Reads a whole H2 file, and returns the version of its newest chunk.
     *
     * @return 0 if the file has no chunk
     * @throws CorruptDataException if the header cannot be read, or if it names a chunk that is not complete
     */
    static long newestVersion(Path path) throws IOException {
        try (var file = FileChannel.open(path, StandardOpenOption.READ)) {
            var found = new ChecksummedFile(path.toString(), file).lookForNewest();
            return found == null ? 0 : found.version();
        }
    }

    /** Scans the file, and returns the header of its newest complete chunk; null if the file has no such chunk. */
    private synchronized ChunkChecksum.@Nullable Header lookForNewest() throws IOException {
        if (file.size() < 2L * ChunkChecksum.BLOCK) {
            return null;
        }
        scan();
        byte[] header = new byte[2 * ChunkChecksum.BLOCK];
        readFully(ByteBuffer.wrap(header), 0);
        Map<String, String> fileHeader = ChunkChecksum.fileHeader(header);
        if (fileHeader == null) {
            throw new CorruptDataException("its header is not readable");
        }
        long named = ChunkChecksum.versionOf(fileHeader);
        if (named > 0 && (newest == null || newest.version() < named)) {
            throw new CorruptDataException("version " + named + " was written to it, the newest that is still whole is "
                    + (newest == null ? "none" : newest.version()));
        }
        if (newest == null) {
            return null;
        }
        presentedHeader = ChunkChecksum.fileHeaderNaming(header, newest, newestPosition / ChunkChecksum.BLOCK);
        return newest;
    }

    private void scan() throws IOException {
        long size = file.size();
        ByteBuffer window = ByteBuffer.allocate(SCAN_BYTES);
        long windowStart = -1;
        long position = 2L * ChunkChecksum.BLOCK;
        while (position + ChunkChecksum.BLOCK <= size) {
            if (windowStart < 0 || position + ChunkChecksum.BLOCK > windowStart + window.limit()) {
                windowStart = position;
                window.clear().limit((int) Math.min(SCAN_BYTES, size - position));
                readFully(window, position);
                window.flip();
            }
            window.position((int) (position - windowStart));
            ChunkChecksum.Header header = ChunkChecksum.header(window);
            long length = header == null ? 0 : (long) header.blocks() * ChunkChecksum.BLOCK;
            if (header != null
                    && position + length <= size
                    && length <= Integer.MAX_VALUE
                    && isWhole(position, (int) length)) {
                requireNonNull(wholeChunks, "the recovery has ended").add(position);
                if (newest == null || header.version() > newest.version()) {
                    newest = header;
                    newestPosition = position;
                }
                position += length;
            } else {
                newestIncomplete = Math.max(newestIncomplete, header == null ? 0 : header.version());
                position += ChunkChecksum.BLOCK;
            }
        }
    }

    private boolean isWhole(long position, int length) throws IOException {
        ByteBuffer chunk = ByteBuffer.allocate(length);
        readFully(chunk, position);
        return ChunkChecksum.isWhole(chunk.flip());
    }

    @Override
    @SuppressWarnings("UnsynchronizedOverridesSynchronized") // Reads must not wait for a write.
    public int read(ByteBuffer destination, long position) throws IOException {
        if (wholeChunks == null) {
            return file.read(destination, position);
        }
        return readWhileRecovering(destination, position);
    }

    private synchronized int readWhileRecovering(ByteBuffer destination, long position) throws IOException {
        int start = destination.position();
        boolean looksAtChunk =
                destination.remaining() == ChunkChecksum.HEADER_READ && position % ChunkChecksum.BLOCK == 0;
        int length = file.read(destination, position);
        Set<Long> whole = wholeChunks;
        if (whole != null && length > 0) {
            if (presentedHeader != null && position == 0) {
                destination.put(start, presentedHeader, 0, Math.min(length, presentedHeader.limit()));
            } else if (looksAtChunk && !whole.contains(position)) {
                ByteBuffer seen = destination.duplicate();
                seen.flip().position(start);
                if (ChunkChecksum.startsChunk(seen)) {
                    destination.put(start, new byte[length]);
                }
            }
        }
        return length;
    }

    @Override
    public synchronized int write(ByteBuffer source, long position) throws IOException {
        rejectAfterFailure();
        int length = source.remaining();
        boolean newChunk = ChunkChecksum.startsChunk(source) && !ChunkChecksum.hasChecksum(source);
        if (newChunk) {
            endRecovery(ChunkChecksum.header(source));
        }
        if (newChunk || position == 0) {
            force(false);
        }
        if (newChunk) {
            ChunkChecksum.addChecksum(source);
            unsyncedChunk = ChunkChecksum.header(source);
            unsyncedPosition = position;
        }
        try {
            unsynced = true;
            writeFully(source, position);
            return length;
        } catch (IOException e) {
            throw failed("writing to", e);
        }
    }

    @GuardedBy("this")
    private void endRecovery(ChunkChecksum.@Nullable Header next) throws IOException {
        if (wholeChunks == null) {
            return;
        }
        if (newest != null && next != null && next.version() <= newest.version()) {
            failure = new CorruptDataException(
                    "a part of version " + newest.version() + " that was written to it before is missing or corrupt");
            throw failure;
        }
        wholeChunks = null;
        presentedHeader = null;
    }

    @Override
    public synchronized void force(boolean metaData) throws IOException {
        rejectAfterFailure();
        if (!unsynced) {
            return;
        }
        try {
            // Timestamps need not be synced. force(false) still syncs the file length.
            file.force(false);
            unsynced = false;
            if (unsyncedChunk != null) {
                nameInHeader(unsyncedChunk, unsyncedPosition);
                unsyncedChunk = null;
            }
        } catch (IOException e) {
            throw failed("syncing", e);
        }
    }

    private void nameInHeader(ChunkChecksum.Header chunk, long position) throws IOException {
        byte[] old = new byte[2 * ChunkChecksum.BLOCK];
        readFully(ByteBuffer.wrap(old), 0);
        ByteBuffer header = ChunkChecksum.fileHeaderNaming(old, chunk, position / ChunkChecksum.BLOCK);
        if (header == null) {
            throw new CorruptDataException("its header is not readable");
        }
        writeFully(header, 0);
    }

    @Override
    protected synchronized void implTruncate(long size) throws IOException {
        force(false);
        try {
            unsynced = true;
            file.truncate(size);
        } catch (IOException e) {
            throw failed("truncating", e);
        }
    }

    private void rejectAfterFailure() throws IOException {
        if (failure != null) {
            throw new IOException("journal file " + name + " is not used any more: " + failure.getMessage(), failure);
        }
    }

    private IOException failed(String doing, IOException cause) {
        failure = new IOException(doing + " " + name + " failed: " + cause.getMessage(), cause);
        return failure;
    }

    @Override
    public long size() throws IOException {
        return file.size();
    }

    @Override
    protected void implCloseChannel() throws IOException {
        file.close();
    }

    @Override
    public String toString() {
        return name;
    }

    private void readFully(ByteBuffer destination, long position) throws IOException {
        long at = position;
        while (destination.hasRemaining()) {
            int n = file.read(destination, at);
            if (n < 0) {
                throw new IOException(name + " ends at " + at);
            }
            at += n;
        }
    }

    private void writeFully(ByteBuffer source, long position) throws IOException {
        long at = position;
        while (source.hasRemaining()) {
            at += file.write(source, at);
        }
    }
}
