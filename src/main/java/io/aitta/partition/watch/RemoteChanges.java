package io.aitta.partition.watch;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.kv.KeySpan;
import io.aitta.proto.v1.ErrorReason;
import java.util.ArrayDeque;
import java.util.Optional;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.javadsl.ActorContext;

/**
 * Reads the changes of a replica on another node from its {@link ChangeServer}. One request waits there for new
 * changes, on behalf of all watchers on this node. A few other requests read older changes at the same time.
 */
final class RemoteChanges implements ChangeSource {
    private static final int MAX_IN_FLIGHT = 8;
    /** The number of timed-out requests after which the source counts as lost. */
    private static final int MAX_TRIES = 3;

    private record Request(
            long after, KeySpan span, int maxBytes, boolean waiting, Consumer<ChangeAccess.Response> then) {}

    private final PartitionId partition;
    private final NodeId node;
    private final ChangeServer.Wiring wiring;
    private final ActorContext<ChangeTail.Command> tail;
    private final Consumer<ChangeAccess.Response> onFollowed;
    private final Consumer<String> onUnavailable;
    private final ArrayDeque<Request> queued = new ArrayDeque<>();
    private int inFlight;
    /** Null while no request waits. */
    private Request following;

    private boolean hasResponded;
    private boolean isClosed;

    /**
     * @param onFollowed receives the results of {@link #follow}
     * @param onUnavailable called if this source cannot serve requests; it closes the source
     */
    RemoteChanges(
            PartitionId partition,
            NodeId node,
            ChangeServer.Wiring wiring,
            ActorContext<ChangeTail.Command> tail,
            Consumer<ChangeAccess.Response> onFollowed,
            Consumer<String> onUnavailable) {
        this.partition = partition;
        this.node = node;
        this.wiring = wiring;
        this.tail = tail;
        this.onFollowed = onFollowed;
        this.onUnavailable = onUnavailable;
    }

    @Override
    public NodeId node() {
        return node;
    }

    /** A replica that gets no new entries rejects requests to follow it, which closes this source. */
    @Override
    public boolean isLive() {
        return hasResponded;
    }

    boolean isFollowing() {
        return following != null;
    }

    @Override
    public void look(long after, KeySpan span, int maxBytes, Consumer<ChangeAccess.Response> then) {
        queued.add(new Request(after, span, maxBytes, false, then));
        askQueued();
    }

    @Override
    public void follow(long after) {
        if (following == null || following.after() != after) {
            following = new Request(after, KeySpan.ALL, ChangeTail.READ_BYTES, true, onFollowed);
            ask(following, 1);
        }
    }

    private void askQueued() {
        while (!queued.isEmpty() && inFlight < MAX_IN_FLIGHT) {
            inFlight++;
            ask(queued.poll(), 1);
        }
    }

    private void ask(Request request, int attempt) {
        var response = wiring.calls()
                .<ChangeAccess.Response>ask(
                        node,
                        ChangeServer.NAME,
                        wiring.timeouts().silence(),
                        replyTo -> new ChangeServer.Pull(
                                partition,
                                request.after(),
                                request.span(),
                                request.maxBytes(),
                                request.waiting(),
                                replyTo));
        tail.pipeToSelf(response, (found, failure) -> new ChangeTail.Arrived(() -> take(request, found, attempt)));
    }

    private void take(Request request, Optional<ChangeAccess.Response> response, int attempt) {
        if (isClosed || request.waiting() && request != following) {
            return;
        }
        if (response.isEmpty() && !wiring.calls().isReachable(node)) {
            onUnavailable.accept("it cannot be reached");
        } else if (response.isEmpty() && request.waiting()) {
            // There may have been no changes. The tail asks again if anybody still waits for some.
            following = null;
        } else if (response.isEmpty() && attempt < MAX_TRIES) {
            ask(request, attempt + 1);
        } else if (response.isEmpty()) {
            onUnavailable.accept("no response to " + attempt + " requests");
        } else if (response.get() instanceof ChangeAccess.Response.Rejected rejected
                && !concernsOnly(request, rejected)) {
            onUnavailable.accept(rejected.rejection().message());
        } else {
            hasResponded = true;
            if (request.waiting()) {
                following = null;
            } else {
                inFlight--;
            }
            request.then().accept(response.get());
            askQueued();
        }
    }

    /** Whether only the old changes that this request needs are unreadable. Newer ones may be readable. */
    private static boolean concernsOnly(Request request, ChangeAccess.Response.Rejected rejected) {
        return rejected.rejection().reason() == ErrorReason.NO_PRIMARY
                && !request.waiting()
                && request.after() != ChangeRequest.INDEX_ONLY;
    }

    @Override
    public void close() {
        isClosed = true;
        queued.clear();
        following = null;
    }
}
