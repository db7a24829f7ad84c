package io.aitta.partition.watch;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.kv.KeySpan;
import io.aitta.partition.replica.LocalReplica;
import io.aitta.partition.replica.PartitionAccess;
import io.aitta.proto.v1.ErrorReason;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.PostStop;
import org.apache.pekko.actor.typed.javadsl.AbstractBehavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.Receive;
import org.apache.pekko.actor.typed.javadsl.TimerScheduler;

/**
 * Serves all watchers on this node that watch one partition. Requests for old changes each read the binlog. Requests
 * that have reached the end of the log wait in {@link ChangeWaiters}, and new changes are read once for all of them.
 *
 * <p>It reads from this node's replica if there is one, otherwise from a replica on another node. If that replica is
 * lost, lags behind a request, gets no new entries or does not respond, the tail continues with another replica at the
 * same index. If there is none for a while, it rejects the requests, so that the watchers can go to another node. A
 * timer runs only while a request may be stuck. It never runs for a replica of this node that keeps up.
 */
final class ChangeTail extends AbstractBehavior<ChangeTail.Command> {
    /** The approximate size of changes that are read together. */
    static final int READ_BYTES = 256 << 10;

    sealed interface Command {}

    /** A request that may wait for changes. */
    record Ask(ChangeRequest request) implements Command {}

    record Withdrawn(ChangeRequest request) implements Command {}

    /** Messages without content. */
    enum Signal implements Command {
        /** The replica of this node has applied an entry, has lost its group, or was removed. */
        MOVED,
        /** Placement or reachability may have changed. */
        REVIEW,
        TICK,
        /** There were no messages for a while. */
        QUIET
    }

    /** Another node has responded, or the request has timed out. */
    record Arrived(Runnable take) implements Command {}

    private final PartitionId id;
    private final ChangeServer.Wiring wiring;
    private final ActorRef<ChangeServer.Command> server;
    private final TimerScheduler<Command> timers;

    private final ChangeWaiters waiters = new ChangeWaiters();
    /** Requests that wait until a source has reported its index, or that a source is looking up. */
    private final Set<ChangeRequest> open = new LinkedHashSet<>();

    /** Null while there is none. */
    private ChangeSource source;
    /** Whether {@link #waiters} have an index to start from. */
    private boolean begun;

    /** The number of sources that were dropped. It makes the other nodes take turns. */
    private int dropped;
    /** The time since which requests wait without a live source; 0 if they do not. */
    private long stuckSinceNanos;
    /** The time since which this node's replica lags behind a request; 0 if it does not. */
    private long laggingSinceNanos;
    /** This node's replica is not used before this time. */
    private long ignoreOwnUntilNanos = System.nanoTime();

    /** The time of the last response from another node. */
    private long newsNanos = System.nanoTime();

    private long asked;

    static Behavior<Command> create(PartitionId id, ChangeServer.Wiring wiring, ActorRef<ChangeServer.Command> server) {
        return Behaviors.setup(
                context -> Behaviors.withTimers(timers -> new ChangeTail(context, timers, id, wiring, server)));
    }

    private ChangeTail(
            ActorContext<Command> context,
            TimerScheduler<Command> timers,
            PartitionId id,
            ChangeServer.Wiring wiring,
            ActorRef<ChangeServer.Command> server) {
        super(context);
        this.id = id;
        this.wiring = wiring;
        this.server = server;
        this.timers = timers;
        context.setReceiveTimeout(wiring.timeouts().idle(), Signal.QUIET);
    }

    @Override
    public Receive<Command> createReceive() {
        return newReceiveBuilder()
                .onMessage(Ask.class, ask -> onAsk(ask.request()))
                .onMessage(Withdrawn.class, withdrawn -> onWithdrawn(withdrawn.request()))
                .onMessageEquals(Signal.MOVED, this::onMoved)
                .onMessage(Arrived.class, this::onArrived)
                .onMessageEquals(Signal.REVIEW, this::onReview)
                .onMessageEquals(Signal.TICK, this::onReview)
                .onMessageEquals(Signal.QUIET, this::onQuiet)
                .onSignal(PostStop.class, stop -> onPostStop())
                .build();
    }

