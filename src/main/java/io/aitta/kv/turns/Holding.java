package io.aitta.kv.turns;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.aitta.common.Invariant;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.kv.turns.Participant.Outage;
import io.aitta.kv.turns.TurnMessage.ReadRows;
import io.aitta.proto.record.v1.Rows;
import io.aitta.proto.record.v1.SessionRecord;
import io.aitta.proto.record.v1.Step;
import io.aitta.proto.record.v1.StepOutcome;
import io.aitta.proto.record.v1.WatchedKey;
import io.aitta.proto.v1.TurnNumber;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * What one turn holds in one partition, and what it still needs from there. Needs are added only while the turn waits
 * for nothing. They are then met by at most one Step, followed by any number of reads. Not thread-safe.
 */
final class Holding {

    /**
     * A partition keeps its locked keys in its apply state, which it writes with every batch of rows. A turn that needs
     * more keys than this, or more bytes of them, locks the whole partition instead.
     */
    static final int MAX_KEYS = 1_000;

    private static final int MAX_KEY_BYTES = 64 << 10;

    /** What the turn waits for. */
    private enum Awaits {
        NOTHING,
        LOCKS,
        ROWS,
        /** A read has failed, and is sent again after a pause. */
        RETRY
    }

    final Participant participant;
    final SlotRange slots;

    private final Set<ByteString> locked = new HashSet<>();
    private boolean isAllLocked;
    private final Map<WatchedKey, Boolean> changed = new HashMap<>();
    private final Map<SessionRecord, ByteString> knownOutcomes = new HashMap<>();

    /** The newest response that has granted locks, without its rows; null until then. */
    private @Nullable StepOutcome grant;

    private long lockIndex;

    private final Set<ByteString> wantedKeys = new LinkedHashSet<>();
    private boolean wantsAll;
    private final Set<WatchedKey> wantedWatches = new LinkedHashSet<>();
    private final Set<SessionRecord> wantedSessions = new LinkedHashSet<>();
    final WantedRows wantedRows = new WantedRows();

    /** The size of the locked and the wanted keys. */
    private long keyBytes;

    private Awaits awaits = Awaits.NOTHING;

    /** When the turn began to wait for the next response. */
    private long sinceNanos;

    private long retryAtNanos;
    private @Nullable ReadRows read;

    /** Why the turn asks this partition for nothing more; null if it may. What the turn holds stays valid. */
    private @Nullable Outage outage;

    Holding(Participant participant, SlotRange slots) {
        this.participant = participant;
        this.slots = slots;
        outage = participant.outage();
    }

    // ---- needs: each method returns whether the need is met, and otherwise records it -----------------------------

    boolean needKey(ByteString key) {
        if (isAllLocked || locked.contains(key)) {
            return true;
        }
        if (!wantsAll && wantedKeys.add(key)) {
            keyBytes += key.size();
            wantsAll = locked.size() + wantedKeys.size() > MAX_KEYS || keyBytes > MAX_KEY_BYTES;
        }
        return false;
    }

    boolean isAllLocked() {
        return isAllLocked;
    }

    boolean needAll() {
        wantsAll = !isAllLocked;
        return isAllLocked;
    }

    /** The key must be needed too. */
    boolean needWatch(WatchedKey watched) {
        boolean isKnown = changed.containsKey(watched);
        if (!isKnown) {
            wantedWatches.add(watched);
        }
        return isKnown;
    }

    /** The first key of the session's operation must be needed too. */
    boolean needSession(SessionRecord session) {
        boolean isKnown = knownOutcomes.containsKey(session);
        if (!isKnown) {
            wantedSessions.add(session);
        }
        return isKnown;
    }

    /** Whether further operations should wait for the next turn, so that their keys do not lock the whole partition. */
    boolean hasManyKeys() {
        return !isAllLocked
                && !wantsAll
                && (locked.size() + wantedKeys.size() > MAX_KEYS / 2 || keyBytes > MAX_KEY_BYTES / 2);
    }

    // ---- requests and responses -----------------------------------------------------------------------------------

