package io.aitta.partition.replica.snapshot;

import io.aitta.common.NodeId;
import java.util.Map;
import java.util.OptionalLong;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import java.util.function.Predicate;

/** The peers to which a primary sends or has sent a snapshot, until they have caught up. Usually empty. Thread-safe. */
public final class SnapshotReceivers {
    /** @param match the last index that the peer has acknowledged; empty while the peer needs a snapshot */
    public record Progress(OutgoingSnapshot snapshot, OptionalLong match) {}

    private final Map<NodeId, Progress> peers = new ConcurrentHashMap<>(0);

    public boolean isEmpty() {
        return peers.isEmpty();
    }

    public Map<NodeId, Progress> all() {
        return Map.copyOf(peers);
    }

    /** Called for each chunk that is sent. */
    public void sent(NodeId peer, OutgoingSnapshot snapshot) {
        peers.compute(
                peer, (node, before) -> new Progress(snapshot, before == null ? OptionalLong.empty() : before.match()));
    }

    /** Called after each step of the replica. */
    public void update(Function<NodeId, OptionalLong> matchOf) {
        peers.replaceAll((peer, before) -> new Progress(before.snapshot(), matchOf.apply(peer)));
    }

    public void forget(Predicate<NodeId> which) {
        peers.keySet().removeIf(which);
    }
}
