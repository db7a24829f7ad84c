package io.aitta.partition.replica.retention;

import static io.aitta.partition.replica.Statuses.N1;
import static io.aitta.partition.replica.Statuses.N2;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.kv.Operations;
import io.aitta.partition.replica.ClusterFacts;
import io.aitta.partition.replica.LiveGroup;
import io.aitta.partition.replica.LiveNode;
import io.aitta.partition.replica.LocalReplica;
import io.aitta.partition.replica.ReplicaLog;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.raft.Input;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Term;
import io.aitta.storage.journal.Replays;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.LongPredicate;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** The history that a binlog retains must not exhaust a node's disk or memory. */
@Tag("slow")
class HistoryLimitsTest extends LiveGroup {
    private static final int MIB = 1 << 20;
    private static final int VALUE_BYTES = 256 << 10;

    private LiveNode n1;
    private long budgetBytes = 1 << 30;
    private BinlogRetention retention;
    private ClusterFacts cluster = ClusterFacts.UNKNOWN;
    private volatile LongPredicate space = bytes -> true;

    @Override
    public boolean hasSpaceForSnapshot(long bytes) {
        return space.test(bytes);
    }

    /** Leaves one value in the store, and 12 MiB of history. */
    @BeforeEach
    void fill() {
        start(N1);
        n1 = nodes.get(0);
        retention = new BinlogRetention(
                n1.replicas, n1.resources.clock(), () -> cluster, () -> budgetBytes, () -> Duration.ofDays(30));
        for (int i = 0; i < 48; i++) {
            n1.write(P, "k", new byte[VALUE_BYTES]);
        }
        checkpoint();
    }

    @Test
    void theHistoryIsTrimmedAtOnceOnLowDiskSpaceEvenIfABackupNeedsIt() {
        cluster = new ClusterFacts(Map.of(), 1, true);
        budgetBytes = 14 * MIB;
        assertThat(retention.mustShrink()).isFalse();
        checkpoint();
        assertThat(retention.lastReport().getNeededBytes()).isBetween(12L * MIB, 13L * MIB);
        assertThat(retention.lastReport().getSlowestReader()).isEqualTo("the next incremental backup (partition p/0)");
        assertThat(retention.lastReport().getRemovedMillis()).isZero();

        budgetBytes = 2 * MIB;
        assertThat(retention.mustShrink()).isTrue();
        checkpoint();
        assertThat(retention.mustShrink()).isFalse();
        assertThat(binlogBytes(n1)).isBetween(MIB, 2 * MIB);
        checkpoint();
        assertThat(retention.lastReport().getNeededBytes()).isZero();
        assertThat(retention.lastReport().getLostReaders()).isOne();
        assertThat(retention.lastReport().getRemovedMillis()).isPositive();
    }

    @Test
    void aSnapshotIsInstalledWithoutAHistoryThatDoesNotFit() {
        var n2 = node("n2", dir.resolve("n2"));
        transferSnapshot(n2, bytes -> bytes <= 2 * MIB);
        assertThat(n2.read(P, "k", ReadLevel.EVENTUAL)).hasSize(VALUE_BYTES);
        assertThat(binlogBytes(n2)).isLessThan(3 * MIB);
        n2.await("the fetched part is purged", () -> binlogBytes(n2) < VALUE_BYTES);
    }

    @Test
    void aRestartDuringASnapshotTransferWouldReplayLittleOfTheHistory() {
        var n2 = node("n2", dir.resolve("n2"));
        var longestReplay = new AtomicInteger();
        transferSnapshot(n2, bytes -> {
            longestReplay.accumulateAndGet(Replays.bytes(n2.journal, ReplicaLog.persistenceId(N2, P)), Math::max);
            return true;
        });
        assertThat(longestReplay).hasValueBetween(VALUE_BYTES, 5 * MIB);
        assertThat(n2.replicas.get(P).changes().keptAfter()).isZero();
        assertThat(binlogBytes(n2)).isGreaterThan(12 * MIB);
    }

    /** @param hasSpace called for each chunk that arrives */
    private void transferSnapshot(LiveNode n2, LongPredicate hasSpace) {
        space = hasSpace;
        n1.await("the nodes know each other", () -> n1.health.isReachable(N2) && n2.health.isReachable(N1));
        assignments.give(P, N1, N2);
        n2.review();
        n1.replicas.get(P).decide(new Input.ChangeMembership(new Input.Change.AddLearner(N2)));
        n2.await("a replica", () -> n2.replicas.get(P) != null);
        n2.await("installed", () -> n2.replicas.get(P).appliedIndex() > 0);
    }

    private void checkpoint() {
        var replica = n1.replicas.get(P);
        var applied = replica.store().applyState();
        n1.store.flush();
        var flushed =
                new Input.StoreFlushed(new LogIndex(applied.getAppliedIndex()), new Term(applied.getAppliedTerm()));
        retention.plan(Map.of(replica, flushed)).forEach(LocalReplica::decide);
        // This write follows the checkpoint and its purge, and a full disk accepts it.
        n1.write(P, Operations.removeExpired(1));
    }

    private static int binlogBytes(LiveNode node) {
        var rows = node.journal.binlogs().read(ReplicaLog.persistenceId(node.id, P), 0, Long.MAX_VALUE, Long.MAX_VALUE);
        return rows.toCompletableFuture().join().stream()
                .mapToInt(row -> row.payload().length)
                .sum();
    }
}
