package io.aitta.raft;

import io.aitta.common.NodeId;
import java.util.ArrayList;
import java.util.List;

/**
 * The work that the core requests after one input, in this order:
 *
 * <ol>
 *   <li>Carry out {@link #before}, and send {@link #early}.
 *   <li>Persist {@link #events} atomically, and apply them with {@link PersistentState#evolve}.
 *   <li>Send {@link #late}, and carry out {@link #effects}.
 * </ol>
 *
 * <p>If there were events, {@link RaftNode#persisted} follows. The core takes no other input before that.
 */
public final class Ready {
    /** A message for a peer. */
    public record Outgoing(NodeId to, PeerMessage message) {}

    private final List<Effect> before = new ArrayList<>(0);
    private final List<Outgoing> early = new ArrayList<>(0);
    private final List<BinlogEvent> events = new ArrayList<>(0);
    private final List<Outgoing> late = new ArrayList<>(0);
    private final List<Effect> effects = new ArrayList<>(0);
    private final List<RoleChange> roleChanges = new ArrayList<>(0);

    public List<Effect> before() {
        return before;
    }

    /** Messages that may be sent before the events are durable, because they promise nothing that depends on them. */
    public List<Outgoing> early() {
        return early;
    }

    public List<BinlogEvent> events() {
        return events;
    }

    public List<Outgoing> late() {
        return late;
    }

    public List<Effect> effects() {
        return effects;
    }

    public List<RoleChange> roleChanges() {
        return roleChanges;
    }

    /** Sends a message as soon as the events are durable. */
    void sendLate(NodeId to, PeerMessage message) {
        late.add(new Outgoing(to, message));
    }

    void decline(Effect.Reason reason, String message) {
        effects.add(new Effect.Declined(reason, message));
    }

    @Override
    public String toString() {
        return "Ready[before=" + before + ", early=" + early + ", events=" + events + ", late=" + late + ", effects="
                + effects + "]";
    }
}
