package io.aitta.transfer.redis;

import com.google.common.io.CountingInputStream;
import com.google.protobuf.ByteString;
import io.aitta.kv.rdb.RdbFile;
import io.aitta.kv.types.Element;
import io.aitta.proto.v1.RedisReply;
import java.io.BufferedInputStream;
import java.io.DataInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;

/**
 * A connection on which Redis treats this process as a replica (PSYNC). A thread spools whatever arrives to a temporary
 * file, so that Redis neither keeps its fork nor buffers changes while the Aitta cluster is slower than Redis. Not
 * thread-safe.
 *
 * <p>The library redis-replicator is not used. It only logs the commands that it does not know, acknowledges what it has
 * read rather than what is applied, and would be a second decoder of RDB.
 */
final class ReplicationLink implements AutoCloseable {
    /** The replication id that asks for a snapshot. */
    static final String NO_HISTORY = "?";

    private static final int BUFFER_BYTES = 64 << 10;
    private static final int POLL_MILLIS = 50;
    private static final Duration HEARTBEAT = Duration.ofSeconds(1);

    /**
     * How long Redis may be silent before the link counts as broken. This is the default repl-timeout of Redis, which
     * sends a PING every 10 s.
     */
    private static final Duration SILENCE = Duration.ofSeconds(60);

    /**
     * The newest Valkey whose snapshots {@link RdbFile} reads. A replica that names no version gets the format of Redis 7.2,
     * and is disconnected if a key does not fit that format.
     */
    private static final String VALKEY_VERSION = "9.1.0";

    private static final String END_MARK = "$EOF:";

    private final Socket socket;
    private final Spool spool;
    private final CountingInputStream in;

    @SuppressWarnings("NullAway.Init") // Set by attach().
    private String replicationId;

    private boolean hasSnapshot;
    private long offset;
    private volatile long acknowledged;

    ReplicationLink(RedisAddress address, Path spoolDirectory) throws IOException {
        spool = new Spool(spoolDirectory);
        in = new CountingInputStream(new BufferedInputStream(spool, BUFFER_BYTES));
        try {
            socket = address.openSocket();
        } catch (IOException | RuntimeException e) {
            spool.close();
            throw e;
        }
    }

    /** Asks for the changes after an offset. If Redis does not have them, it {@link #hasSnapshot sends a snapshot}. */
    void attach(String knownId, long knownOffset) throws IOException {
        send("REPLCONF", "capa", "eof", "capa", "psync2");
        // Redis rejects a PSYNC that is pipelined.
        status(socket.getInputStream());
        send("REPLCONF", "version", VALKEY_VERSION);
        // The reply is an error unless the server is Valkey 8 or later.
        Resp.read(socket.getInputStream());
        send("PSYNC", knownId, knownOffset + 1);
        var receiver = new Thread(this::receive, "aitta-redis-replica");
        receiver.setDaemon(true);
        receiver.start();
        String[] reply = status(in).split(" ");
        hasSnapshot = reply[0].equals("FULLRESYNC");
        replicationId = reply.length > 1 ? reply[1] : knownId;
        offset = hasSnapshot ? Long.parseLong(reply[2]) : knownOffset;
    }

    private static String status(InputStream in) throws IOException {
        var reply = Resp.read(in);
        if (reply.getKind() != RedisReply.Kind.STATUS) {
            throw new IOException(
                    "Redis rejects replication: " + reply.getText().toStringUtf8());
        }
        return reply.getText().toStringUtf8();
    }

    boolean hasSnapshot() {
        return hasSnapshot;
    }

    /** The id of the replication history that offsets refer to. A failover or a restart of Redis changes it. */
    String replicationId() {
        return replicationId;
    }

    /** The replication offset, in bytes, after the snapshot or after the last command that was read. */
    long offset() {
        return offset;
    }

    /**
     * Reads the snapshot with {@link RdbFile#read}, and checks that it ends where Redis has announced. Redis announces
     * either the size, or a marker that will follow the last byte.
     */
    int readSnapshot(RdbFile.Visitor visitor) throws IOException {
        String header = Resp.line(in);
        long start = in.getCount();
        int database = RdbFile.read(new DataInputStream(in), visitor);
        String end = header.startsWith(END_MARK)
                ? END_MARK + new String(in.readNBytes(header.length() - END_MARK.length()), StandardCharsets.US_ASCII)
                : "$" + (in.getCount() - start);
        if (!end.equals(header)) {
            throw new IllegalArgumentException("it does not end where Redis has announced");
        }
        return database;
    }

    /** Returns whether a command has begun to arrive, after waiting at most this long. */
    boolean awaitCommand(long millis) throws IOException {
        return in.available() > 0 || spool.await(millis);
    }

    List<ByteString> readCommand() throws IOException {
        long start = in.getCount();
        var command = Resp.read(in).getElementsList();
        if (command.isEmpty()) {
            throw new IOException("the replication stream has a message that is not a command");
        }
        offset += in.getCount() - start;
        return command.stream().map(RedisReply::getText).toList();
    }

    /** Tells Redis up to which offset its changes are applied. Redis uses this for INFO and WAIT. */
    void acknowledge(long appliedOffset) {
        acknowledged = appliedOffset;
    }

    private void receive() {
        var buffer = new byte[BUFFER_BYTES];
        long heardNanos = System.nanoTime();
        long toldNanos = heardNanos;
        long told = 0;
        try {
            socket.setSoTimeout(POLL_MILLIS);
            while (System.nanoTime() - heardNanos < SILENCE.toNanos()) {
                if (receiveSome(buffer)) {
                    heardNanos = System.nanoTime();
                }
                if (acknowledged != told || System.nanoTime() - toldNanos > HEARTBEAT.toNanos()) {
                    told = acknowledged;
                    toldNanos = System.nanoTime();
                    send("REPLCONF", "ACK", told);
                }
            }
            spool.end(new IOException("Redis has sent nothing for " + SILENCE.toSeconds() + " s"));
        } catch (IOException e) {
            spool.end(e);
        }
    }

    private boolean receiveSome(byte[] buffer) throws IOException {
        try {
            int count = socket.getInputStream().read(buffer);
            if (count < 0) {
                throw new EOFException("Redis has closed the connection");
            }
            spool.append(ByteBuffer.wrap(buffer, 0, count));
            return true;
        } catch (SocketTimeoutException idle) {
            return false;
        }
    }

    private void send(Object... command) throws IOException {
        Resp.write(socket.getOutputStream(), Element.of(command).items());
    }

    @Override
    public void close() throws IOException {
        try (spool) {
            socket.close();
        }
    }
}
