package io.aitta.redis.pubsub;

import io.aitta.common.NodeId;
import io.aitta.proto.record.v1.BroadcastBatch;
import io.aitta.proto.record.v1.MissedPublications;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Set;
import java.util.function.Supplier;

/**
 * Decides whether this node may have missed publications. It learns that in three ways:
 *
 * <ol>
 *   <li>A batch says that its sender has sent more publications than this node has counted.
 *   <li>Another node passes that count on, because the sender may be cut off from this node, or gone. A publication
 *       succeeds only once half of the nodes know who has missed it.
 *   <li>A node has restarted while this node was out of contact with half of the nodes. All that knew may have forgotten.
 * </ol>
 *
 * <p>If those nodes never return, {@code IsolationCheck} disconnects the subscribers. Thread-safe.
 */
final class Gaps {
    /** Far more than a cluster has nodes. A sender that is forgotten causes a false gap, but hides none. */
    private static final int MAX_SENDERS = 4_096;

    private record Sender(NodeId node, long process) {}

    /**
     * @param sequence the sequence number of the last batch that was delivered
     * @param published the number of the sender's publications that were delivered, or reported as a gap
     */
    private record Received(long sequence, long published) {
        static final Received NOTHING = new Received(0, 0);
    }

    enum Arrival {
        IN_ORDER,
        AFTER_GAP,
        /** The sender timed out on the batch, and a later batch has overtaken it, which reported the gap. */
        LATE
    }

    /** In access order. It includes former processes, because their counts may still be passed on. */
    private final LinkedHashMap<Sender, Received> received = new LinkedHashMap<>(16, 0.75f, true);

    private final Map<NodeId, Long> processes = new HashMap<>();

    /** The nodes that have sent no batch since this node lost contact with them. */
    private final Set<NodeId> outOfContact = new HashSet<>();

    synchronized void lostContact(NodeId node) {
        outOfContact.add(node);
    }

    synchronized boolean isOutOfContact(NodeId node) {
        return outOfContact.contains(node);
    }

    /**
     * Records a batch.
     *
     * @param publications the number of its publications
     * @param electorate the nodes that count for a majority
     */
    synchronized Arrival arrived(
            NodeId from, BroadcastBatch batch, long publications, Supplier<Set<NodeId>> electorate) {
        var sender = new Sender(from, batch.getProcess());
        var last = received.getOrDefault(sender, Received.NOTHING);
        if (batch.getSequence() <= last.sequence()) {
            return Arrival.LATE;
        }
        remember(sender, new Received(batch.getSequence(), batch.getPublished() + publications));
        Long before = processes.put(from, batch.getProcess());
        boolean mayBeForgotten = false;
        if (before != null && before != batch.getProcess()) {
            outOfContact.add(from);
            mayBeForgotten = isHalf(outOfContact, electorate.get());
        }
        outOfContact.remove(from);
        return mayBeForgotten || batch.getPublished() > last.published() ? Arrival.AFTER_GAP : Arrival.IN_ORDER;
    }

    /** Records a count that concerns this node, and returns whether it reveals a new gap. */
    synchronized boolean reveals(MissedPublications missed) {
        var sender = new Sender(new NodeId(missed.getSender()), missed.getSenderProcess());
        var last = received.getOrDefault(sender, Received.NOTHING);
        if (missed.getPublished() <= last.published()) {
            return false;
        }
        remember(sender, new Received(last.sequence(), missed.getPublished()));
        return true;
    }

    private void remember(Sender sender, Received state) {
        received.put(sender, state);
        if (received.size() > MAX_SENDERS) {
            received.pollFirstEntry();
        }
    }

    /** Whether some nodes are at least half of the electorate, so that every majority includes one of them. */
    static boolean isHalf(Set<NodeId> nodes, Set<NodeId> electorate) {
        return 2 * electorate.stream().filter(nodes::contains).count() >= electorate.size();
    }
}
