package io.aitta.partition.watch;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.kv.KeySpan;
import io.aitta.node.config.CborMessage;
import io.aitta.partition.replica.LocalReplicas;
import io.aitta.partition.replica.PartitionAccess.Rejection;
import io.aitta.partition.replica.Placements;
import io.aitta.partition.transport.NodeRpcClient;
import io.aitta.proto.v1.ErrorReason;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.DispatcherSelector;
import org.apache.pekko.actor.typed.Terminated;
import org.apache.pekko.actor.typed.javadsl.AbstractBehavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.Receive;

/**
 * Serves requests for changes, from this node and from other nodes. It forwards each request to the {@link ChangeTail}
 * of the partition. There is one tail for each partition that anybody on this node watches. Runs on the dispatcher for
 * bulk work, because the tails read binlogs.
 */
public final class ChangeServer extends AbstractBehavior<ChangeServer.Command> {
    /** The actor's name under the user guardian; part of the protocol between nodes. */
    public static final String NAME = "change-server";

    public sealed interface Command {}

    /** A request of this node. */
    record Ask(PartitionId partition, ChangeRequest request) implements Command {}

    /** The topology or the reachability of nodes may have changed. */
    public enum Review implements Command {
        INSTANCE
    }

    /** @param asked the number of requests that the tail had received when it became idle */
    record Idle(PartitionId partition, long asked) implements Command {}

    /**
     * A request from another node, which this node's own replica must serve. If it cannot, it rejects the request, and
     * another node should be asked.
     *
     * @param after {@link ChangeRequest#INDEX_ONLY} asks for the replica's current index
     * @param waiting whether to wait for changes, for {@link Timeouts#silence} at most
     */
    record Pull(
            PartitionId partition,
            long after,
            KeySpan span,
            int maxBytes,
            boolean waiting,
            ActorRef<ChangeAccess.Response> replyTo)
            implements Command, CborMessage {}

    /** The services that all tails of a node use. */
    record Wiring(NodeId self, LocalReplicas replicas, Placements placements, NodeRpcClient calls, Timeouts timeouts) {}

    /**
     * The timeouts of a tail.
     *
     * @param tick interval between checks for stuck requests
     * @param lag how long this node's replica may lag behind a request before another replica is asked
     * @param silence time after which a request to another node is retried; the same on all nodes
     * @param unavailable time without a replica that responds and gets new entries, after which requests are rejected
     * @param idle time without requests after which a tail is stopped
     */
    record Timeouts(Duration tick, Duration lag, Duration silence, Duration unavailable, Duration idle) {
        static final Timeouts NORMAL = new Timeouts(
                Duration.ofMillis(500),
                Duration.ofSeconds(1),
                Duration.ofSeconds(3),
                Duration.ofSeconds(10),
                Duration.ofSeconds(30));
    }

    private static final class Child {
        final ActorRef<ChangeTail.Command> tail;
        long asked;

        Child(ActorRef<ChangeTail.Command> tail) {
            this.tail = tail;
        }
    }

    private final Wiring wiring;
    private final Map<PartitionId, Child> children = new HashMap<>();

    public static Behavior<Command> create(
            NodeId self, LocalReplicas replicas, NodeRpcClient calls, Placements placements) {
        return create(new Wiring(self, replicas, placements, calls, Timeouts.NORMAL));
    }

    static Behavior<Command> create(Wiring wiring) {
        return Behaviors.setup(context -> new ChangeServer(context, wiring));
    }

    private ChangeServer(ActorContext<Command> context, Wiring wiring) {
        super(context);
        this.wiring = wiring;
        var me = context.getSelf();
        wiring.replicas().onLost(node -> me.tell(Review.INSTANCE));
        wiring.replicas().stalls().onChange(() -> me.tell(Review.INSTANCE));
    }

    @Override
    public Receive<Command> createReceive() {
        return newReceiveBuilder()
                .onMessage(Ask.class, this::onAsk)
                .onMessage(Pull.class, this::onPull)
                .onMessage(Review.class, review -> onReview())
                .onMessage(Idle.class, this::onIdle)
                .onSignal(Terminated.class, this::onTerminated)
                .build();
    }

    private Behavior<Command> onAsk(Ask ask) {
        child(ask.partition()).tell(new ChangeTail.Ask(ask.request()));
        return this;
    }

    private ActorRef<ChangeTail.Command> child(PartitionId partition) {
        var child = children.computeIfAbsent(
                partition,
                id -> new Child(getContext()
                        .spawnAnonymous(
                                ChangeTail.create(id, wiring, getContext().getSelf()),
                                DispatcherSelector.sameAsParent())));
        if (child.asked == 0) {
            getContext().watch(child.tail);
        }
        child.asked++;
        return child.tail;
    }

    private Behavior<Command> onReview() {
        children.values().forEach(child -> child.tail.tell(ChangeTail.Signal.REVIEW));
        return this;
    }

    private Behavior<Command> onIdle(Idle idle) {
        var child = children.get(idle.partition());
        if (child != null && child.asked == idle.asked()) {
            children.remove(idle.partition());
            getContext().stop(child.tail);
        }
        return this;
    }

    // ---- for other nodes ----------------------------------------------------------------------------------------

    private Behavior<Command> onPull(Pull pull) {
        var replica = wiring.replicas().get(pull.partition());
        if (replica == null) {
            reject(pull, "there is no replica of " + pull.partition() + " here");
        } else if (replica.appliedIndex() < Math.max(1, pull.after())) {
            reject(pull, "this replica has applied the log only up to " + replica.appliedIndex());
        } else if (!pull.waiting() || replica.appliedIndex() > pull.after()) {
            // A read that hangs must not stop the requests for all partitions.
            getContext().getExecutionContext().execute(() -> pull.replyTo()
                    .tell(LocalChanges.read(replica, pull.after(), pull.span(), pull.maxBytes())));
        } else if (!replica.getsNewEntries()) {
            reject(pull, "this replica gets no new entries");
        } else {
            var request = new ChangeRequest(pull.after(), pull.span(), pull.maxBytes(), true, pull.replyTo()::tell);
            child(pull.partition()).tell(new ChangeTail.Ask(request));
            // By then, the other node no longer waits for the response, and has asked again.
            var system = getContext().getSystem();
            system.scheduler().scheduleOnce(wiring.timeouts().silence(), request::withdraw, system.executionContext());
        }
        return this;
    }

    private static void reject(Pull pull, String message) {
        pull.replyTo().tell(new ChangeAccess.Response.Rejected(new Rejection(ErrorReason.TOO_STALE, message)));
    }

    private Behavior<Command> onTerminated(Terminated terminated) {
        children.values().removeIf(child -> child.tail.equals(terminated.getRef()));
        return this;
    }
}
