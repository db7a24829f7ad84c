package io.aitta.partition.replica.host;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.ActorTasks;
import io.aitta.partition.replica.Replica;
import io.aitta.partition.replica.ReplicaActor;
import io.aitta.partition.replica.ReplicaLog;
import io.aitta.partition.replica.ReplicaRoutes;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.v1.ErrorReason;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * Receives the requests for a partition whose replica is not running on this node. The senders have an older or newer
 * topology. A request is forwarded to a node that holds the partition. If this node is assigned the partition, the
 * request waits until {@link ReplicaHost} starts the replica. Otherwise it is rejected, and the sender may try another
 * node.
 */
final class AbsentReplica {
    /** The maximum number of requests waiting for the replica to start. */
    static final int WAITING = 1_000;

    /** The maximum time that a request waits, and the idle timeout of this actor. */
    private static final Duration IDLE = Duration.ofSeconds(5);
    /** The interval at which waiting requests are retried. */
    private static final Duration TICK = Duration.ofMillis(50);

    private enum Timer {
        RETRY,
        PASSIVATE
    }

    private final PartitionId id;
    private final ReplicaActor actor;
    private final StartPolicy policy;
    private final ReplicaRoutes routes;
    private final NodeClock clock;
    private final ActorTasks timers;

    private List<Replica.Request> waiting = new ArrayList<>();

    AbsentReplica(PartitionId id, ReplicaActor actor, StartPolicy policy, ReplicaRoutes routes, NodeClock clock) {
        this.id = id;
        this.actor = actor;
        this.policy = policy;
        this.routes = routes;
        this.clock = clock;
        this.timers = new ActorTasks(actor.context());
    }

    /** Ignores the messages for a log, because the replica was removed. */
    void handle(Replica.Command command) {
        switch (command) {
            case Replica.Request request -> onRequest(request);
            case Replica.Task task -> task.action().run();
            case Replica.Signal.STOP -> actor.context().stop(actor.context().self());
            case Replica.Signal _, ReplicaLog.Command _ -> {}
        }
        timers.schedule(Timer.PASSIVATE, IDLE, actor::passivate);
    }

    /** Returns the waiting requests, for the replica that takes over. */
    List<Replica.Request> end() {
        timers.cancelTimers();
        return takeWaiting();
    }

    private List<Replica.Request> takeWaiting() {
        var taken = waiting;
        waiting = new ArrayList<>();
        return taken;
    }

    private void onRequest(Replica.Request request) {
        var target = target();
        if (request.hops() < Replica.MAX_HOPS && target.isPresent()) {
            request.forward(routes.of(id, target.get()));
        } else {
            keepOrReject(request);
        }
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
        } else if (waiting.size() >= WAITING) {
            request.reject(
                    ErrorReason.OVERLOADED, WAITING + " requests wait for the replica of " + id + " to be started");
        } else {
            waiting.add(request);
            if (!timers.isScheduled(Timer.RETRY)) {
                timers.schedule(Timer.RETRY, TICK, () -> takeWaiting().forEach(this::onRequest));
            }
        }
    }

    void onStopped() {
        end().forEach(this::rejectAsNotStarted);
    }

    private void rejectAsNotStarted(Replica.Request request) {
        request.reject(ErrorReason.NO_PRIMARY, "the replica of " + id + " on " + policy.self() + " was not started");
    }
}
