package io.aitta.partition.replica;

import io.aitta.common.NodeId;
import io.aitta.kv.Evaluator;
import io.aitta.kv.rows.DecodedEntry;
import io.aitta.platform.metrics.WriteStages;
import io.aitta.proto.record.v1.Split;
import io.aitta.raft.Status;
import io.aitta.raft.Term;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Turns a primary's writes into log entries: a {@link PartitionProposer} for a partition with keys, and a
 * {@link TurnProposer} for a table's coordinator. An outcome is valid only if its entry commits; {@link InFlightWrites}
 * holds it until then. This also applies to an entry without changes: its commit proves that this replica was still the
 * primary, as the lease does for a read.
 *
 * <p>Used only by the replica's actor.
 */
interface Proposer {
    /**
     * A write in a log entry.
     *
     * @param sinceNanos when the write began to wait for this entry
     * @param outcomes the outcomes of the operations that were evaluated, which are a prefix of the write's operations
     */
    record Evaluated(Replica.Write write, long sinceNanos, List<byte[]> outcomes) {
        /**
         * @param timed the execution times of the whole entry, of which the response gets those of this write's
         *     operations
         */
        void respond(long index, @Nullable WriteStages stages, List<Evaluator.Timed> timed) {
            Map<Integer, Long> executionNanos = stages == null || timed.isEmpty() ? Map.of() : new HashMap<>();
            for (int i = 0; stages != null && i < timed.size(); i++) {
                // indexOf compares arrays by identity, so it finds the operation only if it belongs to this write.
                int position = write.operations().indexOf(timed.get(i).operation());
                if (position >= 0) {
                    executionNanos.put(position, timed.get(i).nanos());
                }
            }
            write.replyTo().tell(new Replica.Written(write.correlation(), index, outcomes, stages, executionNanos));
        }
    }

    /**
     * A log entry and the writes in it.
     *
     * @param entry the serialized effects; null if no entry is needed, because the batch had only polls for blocked
     *     clients, and none of them has a result yet, or because a coordinator has already responded to its reads
     * @param rest the writes that were not evaluated, because they did not fit into the entry
     * @param expiredKeys the number of expired keys that the entry removes
     * @param timed see {@link Evaluator.Result#timed}
     */
    record Proposal(
            byte @Nullable [] entry,
            List<Evaluated> writes,
            List<Replica.Write> rest,
            int expiredKeys,
            List<Evaluator.Timed> timed) {
        public Proposal(byte @Nullable [] entry, List<Evaluated> writes, List<Replica.Write> rest, int expiredKeys) {
            this(entry, writes, rest, expiredKeys, List.of());
        }
    }

    /**
     * Whether a primary may evaluate. A new primary must first apply its whole log, or it would miss the effects of the
     * unapplied entries.
     */
    boolean mayEvaluate(Status status);

    /**
     * Returns whether {@link #propose} can find the write sessions without waiting for a slow disk. If not, the I/O
     * threads prefetch the sessions, and the caller must give the writes back. This happens after an election, and
     * after a partition was idle.
     */
    boolean prepareSessions();

    /**
     * Evaluates as many of the writes as fit into one log entry, in order. The caller must append the entry to the log.
     *
     * @return empty if the evaluation cannot finish during this call, as when a coordinator must first lock keys. The
     *     proposer then keeps the batch, and later sends it to the log again
     */
    Optional<Proposal> propose(ReplicaLog.Batch batch, Status status);

    /** Called when the log gives a batch back to the replica without an entry. */
    void onDeclined();

    /** Whether the next batch may be evaluated before the earlier entries are committed. */
    boolean mayOverlap();

    /** Whether a primary may {@link #split} now. */
    boolean maySplit(Status status);

    /**
     * Returns the entry for a split, which the caller must append to the log. It is a barrier: nothing is evaluated
     * until it is applied, so the store alone says which slots the partition owns.
     */
    byte[] split(Split split, Status status);

    /** Whether the entry of a {@link #split} is not applied yet, and this replica is still the primary. */
    boolean isSplitting();

    /** Drops the blocked clients of a node that may have died. If the node is alive, it registers them again. */
    void forgetWaitersOf(NodeId node);

    /** Decodes the data entry that the store applies next: see {@link io.aitta.kv.Evaluator#decode}. */
    DecodedEntry decode(byte[] entry);

    /** Called when the store has applied a data entry. */
    void applied(Term entryTerm);

    /** Called after each step of Raft. A primary that has stepped down drops its pending effects, which the next primary may overwrite. */
    void onStatus(Status status);

    /** Called at each checkpoint. Frees the memory of the write sessions if none was used since the last call. */
    void evictIdleSessions();

    /** Releases all memory. Called when the log is closed. */
    void close();
}