    // ---- requests ----------------------------------------------------------------------------------------------

    private Behavior<Command> onAsk(ChangeRequest request) {
        asked++;
        request.waitsAt(getContext().getSelf());
        if (request.ownOnly && source instanceof RemoteChanges) {
            // This node's replica may have caught up since.
            reviewOther();
        }
        findSource();
        serve(request);
        startTimerIfNeeded();
        return this;
    }

    private Behavior<Command> onWithdrawn(ChangeRequest request) {
        open.remove(request);
        waiters.remove(request);
        return this;
    }

    private void serve(ChangeRequest request) {
        if (request.isOver()) {
            return;
        }
        if (request.ownOnly && !(source instanceof LocalChanges)) {
            reject(request, ErrorReason.TOO_STALE, "this node has no replica that is up to date");
        } else if (source == null || !begun) {
            open.add(request);
        } else if (request.after == ChangeRequest.INDEX_ONLY) {
            lookUp(request);
        } else {
            catchUp(request);
        }
    }

    private void catchUp(ChangeRequest request) {
        if (waiters.size() == 0 && source instanceof LocalChanges own && own.applied() > waiters.tail()) {
            // Nobody has asked for the changes since then, so they are skipped.
            waiters.beginAt(own.applied());
        } else if (waiters.size() == 0 && source instanceof RemoteChanges pulled && isOutdated(pulled)) {
            begun = false;
            open.add(request);
            var node = pulled.node();
            leaveSource();
            readFrom(node);
            return;
        }
        if (!waiters.reaches(request.after)) {
            lookUp(request);
            return;
        }
        if (request.after > waiters.tail() && laggingSinceNanos == 0) {
            laggingSinceNanos = System.nanoTime();
        }
        waiters.add(request);
        follow();
    }

    /** Whether no watcher has asked for a while, so that the changes since then need not be read for all. */
    private boolean isOutdated(RemoteChanges pulled) {
        return !pulled.isFollowing()
                && System.nanoTime() - newsNanos > wiring.timeouts().lag().toNanos();
    }

    private void lookUp(ChangeRequest request) {
        open.add(request);
        source.look(request.after, request.span, request.maxBytes, response -> {
            // With a single replica, only this request is rejected, because newer changes may be readable.
            if (response instanceof ChangeAccess.Response.Rejected
                    && otherHolders().stream().anyMatch(node -> !node.equals(source.node()))) {
                dropUnreadableSource();
                serve(request);
                return;
            }
            open.remove(request);
            boolean nothing = response instanceof ChangeAccess.Response.Changed changed
                    && changed.changes().entries().isEmpty();
            if (!nothing) {
                request.respond(response);
                return;
            }
            long to = ((ChangeAccess.Response.Changed) response).changes().lookedAtTo();
            if (to <= request.after) {
                dropSource("it has no changes after " + request.after + ", but others have reached " + waiters.tail());
                serve(request);
                return;
            }
            request.after = to;
            if (to - request.askedAfter >= ChangeWaiters.PROGRESS_ENTRIES) {
                request.respond(response);
                return;
            }
            // Other messages go first, because a long search must not delay them.
            getContext().getSelf().tell(new Ask(request));
            asked--;
        });
    }

    private void follow() {
        if (source != null && begun && waiters.size() > 0) {
            source.follow(waiters.tail());
        }
    }

    private void reject(ChangeRequest request, ErrorReason reason, String message) {
        request.respond(new ChangeAccess.Response.Rejected(new PartitionAccess.Rejection(reason, message)));
    }

    // ---- new changes --------------------------------------------------------------------------------------------

