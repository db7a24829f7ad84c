package io.aitta.topology;

import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.proto.record.v1.Holders;
import io.aitta.proto.record.v1.LockPause;
import io.aitta.proto.record.v1.LockPausesRecord;
import java.util.List;
import java.util.function.Predicate;

/**
 * Keeps a lock from getting a second holder when its row is destroyed. The first holder may believe for a whole lease that it has the lock,
 * so the lock is <em>paused</em> for that long: no other claim gets it or renews it. The orchestrator's {@code PauseTimers} measure the time.
 *
 * <p>A restore and a drop first seal the table, whose partitions report their holders, so only those locks are paused. A forced recovery
 * or a forced drop cannot ask, and pauses all locks of the lost slots. For that, the topology has the longest lease that any claim in the
 * table may have. A table that has never had a lock has none, and is never paused. Immutable.
 */
public final class LockPauses extends RecordView<LockPausesRecord> {
    public static final LockPauses NONE = new LockPauses(LockPausesRecord.getDefaultInstance());

    /** Beyond this many pauses of single locks, whole tables are paused, which keeps the topology small. */
    static final int MAX_SINGLE = 300;

    /** This key of {@code _meta} is written with cluster version 8. From then on, no old record may be renewed or created. */
    public static final String OLD_RECORDS_CLOSED = "lease-records-closed";

    /** Replicas that were not sealed renew locks until the topology reaches them. */
    private static final int UNSEALED_MILLIS = 5_000;

    LockPauses(LockPausesRecord record) {
        super(record);
    }

    /** No claim in the table has a longer lease; 0 if it has had no lock. */
    public int longestMillis(String table) {
        return record.getLongestMillisOrDefault(table, 0);
    }

    public List<LockPause> all() {
        return record.getPausesList();
    }

    /** Whether {@code _meta} may still have records of leases and locks from before cluster version 8. */
    public boolean hasOldRecords() {
        return record.getHasOldRecords();
    }

    /** The length of the longest pause that keeps a claim from a lock; 0 if there is none. */
    public int millisOf(String table, byte[] lock, String claim) {
        int millis = 0;
        for (LockPause pause : all()) {
            boolean applies = pause.getTable().equals(table)
                    && (pause.hasKeyHash()
                            ? pause.getKeyHash() == KeyHash.fingerprintOf(lock)
                                    && !pause.getClaim().equals(claim)
                            : new SlotRange(pause.getFirstSlot(), pause.getLastSlot()).contains(KeyHash.slotOf(lock)));
            millis = applies ? Math.max(millis, pause.getMillis()) : millis;
        }
        return millis;
    }

    /** The pauses that wait only for this former holder. */
    public List<LockPause> waitingFor(String table, byte[] lock, String claim) {
        return all().stream()
                .filter(pause -> pause.getTable().equals(table)
                        && pause.getClaim().equals(claim)
                        && pause.getKeyHash() == KeyHash.fingerprintOf(lock))
                .toList();
    }

    /** The mutexes of a report, or one pause of all slots if they are many. */
    public static Holders fewer(Holders report) {
        var mutexes = report.getMutexesList();
        return Holders.newBuilder()
                .addAllMutexes(mutexes.size() <= MAX_SINGLE ? mutexes : List.of(covering(mutexes)))
                .build();
    }

    private static LockPause covering(List<LockPause> pauses) {
        return of(
                SlotRange.ALL,
                pauses.stream().mapToInt(LockPause::getMillis).max().orElseThrow());
    }

    private static LockPause of(SlotRange slots, int millis) {
        return LockPause.newBuilder()
                .setFirstSlot(slots.first())
                .setLastSlot(slots.last())
                .setMillis(millis)
                .build();
    }

    /** @param epoch that of the topology which gets the pauses */
    public LockPauses with(String table, List<LockPause> pauses, Epoch epoch) {
        var next = record.toBuilder();
        for (LockPause pause :
                pauses.isEmpty() || all().size() + pauses.size() <= MAX_SINGLE ? pauses : List.of(covering(pauses))) {
            next.addPauses(pause.toBuilder().setTable(table).setEpoch(epoch.value()));
        }
        return new LockPauses(next.build());
    }

    /** Pauses the locks of slots whose holders are unknown. */
    public LockPauses withLost(String table, SlotRange slots, Epoch epoch) {
        int millis = longestMillis(table);
        return millis == 0 ? this : with(table, List.of(of(slots, millis + UNSEALED_MILLIS)), epoch);
    }

    public LockPauses without(Predicate<LockPause> which) {
        return new LockPauses(record.toBuilder()
                .clearPauses()
                .addAllPauses(all().stream().filter(which.negate()).toList())
                .build());
    }

    /** @param millis 0 for a table that is dropped */
    public LockPauses withLongest(String table, int millis) {
        var next = record.toBuilder();
        return new LockPauses(
                (millis == 0 ? next.removeLongestMillis(table) : next.putLongestMillis(table, millis)).build());
    }

    public LockPauses withOldRecords(boolean mayExist) {
        return new LockPauses(record.toBuilder().setHasOldRecords(mayExist).build());
    }
}
