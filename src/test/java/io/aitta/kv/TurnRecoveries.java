package io.aitta.kv;

import static io.aitta.sim.World.MILLI;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.common.RecoveryEpochs;
import io.aitta.kv.coordinator.StoredWriteSets;
import io.aitta.kv.space.AffectedTurns;
import io.aitta.kv.space.Turns;
import io.aitta.proto.record.v1.AppliedWrites;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Effects;
import io.aitta.proto.record.v1.LockRequest;
import io.aitta.proto.v1.TurnNumber;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/**
 * The forced recoveries of a {@link TurnWorld}, in which partitions and the coordinator continue with any prefixes of
 * their logs. Acknowledged writes are lost then, so the history is not serializable. This class checks what still holds:
 * no collection is corrupt, no version of a key is issued twice, and only the reported turns are incomplete.
 */
final class TurnRecoveries {
    /** A partition's state after a log entry. */
    private record Logged(Effects entry, MemoryState state, Map<ByteString, Long> versions) {}

    /** The first turn that a recovery has reported as affected, and the last turn before that recovery. */
    private record Report(TurnNumber first, TurnNumber last) {
        boolean covers(TurnNumber turn) {
            return Turns.ORDER.compare(first, turn) <= 0 && Turns.ORDER.compare(turn, last) <= 0;
        }
    }

    private final TurnWorld world;
    private final Map<Integer, List<Logged>> logs = new HashMap<>();
    private final List<MemoryState> coordinatorLog = new ArrayList<>(List.of(new MemoryState()));
    private final List<Report> reports = new ArrayList<>();

    /** The turn or the log entry that has issued each version of each key, including the lost ones. */
    private final Map<Map.Entry<ByteString, Long>, Object> issuers = new HashMap<>();

    private TurnNumber newestTurn = Turns.NONE;
    private long recoveryEpoch;

    /** Decided at the first recovery. In such a world, no report of a partition covers what the coordinator has lost. */
    private boolean recoversOnlyCoordinator;

    TurnRecoveries(TurnWorld world) {
        this.world = world;
    }

    // ---- the logs -----------------------------------------------------------------------------------------------

    void onApplied(int partition, Effects entry, MemoryState state, Map<ByteString, Long> versions) {
        if (!world.hasRecoveries) {
            return;
        }
        state.fields();
        var writes = entry.getAppliedWrites();
        for (int i = 0; i < entry.getChangesCount(); i++) {
            boolean isOfTurn = i >= writes.getFirstChange() && i < writes.getFirstChange() + writes.getChanges();
            issue(entry.getChanges(i), isOfTurn ? writes.getTurn() : entry);
        }
        newestTurn = Turns.max(newestTurn, entry.getLocks().getTurn());
        logOf(partition).add(new Logged(entry, copyOf(state), Map.copyOf(versions)));
    }

    void onCoordinatorApplied(MemoryState store) {
        if (world.hasRecoveries) {
            for (var writes : StoredWriteSets.read(store).values()) {
                writes.getChangesList().forEach(change -> issue(change, writes.getTurn()));
            }
            coordinatorLog.add(copyOf(store));
        }
    }

    private void issue(Change change, Object issuer) {
        if (change.getKind() == Change.Kind.FIELDS_CHANGED) {
            assertThat(issuers.computeIfAbsent(Map.entry(change.getKey(), change.getVersion()), version -> issuer))
                    .as("the issuer of version %d", change.getVersion())
                    .isEqualTo(issuer);
        }
    }

    private List<Logged> logOf(int partition) {
        return logs.computeIfAbsent(partition, id -> new ArrayList<>());
    }

    static MemoryState copyOf(MemoryState state) {
        var copy = new MemoryState();
        copy.rows.putAll(state.rows);
        copy.applied.mergeFrom(state.applied.build());
        copy.timestampMillis = state.timestampMillis;
        copy.revision = state.revision;
        return copy;
    }

    // ---- recoveries ---------------------------------------------------------------------------------------------

