package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.common.HeapPool;
import io.aitta.common.Invariant;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Wait;
import io.aitta.proto.v1.ValueType;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * The blocked commands (<em>waiters</em>) of a partition, at its primary. Each node registers its waiters through its
 * <em>lane</em>, which is its queue of writes for the partition. Waiters are soft state, which is lost with the
 * {@link Evaluator}. The primary assigns a new <em>waiter epoch</em> to each lane that it does not know, and a lane that
 * sees its epoch change registers its waiters again. Not thread-safe.
 *
 * <p>An element that is popped for a dead node is lost. So a waiter of another node takes an element only if its lane
 * was heard from within {@link #FRESH_MILLIS}. Otherwise the primary <em>asks</em> the lane, as a liveness check: it
 * responds to the lane's poll, which a living node answers with its next poll. Until then the waiter's queue is
 * <em>held</em>, so that the waiter keeps its place. A lane that does not answer within {@link #ASK_TIMEOUT_MILLIS} is
 * forgotten, and the next waiter is served.
 */
final class Waiters {
    /**
     * A lane that was heard from this recently needs no liveness check. A busy lane is heard from in almost every
     * entry.
     */
    static final long FRESH_MILLIS = 5;

    /**
     * The timeout of a liveness check. It covers a commit and a round trip between continents. A slower lane is
     * forgotten, but loses nothing: it registers its waiters again.
     */
    static final long ASK_TIMEOUT_MILLIS = 500;

    private static final int BYTES_PER_KEY = 256;

    private static final Set<KeyspaceEvent> POP_EVENTS =
            EnumSet.of(KeyspaceEvent.LPOP, KeyspaceEvent.RPOP, KeyspaceEvent.ZPOPMIN, KeyspaceEvent.ZPOPMAX);

    /**
     * The stream events that can unblock a waiter. Other events are ignored, in particular the events that waiters
     * cause themselves, such as the creation of a consumer.
     */
    private static final Set<KeyspaceEvent> STREAM_EVENTS = EnumSet.of(
            KeyspaceEvent.XADD,
            KeyspaceEvent.XGROUP_SETID,
            KeyspaceEvent.XGROUP_DESTROY,
            KeyspaceEvent.RENAME_TO,
            KeyspaceEvent.COPY_TO,
            KeyspaceEvent.RESTORE);

    private static final Comparator<Waiter> OLDEST_FIRST =
            Comparator.comparingLong(Waiter::since).thenComparingLong(Waiter::arrival);

    /** The primary's record of one node's lane: its waiters by id, its waiter epoch, and its liveness. */
    static final class Lane {
        final ByteString id;
        final String node;
        final long epoch;

        /** Invariant: these are exactly the lane's waiters in the queues, so each id is registered at most once. */
        final Map<Integer, Waiter> waiters = new HashMap<>();

        /** When the lane's last poll, registration or cancellation was evaluated, by the primary's wall clock. */
        long heardMillis;

        /** Whether a liveness check is in progress: the primary is waiting for the lane's next message. */
        boolean isAsked;

        /**
         * How long the current liveness check has lasted, in milliseconds, as counted by {@link Waiters#countSilence}.
         */
        long silentMillis;

        /** The lane has acknowledged all results in its mailbox whose sequence numbers are below this number. */
        long deliveredBelow;

        /**
         * The waiter epoch that the lane sent with its outstanding poll; negative if no poll is outstanding. If it
         * differs from {@link #epoch}, the poll gets a response at once, so that the lane registers its waiters again.
         */
        long polledEpoch = -1;

        Lane(ByteString id, String node, long epoch) {
            this.id = id;
            this.node = node;
            this.epoch = epoch;
        }
    }

    /**
     * A blocked command. Waiters are served in the order of {@code since}, and then of their {@code arrival} at this
     * primary.
     *
     * @param since the position in the log at which the command began to wait, perhaps at an earlier primary
     */
    record Waiter(Lane lane, int id, Operation operation, Blocking blocking, long since, long arrival) {
        long bytes() {
            return operation.getSerializedSize()
                    + (long) BYTES_PER_KEY * blocking.keys().size();
        }
    }

    /**
     * Waiters that compete for the same elements of a key. If the oldest waiter of a queue finds nothing, the others
     * need not be tried.
     */
    private static final class Queue {
        final ByteString key;
        final TreeSet<Waiter> waiters = new TreeSet<>(OLDEST_FIRST);

        /** Whether a waiter was served since the queue last ran out of elements. */
        boolean hasBacklog;

        /**
         * How many more waiters are served without a liveness check, because an operation is about to discard their
         * elements: see {@link Waiters#preempt}.
         */
        int urgentWaiters;

        Queue(ByteString key) {
            this.key = key;
        }

        boolean mayBeUnblockedBy(Change change) {
            var blocking = waiters.first().blocking();
            boolean isStream = blocking.type() == ValueType.VALUE_TYPE_STREAM;
            if (change.getKind() == Change.Kind.FIELDS_CHANGED && change.getType() == blocking.type()) {
                return !isStream || STREAM_EVENTS.contains(KeyspaceEvent.of(change));
            }
            // XREADGROUP fails when its stream is gone. Other commands keep waiting.
            return isStream
                    && blocking.group().isPresent()
                    && change.getKind() != Change.Kind.EXPIRY_CHANGED
                    && change.getKind() != Change.Kind.KIND_UNSPECIFIED;
        }
    }

    private final Map<ByteString, Lane> lanes = new LinkedHashMap<>();

    /**
     * The queues by key, and then by {@link #queueIdOf}, which is equal for waiters that compete for the same elements.
     * Invariant: no queue is empty, and each waiter is in one queue for each of its keys.
     */
    private final Map<ByteString, Map<Object, Queue>> queues = new LinkedHashMap<>();

    /**
     * The queues whose oldest waiter should be tried again, because the key has changed since that waiter found
     * nothing.
     */
    private final Set<Queue> ready = new LinkedHashSet<>();

    /**
     * The queues that have an element for their oldest waiter, but wait for the liveness check of that waiter's lane.
     * Invariant: disjoint from {@link #ready}. While a queue is held, some lane is asked or {@link #mayResume} is set,
     * because nothing else would end the wait.
     */
    private final Set<Queue> held = new LinkedHashSet<>();

    /**
     * Whether a held queue may be able to continue: since the last {@link #resumeQueues}, a lane has passed its
     * liveness check or a held queue has lost a waiter.
     */
    private boolean mayResume;

    private long arrivals;

    /** Invariant: the sum of {@link Waiter#bytes}, so it is 0 only if there are no queues. */
    private final HeapPool.Charge memory;

    /** @param pool is charged for the waiters. The caller must {@link #close} this object to release the charge */
    Waiters(HeapPool pool) {
        memory = pool.newCharge();
    }

    void close() {
        memory.set(0);
    }

    boolean isEmpty() {
        return queues.isEmpty();
    }

    /** Whether some element is held for a waiter whose lane is being asked. */
    boolean holdsElements() {
        return !held.isEmpty();
    }

    /** Whether an element of a key that meets the condition is held for a waiter. */
    boolean holdsElementsOf(Predicate<ByteString> keys) {
        return held.stream().anyMatch(queue -> keys.test(queue.key));
    }

    Iterable<Lane> lanes() {
        return lanes.values();
    }

    /**
     * Records that a message from a lane has arrived, which ends any liveness check, and returns the lane.
     *
     * @param epoch the waiter epoch to assign if this primary does not know the lane yet
     */
    Lane heardFrom(Wait wait, long epoch, long nowMillis) {
        var lane = lanes.get(wait.getLane());
        if (lane == null) {
            // A copy: the id is a view of the whole operation.
            lane = new Lane(ByteString.copyFrom(wait.getLane().toByteArray()), wait.getNode(), epoch);
            lanes.put(lane.id, lane);
        }
        lane.heardMillis = nowMillis;
        mayResume |= lane.isAsked;
        lane.isAsked = false;
        lane.silentMillis = 0;
        lane.deliveredBelow = Math.max(lane.deliveredBelow, wait.getDeliveredBelow());
        return lane;
    }

    /** Forgets lanes with their waiters. */
    void removeIf(Predicate<Lane> isGone) {
        for (var lane : List.copyOf(lanes.values())) {
            if (isGone.test(lane)) {
                List.copyOf(lane.waiters.values()).forEach(this::remove);
                lanes.remove(lane.id);
            }
        }
        resumeQueues();
    }

    boolean hasAskedLane() {
        boolean isAsking = !lanes.isEmpty() && lanes.values().stream().anyMatch(lane -> lane.isAsked);
        Invariant.check(isAsking || mayResume || held.isEmpty(), "a queue of waiters is held, but no lane is asked");
        return isAsking;
    }

    /**
     * Adds {@code millis} to the duration of each liveness check in progress, and forgets the lanes whose check has
     * timed out.
     */
    void countSilence(long millis) {
        lanes.values().stream().filter(lane -> lane.isAsked).forEach(lane -> lane.silentMillis += millis);
        removeIf(lane -> lane.silentMillis > ASK_TIMEOUT_MILLIS);
    }

    /** Whether the waiters of all partitions of the node have used up their memory. */
    boolean isFull() {
        return memory.pool().isFull();
    }

    void add(Lane lane, int id, Operation operation, Blocking blocking, long since) {
        var waiter = new Waiter(lane, id, operation, blocking, since, ++arrivals);
        Invariant.check(lane.waiters.put(id, waiter) == null, "a waiter is registered twice");
        memory.set(memory.bytes() + waiter.bytes());
        for (var key : blocking.keys()) {
            queues.computeIfAbsent(key, absent -> new LinkedHashMap<>(2))
                    .computeIfAbsent(queueIdOf(waiter), absent -> new Queue(key))
                    .waiters
                    .add(waiter);
        }
    }

    private static Object queueIdOf(Waiter waiter) {
        var blocking = waiter.blocking();
        return blocking.group().isPresent() ? queueIdOf(blocking) : waiter.arrival();
    }

    private static Object queueIdOf(Blocking blocking) {
        return List.of(blocking.type(), blocking.group());
    }

    void remove(Waiter waiter) {
        Invariant.check(waiter.lane().waiters.remove(waiter.id()) == waiter, "a removed waiter was not registered");
        memory.set(memory.bytes() - waiter.bytes());
        for (var key : new LinkedHashSet<>(waiter.blocking().keys())) {
            var ofKey = queues.get(key);
            var queue = ofKey == null ? null : ofKey.get(queueIdOf(waiter));
            if (ofKey == null || queue == null || !queue.waiters.remove(waiter)) {
                throw Invariant.broken("a waiter is missing from the queue of one of its keys");
            }
            mayResume |= held.contains(queue);
            if (queue.waiters.isEmpty()) {
                ofKey.remove(queueIdOf(waiter));
                ready.remove(queue);
                held.remove(queue);
            }
            if (ofKey.isEmpty()) {
                queues.remove(key);
            }
        }
        Invariant.check(
                memory.bytes() > 0 || memory.bytes() == 0 && queues.isEmpty() && ready.isEmpty() && held.isEmpty(),
                "the waiters of %d keys are charged %d bytes",
                queues.size(),
                memory.bytes());
    }

    /** Notes the changes of an operation, which may have made elements available. */
    void changed(List<Change> changes) {
        for (var change : changes) {
            for (var queue : queuesOf(change)) {
                if (held.remove(queue) || queue.mayBeUnblockedBy(change)) {
                    ready.add(queue);
                }
            }
        }
    }

    private List<Queue> queuesOf(Change change) {
        var affected = new ArrayList<Queue>();
        if (change.getKind() == Change.Kind.RANGE_DELETED) {
            queues.values().forEach(ofKey -> affected.addAll(ofKey.values()));
        } else {
            affected.addAll(queues.getOrDefault(change.getKey(), Map.of()).values());
        }
        return affected;
    }

    /**
     * The waiter to try next; null if none can succeed. The caller must call {@link #served}, {@link #foundNothing} or
     * {@link #hold}.
     */
    @Nullable
    Waiter next() {
        return ready.isEmpty() ? null : nextQueue().waiters.first();
    }

    /** The key whose element the {@link #next} waiter may get. */
    ByteString nextKey() {
        return nextQueue().key;
    }

    /** Has the waiters of a key tried again, because an element that was reserved for another waiter may be free. */
    void retry(ByteString key) {
        for (var queue : queues.getOrDefault(key, Map.of()).values()) {
            if (!held.contains(queue)) {
                ready.add(queue);
            }
        }
    }

    void retryAll() {
        held.clear();
        queues.values().forEach(ofKey -> ready.addAll(ofKey.values()));
    }

    private Queue nextQueue() {
        return ready.iterator().next();
    }

    /** Removes the {@link #next} waiter. Invariant: no other waiter is served, so the oldest always goes first. */
    void served(Waiter waiter) {
        Invariant.check(next() == waiter, "a waiter is served out of order");
        var queue = nextQueue();
        queue.hasBacklog = true;
        queue.urgentWaiters = Math.max(0, queue.urgentWaiters - 1);
        remove(waiter);
    }

    void foundNothing() {
        var queue = nextQueue();
        queue.hasBacklog = false;
        queue.urgentWaiters = 0;
        ready.remove(queue);
    }

    // ---- asking lanes -------------------------------------------------------------------------------------------

    /**
     * Called when the {@link #next} waiter has found an element. If the waiter's lane is stale, starts a liveness check
     * and holds the queue. If the queue has had several elements, all stale lanes are checked at once. Otherwise
     * waiters on many nodes would each need a round trip, one after the other.
     *
     * @param isStale whether a lane must be asked before an element is popped for it
     * @return false if the waiter may take the element now
     */
    boolean hold(Predicate<Lane> isStale) {
        var queue = nextQueue();
        var lane = queue.waiters.first().lane();
        if (queue.urgentWaiters > 0 || !isStale.test(lane)) {
            return false;
        }
        lane.isAsked = true;
        if (queue.hasBacklog) {
            lanes.values().forEach(other -> other.isAsked |= !other.waiters.isEmpty() && isStale.test(other));
        }
        ready.remove(queue);
        Invariant.check(held.add(queue), "a queue of waiters was both ready and held");
        return true;
    }

    /**
     * Moves each held queue to {@link #ready} if the lane of its oldest waiter has no liveness check in progress any
     * more.
     */
    void resumeQueues() {
        if (mayResume) {
            mayResume = false;
            held.stream().filter(queue -> !queue.waiters.first().lane().isAsked).forEach(ready::add);
            held.removeIf(ready::contains);
        }
    }

    /**
     * Whether a blocking command has taken the last element of a key that is held for an older waiter. The command must
     * then be rolled back and queue behind that waiter. Otherwise a client that releases a semaphore and at once
     * acquires it again would starve the other nodes. A command with several keys or a short timeout keeps the element,
     * because waiting could make it miss the elements of its other keys, or time out.
     *
     * @param since see {@link Waiter#since}
     * @param changes the changes that the command has made
     */
    boolean overtakesWaiter(Blocking command, long since, List<Change> changes) {
        boolean mayWait = command.timeoutMillis() == 0 || command.timeoutMillis() > ASK_TIMEOUT_MILLIS;
        if (held.isEmpty() || !mayWait || command.keys().size() > 1) {
            return false;
        }
        var key = command.keys().get(0);
        var queue = queues.getOrDefault(key, Map.of()).get(queueIdOf(command));
        return queue != null
                && held.contains(queue)
                && queue.waiters.first().since() <= since
                && changes.stream()
                        .anyMatch(change -> change.getKind() == Change.Kind.DELETE
                                && change.getKey().equals(key));
    }

    /**
     * If an operation's changes discard elements that are held for waiters, makes those queues ready, to be served
     * without a liveness check. In Redis the waiters would have had these elements already, so a signal such as RPUSH
     * followed by DEL or LTRIM must still reach them.
     *
     * @return whether there are such queues. The caller must then undo the operation, and repeat it after serving the
     *     waiters
     */
    boolean preempt(List<Change> changes) {
        boolean hasPreempted = false;
        for (int i = 0; i < changes.size() && !held.isEmpty(); i++) {
            var change = changes.get(i);
            for (var queue : queuesOf(change)) {
                if (discards(change, queue.key) && held.remove(queue)) {
                    // For LTRIM, serve one waiter and then run the trim again. So only the elements that the trim would
                    // really discard are popped without a liveness check.
                    queue.urgentWaiters = change.getKind() == Change.Kind.FIELDS_CHANGED ? 1 : queue.waiters.size();
                    ready.add(queue);
                    hasPreempted = true;
                }
            }
        }
        return hasPreempted;
    }

    private static boolean discards(Change change, ByteString key) {
        return switch (change.getKind()) {
            case DELETE -> !POP_EVENTS.contains(KeyspaceEvent.of(change));
            case FIELDS_CHANGED ->
                KeyspaceEvent.of(change) == KeyspaceEvent.LTRIM
                        && (change.getIsSuperseded() || change.getFieldsCount() + change.getDeletedRangesCount() > 0);
            case SET -> true;
            case RANGE_DELETED -> new KeySpan(change.getKey(), change.getTo()).contains(key);
            default -> false;
        };
    }
}