    private Behavior<Command> onMoved() {
        if (!(source instanceof LocalChanges own)) {
            return this;
        }
        if (wiring.replicas().get(id) != own.replica()) {
            return onReview();
        }
        if (own.applied() > waiters.tail() && waiters.size() > 0) {
            own.look(waiters.tail(), KeySpan.ALL, READ_BYTES, this::onNews);
        }
        follow();
        startTimerIfNeeded();
        return this;
    }

    private void onNews(ChangeAccess.Response response) {
        if (response instanceof ChangeAccess.Response.Rejected) {
            dropUnreadableSource();
        } else if (response instanceof ChangeAccess.Response.Kept kept) {
            // The changes after the tail are no longer kept, after a snapshot or because this node was too slow. Each
            // request now looks up its changes by itself.
            waiters.beginAt(kept.index());
            waiters.removeAll().forEach(this::serve);
        } else if (response instanceof ChangeAccess.Response.Changed changed
                && changed.changes().lookedAtTo() > waiters.tail()) {
            waiters.take(changed.changes());
        }
    }

    private Behavior<Command> onArrived(Arrived arrived) {
        arrived.take().run();
        follow();
        startTimerIfNeeded();
        return this;
    }

    private void onPulled(ChangeAccess.Response response) {
        newsNanos = System.nanoTime();
        onNews(response);
    }

    // ---- sources ------------------------------------------------------------------------------------------------

    private void findSource() {
        if (source instanceof LocalChanges own && wiring.replicas().get(id) != own.replica()) {
            // If nobody waited for changes, nobody was told when the replica stopped.
            dropSource("this node's replica has stopped");
        }
        if (source != null) {
            return;
        }
        var others = otherHolders();
        var own = wiring.replicas().get(id);
        if (mayRead(own) && (others.isEmpty() || hasCaughtUp(own))) {
            readOwn(own);
        } else if (!others.isEmpty()) {
            readFrom(others.get(dropped % others.size()));
        }
    }

    /** Whether this node has a replica, and it has neither failed nor lagged just now. */
    private boolean mayRead(LocalReplica own) {
        return own != null && System.nanoTime() - ignoreOwnUntilNanos >= 0;
    }

    /** The other nodes with a replica that can be reached. */
    private List<NodeId> otherHolders() {
        return wiring.placements()
                .nodesFor(
                        id,
                        node -> !node.equals(wiring.self()) && wiring.calls().isReachable(node))
                .toList();
    }

    /**
     * Whether this node's replica has all changes that were asked for, and gets new ones. Before it has received its
     * first snapshot it has none, and the changes of the snapshot may begin at any index.
     */
    private boolean hasCaughtUp(LocalReplica own) {
        return own.getsNewEntries() && own.appliedIndex() >= Math.max(1, Math.max(waiters.tail(), waiters.furthest()));
    }

    private void readOwn(LocalReplica own) {
        var changes = new LocalChanges(own, getContext().getSelf());
        source = changes;
        resume(changes.applied());
    }

    private void readFrom(NodeId node) {
        var pulled = new RemoteChanges(id, node, wiring, getContext(), this::onPulled, this::dropSource);
        source = pulled;
        pulled.look(ChangeRequest.INDEX_ONLY, KeySpan.ALL, 0, response -> {
            long index = ((ChangeAccess.Response.Kept) response).index();
            if (begun && index < waiters.tail()) {
                dropSource("it lags behind");
                return;
            }
            newsNanos = System.nanoTime();
            resume(index);
        });
    }

    /** Continues with a new source, which has reached {@code index}, and repeats all open requests. */
    private void resume(long index) {
        if (!begun) {
            begun = true;
            waiters.beginAt(index);
        }
        laggingSinceNanos = 0;
        var again = List.copyOf(open);
        open.clear();
        again.forEach(this::serve);
        follow();
    }

    /** Drops a source that cannot serve requests. The next tick finds another one. */
    private void dropSource(String reason) {
        if (source == null) {
            return;
        }
        getContext().getLog().debug("Changes of {} are not read from {} any more: {}", id, source.node(), reason);
        boolean own = source instanceof LocalChanges;
        leaveSource();
        if (own) {
            waiters.removeAll().forEach(request -> {
                if (request.ownOnly) {
                    reject(request, ErrorReason.TOO_STALE, reason);
                } else {
                    waiters.add(request);
                }
            });
        }
        dropped++;
    }