    /** Aims recoveries at the time when the coordinator has begun to rely on a lock request, most of all one with locks. */
    void onResponse(TurnPartition partition, LockRequest lockRequest) {
        boolean locks = lockRequest.hasAll() || lockRequest.getKeysCount() > 0;
        if (!world.hasRecoveries || !world.hasFaults || !world.chance(locks ? 0.12 : 0.01)) {
            return;
        }
        world.after(world.random.nextLong(world.chance(0.7) ? MILLI / 2 : 5 * MILLI), () -> {
            inject(partition);
            // A client uses a key that may no longer be locked, and then a duplicate of the lock request arrives.
            if (lockRequest.getKeysCount() > 0 && world.chance(0.5)) {
                byte[] pop = Commands.write("lpop", world.pick(lockRequest.getKeysList()));
                partition.write(new Evaluator.Request(null, List.of(pop)), (outcomes, index) -> {});
                world.send(() -> partition.lockRequest(lockRequest, (outcomes, index) -> {}));
            }
        });
    }

    /** Recovers this partition or the coordinator, or forces a new cluster, in which any groups lose entries. */
    private void inject(TurnPartition chosen) {
        recoversOnlyCoordinator |= recoveryEpoch++ == 0 && world.chance(0.25);
        boolean isNewCluster = !recoversOnlyCoordinator && world.chance(0.3);
        boolean recoversCoordinator = recoversOnlyCoordinator || world.chance(isNewCluster ? 0.8 : 0.2);
        var kept = new ArrayList<AffectedTurns.Survivor>();
        for (var partition : world.partitions.values()) {
            boolean isRecovered = isNewCluster ? world.chance(0.8) : !recoversCoordinator && partition == chosen;
            if (isRecovered) {
                recover(partition);
            }
            kept.add(new AffectedTurns.Survivor(AffectedTurns.stateOf(partition.locks()), !isRecovered));
        }
        if (recoversCoordinator) {
            world.count("the coordinator is recovered");
            var store = truncate(coordinatorLog, 1);
            world.coordinator.continueWith(recoveryEpoch * RecoveryEpochs.TERMS, copyOf(store));
        } else if (isNewCluster) {
            world.coordinator.failOver();
        }
        AffectedTurns.first(kept, !recoversCoordinator || world.bug == TurnBug.REPORT_IGNORES_COORDINATOR)
                .ifPresent(first -> reports.add(new Report(first, newestTurn)));
    }

    /** A partition keeps its splits, because this world has no orchestrator that would repeat them. */
    private void recover(TurnPartition partition) {
        var log = logOf(partition.id);
        if (!log.isEmpty()) {
            world.count("a partition is recovered");
            int least = log.size();
            while (least > 1 && !log.get(least - 1).entry.hasSplit()) {
                least--;
            }
            var last = truncate(log, least);
            partition.continueWith(recoveryEpoch * RecoveryEpochs.TERMS, last.state, last.versions);
        }
    }

    /** Removes entries from the end, usually few, and returns the last one that remains. */
    private <T> T truncate(List<T> log, int leastSize) {
        int lost = world.random.nextInt(world.chance(0.8) ? 3 : 2 * log.size());
        log.subList(Math.max(leastSize, log.size() - lost), log.size()).clear();
        return log.get(log.size() - 1);
    }

    /** Call it when all write sets have been delivered. */
    void checkReports() {
        var byTurn = logs.values().stream()
                .flatMap(List::stream)
                .map(Logged::entry)
                .filter(Effects::hasAppliedWrites)
                .map(Effects::getAppliedWrites)
                .collect(Collectors.groupingBy(AppliedWrites::getTurn));
        byTurn.forEach((turn, parts) -> {
            if (parts.size() < parts.get(0).getPartitions()) {
                world.count("a turn is incomplete");
                assertThat(reports).as("the reports of turn %s", turn).anyMatch(report -> report.covers(turn));
            }
        });
    }
}
