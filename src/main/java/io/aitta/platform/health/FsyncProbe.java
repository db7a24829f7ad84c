package io.aitta.platform.health;

import com.google.common.primitives.Ints;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Measures once a second how long a disk takes to fsync one block. The journal's own fsyncs are unsuitable: they depend
 * on the traffic, and an idle node would never learn that its disk has recovered. Uses its own thread, which may hang
 * with the disk. Thread-safe.
 */
public final class FsyncProbe implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(FsyncProbe.class);

    private static final String FILE = "fsync-probe";
    private static final int BLOCK_BYTES = 4_096;
    private static final long PERIOD_NANOS = TimeUnit.SECONDS.toNanos(1);

    private final Path file;
    private final Thread thread = new Thread(this::run, "aitta-fsync-probe");
    private volatile boolean isClosed;
    private volatile int lastMillis;

    /** The {@link System#nanoTime} at which the fsync in progress started; null if there is none. */
    private volatile @Nullable Long syncingSinceNanos;

    /** Starts measuring the disk of an existing directory. */
    public FsyncProbe(Path directory) {
        file = directory.resolve(FILE);
        thread.setDaemon(true);
        thread.start();
    }

    /**
     * The duration of the last fsync in milliseconds, or of the fsync in progress if that has taken longer already. At
     * least 1, or 0 if unknown.
     */
    public int millis() {
        long now = System.nanoTime();
        Long since = syncingSinceNanos;
        return Math.max(lastMillis, since == null ? 0 : Ints.saturatedCast(TimeUnit.NANOSECONDS.toMillis(now - since)));
    }

    private void run() {
        try (var channel = FileChannel.open(file, StandardOpenOption.CREATE, StandardOpenOption.WRITE)) {
            while (!isClosed) {
                long next = System.nanoTime() + PERIOD_NANOS;
                lastMillis = measure(channel);
                syncingSinceNanos = null;
                LockSupport.parkNanos(next - System.nanoTime());
            }
        } catch (IOException e) {
            log.warn(
                    "A slow disk will go unnoticed until the next start, because {} cannot be opened: {}",
                    file,
                    e.toString());
        }
    }

    private int measure(FileChannel channel) {
        try {
            channel.write(ByteBuffer.allocate(BLOCK_BYTES), 0);
            long begun = System.nanoTime();
            syncingSinceNanos = begun;
            channel.force(false);
            return (int) Math.max(1, TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - begun));
        } catch (IOException e) {
            // The disk is full or has failed. The journal reports that; it is not slowness.
            log.debug("{} cannot be written", file, e);
            return 0;
        }
    }

    /** Does not wait for the thread, because it may hang. */
    @Override
    public void close() {
        isClosed = true;
        LockSupport.unpark(thread);
    }
}
