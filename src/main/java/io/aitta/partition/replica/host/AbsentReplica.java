package io.aitta.partition.replica.host;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.Replica;
import io.aitta.partition.replica.ReplicaRoutes;
import io.aitta.partition.transport.NodeClock;
import io.aitta.proto.v1.ErrorReason;
import java.time.Duration;
import java.util.Optional;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.AbstractBehavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.Receive;
import org.apache.pekko.actor.typed.javadsl.StashBuffer;
import org.apache.pekko.actor.typed.javadsl.TimerScheduler;

/**
 * Receives the requests for a partition whose replica is not running on this node. The senders have an older or newer
 * topology. A request is forwarded to a node that holds the partition. If this node is assigned the partition, the
 * request waits until {@link ReplicaHost} starts the replica. Otherwise it is rejected, and the sender may try another
 * node.
 */
final class AbsentReplica extends AbstractBehavior<Replica.Command> {
    /** The maximum number of requests waiting for the replica to start. */
    static final int WAITING = 1_000;

    /** The maximum time that a request waits, and the idle timeout of this actor. */
    private static final Duration IDLE = Duration.ofSeconds(5);
    /** The interval at which waiting requests are retried. */
    private static final Duration TICK = Duration.ofMillis(50);

    private final PartitionId id;
    private final StartPolicy policy;
    private final ReplicaRoutes routes;
    private final NodeClock clock;
    private final Consumer<ActorRef<Replica.Command>> passivate;
    private final Behavior<Replica.Command> replica;
    private final StashBuffer<Replica.Command> waiting;
    private final TimerScheduler<Replica.Command> timers;

    /** @param replica what this actor becomes when the replica may start */
    AbsentReplica(
            ActorContext<Replica.Command> context,
            TimerScheduler<Replica.Command> timers,
            PartitionId id,
            StartPolicy policy,
            ReplicaRoutes routes,
            NodeClock clock,
            Consumer<ActorRef<Replica.Command>> passivate,
            Behavior<Replica.Command> replica,
            StashBuffer<Replica.Command> waiting) {
        super(context);
        this.replica = replica;
        this.id = id;
        this.policy = policy;
        this.routes = routes;
        this.clock = clock;
        this.passivate = passivate;
        this.waiting = waiting;
        this.timers = timers;
        context.setReceiveTimeout(IDLE, Replica.Signal.IDLE);
    }

    @Override
    public Receive<Replica.Command> createReceive() {
        return newReceiveBuilder()
                .onMessage(Replica.Request.class, this::onRequest)
                .onMessageEquals(Replica.Signal.WAKE, this::onWake)
                .onMessageEquals(Replica.Signal.TICK, () -> waiting.unstashAll(this))
                .onMessageEquals(Replica.Signal.IDLE, this::onIdle)
                .onMessageEquals(Replica.Signal.STOP, this::onStop)
                // The replica was removed, so ignore everything except requests.
                .onAnyMessage(other -> this)
                .build();
    }

    private Behavior<Replica.Command> onWake() {
        if (!policy.mayBegin(id)) {
            return this;
        }
        getContext().cancelReceiveTimeout();
        return waiting.unstashAll(replica);
    }

    private Behavior<Replica.Command> onRequest(Replica.Request request) {
        var target = target();
        if (request.hops() < Replica.MAX_HOPS && target.isPresent()) {
            request.forward(routes.of(id, target.get()));
        } else {
            keepOrReject(request);
        }
        return this;
    }

    /**
     * The node to forward requests to. If this node's own replica is about to start, that can only be the primary.
     * Otherwise it is any reachable node with a replica, preferably the primary. Empty if there is no such node.
     */
    private Optional<NodeId> target() {
        return policy.isExpectedHere(id) ? routes.otherPrimary(id) : routes.otherHolder(id);
    }

    private void keepOrReject(Replica.Request request) {
        long now = clock.nanos();
        if (!policy.isExpectedHere(id)) {
            policy.rejectUnexpected(id, request);
        } else if (request.isLate(now) || now - request.sinceNanos() > IDLE.toNanos()) {
            rejectAsNotStarted(request);
        } else if (waiting.isFull()) {
            request.reject(
                    ErrorReason.OVERLOADED, WAITING + " requests wait for the replica of " + id + " to be started");
        } else {
            waiting.stash(request);
            if (!timers.isTimerActive(Replica.Signal.TICK)) {
                timers.startSingleTimer(Replica.Signal.TICK, TICK);
            }
        }
    }

    private Behavior<Replica.Command> onIdle() {
        passivate.accept(getContext().getSelf());
        return this;
    }

    private Behavior<Replica.Command> onStop() {
        waiting.forEach(request -> rejectAsNotStarted((Replica.Request) request));
        return Behaviors.stopped();
    }

    private void rejectAsNotStarted(Replica.Request request) {
        request.reject(ErrorReason.NO_PRIMARY, "the replica of " + id + " on " + policy.self() + " was not started");
    }
}
