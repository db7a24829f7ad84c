package io.aitta.raft;

import io.aitta.common.NodeId;
import java.util.ArrayList;
import java.util.List;

/**
 * The work that the core requests after one input, in this order:
 *
 * <ol>
 *   <li>Carry out {@link #before}, and send {@link #messages}.
 *   <li>Apply {@link #events} with {@link PersistentState#evolve}, and begin to persist them atomically, behind all earlier
 *       events. When they are durable, the core must get an {@link Input.Durable}.
 *   <li>Carry out {@link #effects}. A step with events has none: they come with its {@link Input.Durable}.
 * </ol>
 */
public final class Ready {
    /** A message for a peer. */
    public record Outgoing(NodeId to, PeerMessage message) {}

    private final List<Effect> before = new ArrayList<>(0);
    private final List<Outgoing> messages = new ArrayList<>(0);
    private final List<BinlogEvent> events = new ArrayList<>(0);
    private final List<Outgoing> late = new ArrayList<>(0);
    private final List<Effect> effects = new ArrayList<>(0);
    private final List<RoleChange> roleChanges = new ArrayList<>(0);

    public List<Effect> before() {
        return before;
    }

    /** The messages to send now. They promise nothing that is not durable. */
    public List<Outgoing> messages() {
        return messages;
    }

    public List<BinlogEvent> events() {
        return events;
    }

    /** The messages that {@link PendingSteps} withholds until all events so far are durable. */
    List<Outgoing> late() {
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

    /** Moves the effects and the role changes into a new step. */
    Ready takeEffects() {
        var taken = new Ready();
        taken.effects.addAll(effects);
        effects.clear();
        taken.roleChanges.addAll(roleChanges);
        roleChanges.clear();
        return taken;
    }

    void decline(Effect.Reason reason, String message) {
        effects.add(new Effect.Declined(reason, message));
    }

    @Override
    public String toString() {
        return "Ready[before=" + before + ", messages=" + messages + ", events=" + events + ", effects=" + effects
                + "]";
    }
}
