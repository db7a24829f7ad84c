package io.aitta.partition.replica;

import com.google.common.base.Throwables;
import io.aitta.common.Invariant;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.ReplicaStatus.Closed;
import io.aitta.partition.replica.ReplicaStatus.Open;
import io.aitta.partition.replica.flow.StallDetector;
import io.aitta.raft.Status;
import io.aitta.raft.Term;
import io.aitta.storage.rocksdb.ReplicaStore;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.LongAdder;
import org.jspecify.annotations.Nullable;

/**
 * How far a replica has come, as other threads may know it: its {@link ReplicaStatus}, and the entries that its store
 * may show. The replica's actor writes it. Any thread may read it, or listen to it.
 *
 * <p>All fields are volatile, so all threads see their changes in one order. The readers rely on these rules:
 *
 * <ol>
 *   <li>A status without a lease is published before the message or the entry that ends the lease leaves the replica. So
 *       if {@link ReadGate} finds the lease both before and after it takes a snapshot, the snapshot is current.
 *   <li>{@link #beginApplying} precedes the change of the store. So {@link #newestIndex}, called after a read, covers
 *       all that the read has seen.
 *   <li>{@link #enterTerm} precedes every message of that term. So a replica that has voted for a successor confirms no read
 *       of the former primary.
 * </ol>
 */
public final class ReplicaProgress {
    private final PartitionId id;
    private final ReplicaStore store;
    private final StallDetector stalls;
    private final LongAdder changesOfNode;
    private final List<Runnable> listeners = new CopyOnWriteArrayList<>();

    private volatile ReplicaStatus status = Closed.STARTING;

    /** The term of the last message, or a newer one. The term of {@link #status} may be older. */
    private volatile Term term = Term.ZERO;

    /** The store may show entries up to this index, even if its apply state does not say so yet. */
    private volatile long applying;

    /** Whether the primary has offered a snapshot instead of entries, and nothing was applied or installed since. */
    private volatile boolean awaitsSnapshot;

    private volatile @Nullable String brokenInvariant;

    /** @param changesOfNode see {@link LocalReplicas#changes} */
    ReplicaProgress(PartitionId id, ReplicaStore store, StallDetector stalls, LongAdder changesOfNode) {
        this.id = id;
        this.store = store;
        this.stalls = stalls;
        this.changesOfNode = changesOfNode;
    }

    // ---- reading ------------------------------------------------------------------------------------------------

    /** The published status; null unless the binlog is open. */
    @Nullable
    Open open() {
        return status instanceof Open open ? open : null;
    }

    /** The Raft status after the last step; null unless the binlog is open. */
    @Nullable
    Status raft() {
        return status instanceof Open open ? open.raft() : null;
    }

    /**
     * The newest term in which this replica may have sent a message. {@link Term#ZERO} unless it has replayed its binlog and
     * belongs to its group: it could then have forgotten a vote.
     */
    Term termAsMember(NodeId self) {
        var now = raft();
        return now != null && now.membership().contains(self) ? term : Term.ZERO;
    }

    boolean isStarting() {
        return status == Closed.STARTING;
    }

    long appliedIndex() {
        return store.applyState().getAppliedIndex();
    }

    /** The index that was last passed to {@link #beginApplying}. */
    long applyingIndex() {
        return applying;
    }

    /** An upper bound for the log index of the data that a read has seen. Call it after the read. */
    public long newestIndex() {
        return Math.max(applying, appliedIndex());
    }

    /**
     * Whether this replica is receiving its group's committed entries. False while it is cut off, waiting for a
     * snapshot, has no open binlog, is stuck or has a hung disk. In those cases it cannot tell whether it is missing any.
     */
    public boolean getsNewEntries() {
        return isInGroup(raft())
                && !awaitsSnapshot
                && stalls.stall().isEmpty()
                && !stalls.stuck().contains(id);
    }

    private static boolean isInGroup(@Nullable Status now) {
        return now != null && now.primary().isPresent() && now.quorumReachable();
    }

    /**
     * These listeners are called when entries were applied, and when the replica stops receiving entries or terminates.
     * They must not block.
     */
    public List<Runnable> listeners() {
        return listeners;
    }

    // ---- writing ------------------------------------------------------------------------------------------------

    void publish(Open next) {
        replace(next, next.raft());
    }

    void enterTerm(Term current) {
        if (!current.equals(term)) {
            term = current;
        }
    }

    /** Stops strong reads, until the log publishes a status again. */
    void withdraw() {
        replace(Closed.WITHDRAWN, null);
    }

    private void replace(ReplicaStatus next, @Nullable Status now) {
        var before = raft();
        status = next;
        if (now == null || !now.equals(before)) {
            changesOfNode.increment();
        }
        if (isInGroup(before) && !isInGroup(now)) {
            notifyListeners();
        }
    }

    /** Must be called before the store applies the entry with this index, or installs a snapshot up to this index. */
    void beginApplying(long index) {
        applying = index;
    }

    /** Called when entries were applied, or a snapshot was installed. */
    void advanced() {
        awaitsSnapshot = false;
        notifyListeners();
    }

    /** Called when the primary has offered a snapshot instead of entries. */
    void awaitSnapshot() {
        awaitsSnapshot = true;
        notifyListeners();
    }

    public void notifyListeners() {
        changesOfNode.increment();
        listeners.forEach(Runnable::run);
    }

    /** The first invariant that the log or a read has broken. A restart of the log does not clear it: the data may be wrong. */
    public Optional<String> brokenInvariant() {
        return Optional.ofNullable(brokenInvariant);
    }

    /** Remembers the failure if a broken invariant has caused it. Any thread may call it. */
    void noteFailure(Throwable failure) {
        for (var cause : Throwables.getCausalChain(failure)) {
            if (cause instanceof Invariant.Broken && brokenInvariant == null) {
                brokenInvariant = cause.getMessage();
            }
        }
    }
}