    private void leaveSource() {
        source.close();
        source = null;
    }

    /** Other nodes are asked for a while. */
    private void dropUnreadableSource() {
        if (source instanceof LocalChanges) {
            ignoreOwnUntilNanos =
                    System.nanoTime() + wiring.timeouts().silence().toNanos();
        }
        dropSource("its binlog cannot be read");
    }

    // ---- stuck requests ----------------------------------------------------------------------------------------

    private boolean isAsked() {
        return waiters.size() > 0 || !open.isEmpty();
    }

    /** Starts the timer while a request may be stuck. */
    private void startTimerIfNeeded() {
        boolean sure =
                source instanceof LocalChanges && source.isLive() && laggingSinceNanos == 0 && stuckSinceNanos == 0;
        if (!sure && isAsked() && !timers.isTimerActive(Signal.TICK)) {
            timers.startSingleTimer(Signal.TICK, wiring.timeouts().tick());
        }
    }

    private Behavior<Command> onReview() {
        if (wiring.placements().isGone(id)) {
            rejectAll(ErrorReason.PARTITION_NOT_FOUND, "partition " + id + " was removed");
        }
        if (source instanceof LocalChanges own) {
            reviewOwn(own);
        } else if (source != null) {
            reviewOther();
        }
        rejectIfStuck();
        if (isAsked()) {
            findSource();
        }
        startTimerIfNeeded();
        return this;
    }

    private void rejectIfStuck() {
        if (!isAsked() || source != null && source.isLive()) {
            stuckSinceNanos = 0;
        } else if (stuckSinceNanos == 0) {
            stuckSinceNanos = System.nanoTime();
        } else if (System.nanoTime() - stuckSinceNanos
                > wiring.timeouts().unavailable().toNanos()) {
            boolean exists = !wiring.placements().holdersOf(id).isEmpty();
            rejectAll(
                    exists ? ErrorReason.NO_QUORUM : ErrorReason.PARTITION_NOT_FOUND,
                    exists
                            ? "node " + wiring.self() + " reaches no replica of " + id + " that gets new changes"
                            : "there is no partition " + id);
            stuckSinceNanos = 0;
        }
    }

    private void reviewOwn(LocalChanges own) {
        if (!own.isLive() && !otherHolders().isEmpty()) {
            dropSource("this node's replica gets no new entries");
        } else if (laggingSinceNanos != 0) {
            boolean lags = waiters.furthest() > own.applied();
            if (!lags) {
                laggingSinceNanos = 0;
            } else if (System.nanoTime() - laggingSinceNanos
                    > wiring.timeouts().lag().toNanos()) {
                ignoreOwnUntilNanos =
                        System.nanoTime() + wiring.timeouts().lag().toNanos();
                dropSource("this node's replica lags behind");
            }
        }
    }

    private void reviewOther() {
        var own = wiring.replicas().get(id);
        boolean ownWillDo = begun && mayRead(own) && hasCaughtUp(own);
        if (ownWillDo) {
            leaveSource();
        } else if (!wiring.calls().isReachable(source.node())) {
            dropSource("it cannot be reached");
        }
    }

    private void rejectAll(ErrorReason reason, String message) {
        var all = new ArrayList<>(waiters.removeAll());
        all.addAll(open);
        open.clear();
        all.forEach(request -> reject(request, reason, message));
    }

    // ---- stopping -----------------------------------------------------------------------------------------------

    private Behavior<Command> onQuiet() {
        if (!isAsked()) {
            server.tell(new ChangeServer.Idle(id, asked));
        }
        return this;
    }

    private Behavior<Command> onPostStop() {
        if (source != null) {
            leaveSource();
        }
        rejectAll(ErrorReason.STOPPING, "this node has stopped following " + id);
        return this;
    }
}
