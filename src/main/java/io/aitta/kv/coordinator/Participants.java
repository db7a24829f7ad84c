package io.aitta.kv.coordinator;

import io.aitta.common.SlotMap;
import io.aitta.kv.coordinator.TurnMessage.LockResponse;
import io.aitta.kv.coordinator.TurnMessage.SendLockRequest;
import io.aitta.proto.record.v1.TurnWrites;
import io.aitta.proto.v1.TurnNumber;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Supplier;

/**
 * The partitions of a table, as the coordinator's primary sees them during its term. It numbers the turns. There is
 * always a current turn, which may have no operations yet: its lock requests release the locks of the turns before it.
 *
 * <p>Invariant: the current turn ends only when its log entry is committed, if it has one. Otherwise a lock request of the next turn could
 * release locks whose write set is still to come. Not thread-safe.
 */
final class Participants {

    private final Map<Integer, Participant> byId = new TreeMap<>();
    private final Supplier<SlotMap> topology;

    private TurnNumber turn;

    /** Whether an outage has ended since the last {@link #takeRecovery}. */
    private boolean hasRecovery;

    /**
     * @param topology the table's partitions as the node knows them now
     * @param stored the write sets that earlier primaries have stored, by partition
     */
    Participants(long term, Supplier<SlotMap> topology, Map<Integer, TurnWrites> stored) {
        this.topology = topology;
        turn = TurnNumber.newBuilder().setTerm(term).setCounter(1).build();
        stored.forEach((partition, writes) -> of(partition).owe(writes, 0));
    }

    Participant of(int partition) {
        return byId.computeIfAbsent(partition, Participant::new);
    }

    SlotMap slotMap() {
        return topology.get();
    }

    TurnNumber turn() {
        return turn;
    }

    /** Begins the next turn, now that the current turn is committed with these write sets. */
    void committed(Map<Integer, TurnWrites> writeSets) {
        writeSets.forEach((partition, writes) -> of(partition).owe(writes, turn.getCounter()));
        turn = turn.toBuilder().setCounter(turn.getCounter() + 1).build();
    }

    /**
     * Handles a partition's report that it has held its locks for too long, by scheduling a lock request that releases
     * them. The locks may belong to an unfinished turn of an earlier primary.
     */
    void onUnlockWanted(int partition) {
        of(partition).mayHoldLocksOf(0);
    }

    /** Adds the lock requests that are due to {@code messages}: see {@link Participant#nextLockRequest}. */
    void addLockRequests(List<TurnMessage> messages, boolean isSteady, long nowNanos) {
        for (var participant : byId.values()) {
            participant.nextLockRequest(turn, isSteady, nowNanos).ifPresent(messages::add);
        }
    }

    /** Whether a later lock request has replaced this one, so that its response means nothing. */
    boolean hasReplaced(SendLockRequest request) {
        return of(request.partition()).hasReplaced(request);
    }

    /** Returns whether the response grants the locks that the current turn waits for. */
    boolean onLockResponse(LockResponse response, long nowNanos) {
        int partition = response.request().partition();
        var participant = of(partition);
        boolean wasDown = participant.outage() != null;
        var slots = wasDown ? slotMap().ranges().get(partition) : null;
        boolean grants = participant.onOutcome(response.request(), response.outcome(), turn, slots, nowNanos);
        hasRecovery |= wasDown && participant.outage() == null;
        return grants;
    }

    void onFailure(SendLockRequest request, String why, long nowNanos) {
        of(request.partition()).onFailure(request, why, nowNanos);
    }

    /** Whether a partition that was down has responded since the last call. */
    boolean takeRecovery() {
        boolean result = hasRecovery;
        hasRecovery = false;
        return result;
    }

    boolean hasUnacknowledgedWrites(int partition) {
        return of(partition).hasUnacknowledgedWrites();
    }

    /** The size of the write sets that are kept in memory until their partitions acknowledge them. */
    long unacknowledgedBytes() {
        long bytes = 0;
        for (var participant : byId.values()) {
            bytes += participant.unacknowledgedBytes();
        }
        return bytes;
    }

    /** Whether some partition has a lock request in flight, or needs one. */
    boolean isBusy() {
        return byId.values().stream().anyMatch(participant -> participant.isBusy(turn));
    }
}
