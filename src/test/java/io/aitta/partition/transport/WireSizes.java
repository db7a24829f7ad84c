package io.aitta.partition.transport;

import com.google.protobuf.ByteString;
import io.aitta.common.NodeId;
import io.aitta.platform.health.Heartbeat;
import io.aitta.platform.time.NodeClock;
import io.aitta.storage.rocksdb.DiskSpace;
import java.util.List;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** The bytes that a node writes to its peer connections, by the real encoders. Without TCP's and TLS's overhead. */
public final class WireSizes {
    private static final long WALL_MILLIS = 1_800_000_000_000L;

    private WireSizes() {}

    /** Not the first heartbeat of its connection. The padding hides a change of up to a hundred reachable nodes. */
    public static int of(Heartbeat heartbeat) {
        return PeerFrames.heartbeat(heartbeat, heartbeat, 1).size();
    }

    public static int of(NodeId from, NodeId to, List<MessageBatch.Envelope> envelopes) {
        var batch =
                new MessageBatch(from, to, new NodeClock.Reading(WALL_MILLIS, 0), 1, 1, DiskSpace.ENOUGH, envelopes);
        return PeerFrames.frame(PeerFrames.Type.BATCH, PeerCodec.encode(batch)).size();
    }

    /**
     * What an idle node sends to one peer each second: heartbeats, the keep-alives of both data connections, and an empty
     * batch with its clock and disk space. The frames are as large as those of a node with this many peers, on average.
     */
    public static double idleBytesPerSecond(NodeId from, NodeId to, Heartbeat heartbeat, int peers) {
        return meanSize(() -> PeerFrames.heartbeat(heartbeat, heartbeat, peers))
                        * 1e9
                        / OutboundConnection.HEARTBEAT_NANOS
                + 2 * meanSize(() -> PeerFrames.keepAlive(peers)) * 1e9 / DataConnection.KEEP_ALIVE_NANOS
                + of(from, to, List.of());
    }

    private static double meanSize(Supplier<ByteString> frames) {
        return Stream.generate(frames).limit(5_000).collect(Collectors.averagingInt(ByteString::size));
    }
}
