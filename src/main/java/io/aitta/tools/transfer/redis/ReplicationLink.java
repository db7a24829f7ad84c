package io.aitta.tools.transfer.redis;

import com.google.common.io.CountingInputStream;
import com.google.protobuf.ByteString;
import io.aitta.kv.types.Element;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.rdb.RdbFile;
import java.io.Closeable;
import java.io.DataInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;

/**
 * A connection on which Redis treats this process as a replica (PSYNC), but as one that nobody relies on. It always
 * acknowledges offset 0, so FAILOVER does not choose it, and WAIT does not count it. Not thread-safe.
 *
 * <p>The library redis-replicator is not used. It only logs the commands that it does not know, acknowledges what it has
 * read, and would be a second decoder of RDB.
 */
final class ReplicationLink implements Closeable {
    private static final String NO_HISTORY = "?";

    /**
     * The address under which Redis lists this replica. Sentinel reads the first port in that line of INFO, and ignores a
     * replica whose port is invalid. It would otherwise remember the import as a replica that is down, for ever. Clients
     * that discover replicas still find the port 0 that Redis appends.
     */
    private static final String ANNOUNCED_ADDRESS = "aitta-import.invalid,port=-1";

    /**
     * The newest Valkey whose snapshots {@link RdbFile} reads. A replica that names no version gets the format of Redis 7.2,
     * and is disconnected if a key does not fit that format.
     */
    private static final String SNAPSHOT_VERSION = "9.1.0";

    /**
     * The version that the link names once the format of its snapshot is decided. In Valkey, CLUSTER SETSLOT waits until
     * each replica of a later version has acknowledged it, and fails otherwise.
     */
    private static final String STREAM_VERSION = "7.2.0";

    private static final String END_MARK = "$EOF:";

    private final ImportHost.Feed feed;
    private final CountingInputStream in;
    private final List<ByteString> heartbeat;
    private final String replicationId;
    private final boolean hasSnapshot;
    private long offset;

    /** How a server will behave differently while a link is open, each as the predicate of a sentence. */
    static List<String> effectsOn(RedisInfo server) {
        var effects = new ArrayList<String>();
        if (server.isReplica()) {
            return effects;
        }
        if (server.has("min_slaves_good_slaves")) {
            effects.add("will count the import as one of its min-replicas-to-write, so it will accept writes with one"
                    + " real replica fewer"
                    + (server.isClusterNode() ? "" : "; to avoid that, give the URL of a replica"));
        }
        boolean hasRealReplica = server.fields().values().stream()
                .anyMatch(value -> value.startsWith("ip=") && !value.contains(ANNOUNCED_ADDRESS));
        if (!server.isClusterNode() && server.has("master_failover_state") && !hasRealReplica) {
            effects.add("has no replica, but will not reject FAILOVER while the import is attached; that command would"
                    + " pause writes until its TIMEOUT or FAILOVER ABORT");
        }
        return effects;
    }

    /** Asks for a snapshot, and the changes after it. */
    static ReplicationLink withSnapshot(ImportHost host, RedisAddress server) throws IOException {
        return after(host, server, NO_HISTORY, -2);
    }

    /** Asks for the changes after an offset. If Redis does not have them, it {@link #hasSnapshot sends a snapshot}. */
    static ReplicationLink after(ImportHost host, RedisAddress server, String knownId, long knownOffset)
            throws IOException {
        var feed = host.openFeed(server);
        try {
            return new ReplicationLink(feed, knownId, knownOffset);
        } catch (IOException | RuntimeException e) {
            feed.close();
            throw e;
        }
    }

    /** Each command waits for its reply, because Redis rejects a PSYNC that is pipelined. */
    private ReplicationLink(ImportHost.Feed feed, String knownId, long knownOffset) throws IOException {
        this.feed = feed;
        in = new CountingInputStream(feed.in());
        feed.send(Element.of("REPLCONF", "capa", "eof", "capa", "psync2").items());
        status(in);
        feed.send(Element.of("REPLCONF", "ip-address", ANNOUNCED_ADDRESS).items());
        Resp.read(in);
        boolean hasVersion = false;
        if (knownId.equals(NO_HISTORY)) {
            feed.send(Element.of("REPLCONF", "version", SNAPSHOT_VERSION).items());
            // The reply is an error unless the server is Valkey 8 or later.
            hasVersion = Resp.read(in).getKind() == RedisReply.Kind.STATUS;
        }
        feed.send(Element.of("PSYNC", knownId, knownOffset + 1).items());
        String[] reply = status(in).split(" ");
        hasSnapshot = reply[0].equals("FULLRESYNC");
        replicationId = reply.length > 1 ? reply[1] : knownId;
        offset = hasSnapshot ? Long.parseLong(reply[2]) : knownOffset;
        // Valkey disconnects a replica whose command has a reply. A REPLCONF that ends with ACK has none.
        heartbeat = hasVersion
                ? Element.of("REPLCONF", "version", STREAM_VERSION, "ACK", 0).items()
                : Element.of("REPLCONF", "ACK", 0).items();
        feed.repeat(heartbeat);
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
        // After a diskless transfer, Redis holds back the changes until the next acknowledgement.
        feed.repeat(heartbeat);
        return database;
    }

    /** Returns whether a command has begun to arrive, after waiting at most this long. */
    boolean awaitCommand(long millis) throws IOException {
        return feed.await(millis);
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

    @Override
    public void close() throws IOException {
        feed.close();
    }
}
