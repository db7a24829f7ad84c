package io.aitta.transfer.redis;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.io.InputStream;
import java.io.InterruptedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import org.jspecify.annotations.Nullable;

/**
 * A pipe through a temporary file, whose writer never waits for its reader. The file is truncated whenever the reader
 * has caught up. Thread-safe.
 */
final class Spool extends InputStream {
    private final FileChannel file;

    @GuardedBy("this")
    private long readPosition;

    @GuardedBy("this")
    private long writePosition;

    /** The exception that the reader gets after the last byte; null while more bytes may come. */
    @GuardedBy("this")
    private @Nullable IOException end;

    Spool(Path directory) throws IOException {
        file = FileChannel.open(
                Files.createTempFile(directory, "aitta-", ".spool"),
                StandardOpenOption.READ,
                StandardOpenOption.WRITE,
                StandardOpenOption.DELETE_ON_CLOSE);
    }

    synchronized void append(ByteBuffer bytes) throws IOException {
        while (bytes.hasRemaining()) {
            writePosition += file.write(bytes, writePosition);
        }
        notifyAll();
    }

    synchronized void end(IOException reason) {
        end = reason;
        notifyAll();
    }

    /** Returns whether a read would not block, after waiting at most this long for that. */
    @SuppressWarnings("WaitNotInLoop") // A spurious wakeup only shortens the wait.
    synchronized boolean await(long millis) throws InterruptedIOException {
        try {
            if (millis > 0 && !isReadable()) {
                wait(millis);
            }
            return isReadable();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException("interrupted");
        }
    }

    @GuardedBy("this")
    private boolean isReadable() {
        return readPosition < writePosition || end != null;
    }

    @Override
    public synchronized int read(byte[] buffer, int from, int length) throws IOException {
        while (!isReadable()) {
            await(Long.MAX_VALUE);
        }
        if (readPosition == writePosition) {
            throw end;
        }
        int count = file.read(ByteBuffer.wrap(buffer, from, length), readPosition);
        readPosition += count;
        if (readPosition == writePosition) {
            file.truncate(0);
            readPosition = 0;
            writePosition = 0;
        }
        return count;
    }

    @Override
    public int read() throws IOException {
        var one = new byte[1];
        read(one, 0, 1);
        return one[0] & 0xff;
    }

    @Override
    public void close() throws IOException {
        file.close();
    }
}