    /** Asks for what is needed, and gives up on a partition that has taken too long. Returns a read to send. */
    Optional<ReadRows> proceed(TurnNumber turn, long nowNanos) {
        if (awaits != Awaits.NOTHING && nowNanos - sinceNanos > participant.waitNanos()) {
            participant.markDown("it has not responded for " + (nowNanos - sinceNanos) / 1_000_000 + " ms", nowNanos);
        }
        if (outage == null) {
            outage = participant.outage();
        }
        if (outage != null) {
            forgetWantedLocks();
            wantedRows.clear();
            awaits = Awaits.NOTHING;
        } else if (awaits == Awaits.NOTHING && wantsLocks()) {
            participant.want(wantedLocks());
            awaits = Awaits.LOCKS;
            sinceNanos = nowNanos;
        } else if (awaits == Awaits.NOTHING && !wantedRows.isEmpty()
                || awaits == Awaits.RETRY && nowNanos - retryAtNanos >= 0) {
            sinceNanos = awaits == Awaits.RETRY ? sinceNanos : nowNanos;
            awaits = Awaits.ROWS;
            read = new ReadRows(participant.id, lockIndex, wantedRows.request(turn));
            return Optional.of(read);
        }
        return Optional.empty();
    }

    private boolean wantsLocks() {
        return wantsAll || !wantedKeys.isEmpty() || !wantedWatches.isEmpty() || !wantedSessions.isEmpty();
    }

    private Step wantedLocks() {
        var step = Step.newBuilder().addAllWatched(wantedWatches).addAllSessions(wantedSessions);
        return (wantsAll ? step.setAll(SlotRanges.encode(slots)) : step.addAllKeys(wantedKeys)).build();
    }

    private void forgetWantedLocks() {
        wantedKeys.clear();
        wantsAll = false;
        wantedWatches.clear();
        wantedSessions.clear();
    }

    void onGranted(Step step, StepOutcome outcome, long index, RowCopy copy) {
        Invariant.check(awaits == Awaits.LOCKS, "a partition grants locks that the turn does not wait for");
        locked.addAll(step.getKeysList());
        isAllLocked |= step.hasAll();
        for (int i = 0; i < step.getWatchedCount(); i++) {
            changed.put(step.getWatched(i), outcome.getChanged(i));
        }
        for (int i = 0; i < step.getSessionsCount(); i++) {
            knownOutcomes.put(step.getSessions(i), outcome.getKnownOutcomes(i));
        }
        for (var row : outcome.getRowsList()) {
            copy.put(
                    row.getKey().toByteArray(),
                    row.getRow().isEmpty() ? RowCopy.ABSENT : row.getRow().toByteArray());
        }
        grant = outcome.toBuilder().clearRows().build();
        lockIndex = index;
        if (step.hasAll()) {
            // The response has no rows, but the keys that caused the lock are going to be read.
            wantedKeys.forEach(key -> wantedRows.add(RowLayout.value(key)));
        }
        forgetWantedLocks();
        wantedRows.removeKnown(copy);
        awaits = Awaits.NOTHING;
    }

    /** @param rows null if the read has failed */
    void onRead(ReadRows sent, @Nullable Rows rows, RowCopy copy, long nowNanos) {
        if (awaits != Awaits.ROWS || sent != read) {
            return;
        }
        if (rows == null) {
            awaits = Awaits.RETRY;
            retryAtNanos = nowNanos + Participant.MIN_PAUSE_NANOS;
        } else if (rows.getIsUnlocked()) {
            participant.markDown("a later coordinator has released the locks", nowNanos);
        } else {
            wantedRows.receive(sent.rows(), rows, copy);
            awaits = Awaits.NOTHING;
        }
    }

    boolean isWaiting() {
        return awaits != Awaits.NOTHING;
    }

    // ---- what the partition has said ------------------------------------------------------------------------------

    @Nullable
    Outage outage() {
        return outage;
    }

    @Nullable
    StepOutcome grant() {
        return grant;
    }

    long lockIndex() {
        return lockIndex;
    }

    boolean hasChanged(WatchedKey watched) {
        return requireNonNull(changed.get(watched), "the watched key was not compared");
    }

    ByteString knownOutcome(SessionRecord session) {
        return requireNonNull(knownOutcomes.get(session), "the session was not looked up");
    }
}
