package io.aitta.partition.transport;

import com.google.common.io.ByteStreams;
import io.aitta.common.NodeId;
import io.aitta.health.Heartbeat;
import io.aitta.storage.rocksdb.DiskSpace;
import java.io.DataOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.List;

/** The bytes that a node writes to its peer connections, by the real encoders. Without TCP's and TLS's overhead. */
public final class WireSizes {
    private static final long WALL_MILLIS = 1_800_000_000_000L;

    private interface Frames {
        void writeTo(DataOutputStream out) throws IOException;
    }

    private WireSizes() {}

    public static int of(Heartbeat heartbeat) {
        return size(out -> PeerFrames.writeHeartbeat(out, PeerCodec.encode(heartbeat)));
    }

    public static int of(NodeId from, NodeId to, List<MessageBatch.Envelope> envelopes) {
        var batch = new MessageBatch(from, to, WALL_MILLIS, 1, 1, DiskSpace.ENOUGH, envelopes);
        return size(out -> PeerFrames.write(out, PeerFrames.Type.BATCH, PeerCodec.encode(batch)));
    }

    /**
     * What an idle node sends to one peer each second: heartbeats, the keep-alives of both data connections, and an empty
     * batch with its clock and disk space.
     */
    public static double idleBytesPerSecond(NodeId from, NodeId to, Heartbeat heartbeat) {
        int keepAlive = size(out -> PeerFrames.pad(out, PeerFrames.HEARTBEAT_PADDING));
        return of(heartbeat) * 1e9 / OutboundConnection.HEARTBEAT_NANOS
                + 2 * keepAlive * 1e9 / DataConnection.KEEP_ALIVE_NANOS
                + of(from, to, List.of());
    }

    private static int size(Frames frames) {
        try (var out = new DataOutputStream(ByteStreams.nullOutputStream())) {
            frames.writeTo(out);
            return out.size();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
