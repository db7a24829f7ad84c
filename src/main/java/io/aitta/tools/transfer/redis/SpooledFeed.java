package io.aitta.tools.transfer.redis;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.aitta.tools.transfer.Spool;
import java.io.BufferedInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.io.InterruptedIOException;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * A socket whose thread writes whatever arrives to a temporary file, so that Redis neither keeps its fork nor buffers
 * changes while the Aitta cluster is slower than Redis.
 */
final class SpooledFeed implements ImportHost.Feed {
    private static final int BUFFER_BYTES = 64 << 10;
    private static final int POLL_MILLIS = 50;
    private static final Duration HEARTBEAT = Duration.ofSeconds(1);

    /**
     * How long Redis may be silent before the link counts as broken. This is the default repl-timeout of Redis, which
     * sends a PING every 10 s.
     */
    private static final Duration SILENCE = Duration.ofSeconds(60);

    private final Socket socket;
    private final Path directory;
    private final Backlog backlog;
    private final InputStream in;
    private volatile @Nullable List<ByteString> heartbeat;

    private SpooledFeed(Socket socket, Path directory) throws IOException {
        this.socket = socket;
        this.directory = directory;
        backlog = new Backlog(new Spool(Files.createTempFile(directory, "aitta-", ".spool")));
        in = new BufferedInputStream(backlog, BUFFER_BYTES);
    }

    /** @param directory where the temporary file is created */
    static SpooledFeed start(Socket socket, Path directory) throws IOException {
        var feed = new SpooledFeed(socket, directory);
        var receiver = new Thread(feed::receive, "aitta-redis-replica");
        receiver.setDaemon(true);
        receiver.start();
        return feed;
    }

    @Override
    public InputStream in() {
        return in;
    }

    @Override
    public boolean await(long millis) throws IOException {
        return in.available() > 0 || backlog.await(millis);
    }

    @Override
    public synchronized void send(List<ByteString> command) throws IOException {
        Resp.write(socket.getOutputStream(), command);
    }

    @Override
    public void repeat(List<ByteString> command) {
        heartbeat = command;
        try {
            send(command);
        } catch (IOException broken) {
            // The reader learns of it after the bytes that have arrived.
        }
    }

    /** Closes the socket at the end, because Redis would otherwise buffer what is no longer read. */
    private void receive() {
        var buffer = new byte[BUFFER_BYTES];
        long heardNanos = System.nanoTime();
        long toldNanos = heardNanos;
        try (socket) {
            socket.setSoTimeout(POLL_MILLIS);
            while (System.nanoTime() - heardNanos < SILENCE.toNanos()) {
                if (receiveSome(buffer)) {
                    heardNanos = System.nanoTime();
                }
                var command = heartbeat;
                if (command != null && System.nanoTime() - toldNanos > HEARTBEAT.toNanos()) {
                    toldNanos = System.nanoTime();
                    repeat(command);
                }
            }
            backlog.end(new IOException("Redis has sent nothing for " + SILENCE.toSeconds() + " s"));
        } catch (IOException e) {
            backlog.end(e);
        }
    }

    private boolean receiveSome(byte[] buffer) throws IOException {
        int count;
        try {
            count = socket.getInputStream().read(buffer);
        } catch (SocketTimeoutException idle) {
            return false;
        }
        if (count < 0) {
            throw new EOFException("Redis has closed the connection");
        }
        try {
            backlog.append(ByteBuffer.wrap(buffer, 0, count));
        } catch (IOException e) {
            throw new IOException("what Redis sends cannot be kept in '" + directory + "': " + e.getMessage());
        }
        return true;
    }

    @Override
    public void close() throws IOException {
        try (backlog) {
            socket.close();
        }
    }

    /** The bytes that have arrived and are not read yet. The spool is cleared whenever the reader has caught up. */
    private static final class Backlog extends InputStream {
        private final Spool spool;

        @GuardedBy("this")
        private long readPosition;

        /** The exception that the reader gets after the last byte; null while more bytes may come. */
        @GuardedBy("this")
        private @Nullable IOException end;

        Backlog(Spool spool) {
            this.spool = spool;
        }

        synchronized void append(ByteBuffer bytes) throws IOException {
            spool.append(bytes);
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
            return readPosition < spool.size() || end != null;
        }

        @Override
        public synchronized int read(byte[] buffer, int from, int length) throws IOException {
            while (!isReadable()) {
                await(Long.MAX_VALUE);
            }
            if (readPosition == spool.size()) {
                throw end;
            }
            int count = (int) Math.min(length, spool.size() - readPosition);
            spool.read(readPosition, ByteBuffer.wrap(buffer, from, count));
            readPosition += count;
            if (readPosition == spool.size()) {
                spool.clear();
                readPosition = 0;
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
            spool.close();
        }
    }
}
