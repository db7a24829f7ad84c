package io.aitta.partition.replica;

import com.google.protobuf.ByteString;
import io.aitta.kv.CommandTable;
import io.aitta.kv.Evaluator;
import io.aitta.kv.Operations;
import io.aitta.kv.WriteDelay;
import io.aitta.partition.replica.Proposer.Evaluated;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.platform.metrics.ReplicaMetrics;
import io.aitta.platform.metrics.WriteStages;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Term;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The writes that a primary has appended to its binlog, but that are not committed yet, by log index. This class holds
 * back their outcomes until the commit, and ensures that each write gets a response, even if its entry is lost. Used
 * only by the replica's actor.
 */
public final class InFlightWrites {
    /**
     * A response includes its {@link WriteStages} only if the write took at least this long, or if its entry has
     * execution times or a {@link SlowExecution} to report.
     */
    private static final long REPORT_THRESHOLD_NANOS = TimeUnit.MILLISECONDS.toNanos(5);

    /**
     * If a write runs for at least this long, the slow log reports it as the cause of the delay of the writes behind
     * it.
     */
    private static final long SLOW_EXECUTION_NANOS = TimeUnit.MILLISECONDS.toNanos(10);

    /**
     * How long after a slow execution all responses mention it. A write that the execution has delayed may have waited
     * in its lane on another node, and arrives in a later batch. The primary cannot tell such a write from a new one,
     * so the write's own node decides whether the execution explains the delay.
     */
    private static final long SLOW_REPORT_NANOS = TimeUnit.SECONDS.toNanos(5);

    private static final int SHOWN_KEY_BYTES = 80;

    /**
     * A write that ran for at least {@link #SLOW_EXECUTION_NANOS}.
     *
     * @param key the beginning of the write's first key
     * @param nanos how long the write ran
     * @param endedNanos when the write's entry was proposed, which is just after its execution
     */
    private record SlowExecution(String operation, ByteString key, long nanos, long endedNanos) {}

    /**
     * @param writes the writes that get their response when the entry is committed
     * @param sinceNanos when the first of the writes arrived
     * @param proposedNanos when the writes were proposed
     * @param acceptedNanos when the writes were in the binlog
     * @param slowest the longest recent execution when the writes were proposed; null if none was slow
     */
    private record Batch(
            Term term,
            List<Evaluated> writes,
            long sinceNanos,
            long proposedNanos,
            long acceptedNanos,
            List<Evaluator.Timed> timed,
            @Nullable SlowExecution slowest) {}

    private final LongSupplier nanos;
    private final CommandTable commands;
    private final ReplicaMetrics metrics;
    private final TreeMap<LogIndex, Batch> batches = new TreeMap<>();
    /**
     * The writes of the entry that is being proposed to {@code RaftNode}. Empty from {@link #accepted} until the next
     * proposal.
     */
    private List<Evaluated> proposed = List.of();

    private List<Evaluator.Timed> proposedTimes = List.of();
    private @Nullable SlowExecution slowest;
    private long proposedNanos;
    private long applyingNanos;

    /** @param nanos the monotonic clock */
    InFlightWrites(LongSupplier nanos, CommandTable commands, ReplicaMetrics metrics) {
        this.nanos = nanos;
        this.commands = commands;
        this.metrics = metrics;
    }

    /** Starts tracking a proposed batch. */
    void propose(Proposer.Proposal proposal) {
        proposed = proposal.writes();
        proposedNanos = nanos.getAsLong();
        proposedTimes = proposal.timed();
        updateSlowest();
    }

    private void updateSlowest() {
        if (slowest != null && proposedNanos - slowest.endedNanos() > SLOW_REPORT_NANOS) {
            slowest = null;
        }
        for (var timed : proposedTimes) {
            // Only one slow execution is remembered. The remembered one counts with its duration minus its age, because
            // the older it is, the fewer of the writes that it has delayed are still waiting.
            long toExceed = slowest == null ? 0 : slowest.nanos() - (proposedNanos - slowest.endedNanos());
            if (timed.nanos() >= Math.max(SLOW_EXECUTION_NANOS, toExceed)) {
                var key = Operations.firstKeyOf(timed.operation(), commands).orElse(ByteString.EMPTY);
                // A copy, because the key may be a view of a large operation.
                var shown = ByteString.copyFrom(
                        key.substring(0, Math.min(key.size(), SHOWN_KEY_BYTES)).toByteArray());
                slowest = new SlowExecution(
                        Operations.nameOf(timed.operation(), commands), shown, timed.nanos(), proposedNanos);
            }
        }
    }

    /**
     * Records that the proposed writes are in the log at {@code index}. There may be no such writes, for example if the
     * entry is a membership change or a split.
     *
     * @return the number of proposed operations that were not deferred
     */
    int accepted(LogIndex index, Term term) {
        var writes = proposed;
        proposed = List.of();
        var awaitingCommit = new ArrayList<Evaluated>(writes.size());
        int operations = 0;
        for (var write : writes) {
            for (byte[] outcome : write.outcomes()) {
                operations += WriteDelay.isSetAside(outcome) ? 0 : 1;
            }
            // A FAST write is acknowledged now, before the commit. But its client then gets only a log index, and no
            // outcome. So a write with a rejected operation waits for the commit, and the client sees the rejection.
            if (write.write().fast() && write.outcomes().stream().noneMatch(Operations::isRejection)) {
                write.respond(index.value(), null, List.of());
            } else {
                awaitingCommit.add(write);
            }
        }
        // This replica may have appended entries from this index on as the primary of an earlier term, and another
        // primary has overwritten them here. Some other replica may still have those entries and commit them, so the
        // outcome of their writes is unknown.
        var cutOff = batches.tailMap(index, true);
        if (!cutOff.isEmpty()) {
            cutOff.values().forEach(batch -> respondUnknown(batch.writes(), "another primary took over"));
            cutOff.clear();
        }
        long since = writes.isEmpty() ? proposedNanos : writes.get(0).sinceNanos();
        batches.put(
                index,
                new Batch(term, awaitingCommit, since, proposedNanos, nanos.getAsLong(), proposedTimes, slowest));
        proposedTimes = List.of();
        return operations;
    }

    /** The entry at {@code index} is committed, and about to be applied. */
    void applying(LogIndex index) {
        // A secondary has no writes in flight, so it does not need to read the clock.
        if (!batches.isEmpty()) {
            applyingNanos = nanos.getAsLong();
        }
    }

    /** Responds to the writes of the entry at {@code index}, which was applied. */
    void applied(LogIndex index, Term term) {
        var batch = batches.get(index);
        if (batch != null && batch.term().equals(term)) {
            batches.remove(index);
            var stages = stages(batch);
            batch.writes().forEach(write -> write.respond(index.value(), stages, batch.timed()));
        } else if (batch != null) {
            rejectDisplaced(index, batch.term());
        }
    }

    /**
     * Rejects the writes of {@code term} from index {@code from} on. Another primary's entry was committed at that
     * index, so the entries of these writes can never be committed.
     */
    private void rejectDisplaced(LogIndex from, Term term) {
        batches.tailMap(from, true).values().removeIf(batch -> {
            boolean same = batch.term().equals(term);
            if (same) {
                tell(
                        batch.writes(),
                        new Rejection(ErrorReason.NO_PRIMARY, "another primary took over before they were committed"));
            }
            return same;
        });
    }

    /**
     * Measures the stages of a committed entry, and records them in the metrics.
     *
     * @return the stages for the responses; null if there is nothing to report: see {@link #REPORT_THRESHOLD_NANOS}
     */
    private @Nullable WriteStages stages(Batch batch) {
        if (batch.writes().isEmpty()) {
            return null;
        }
        long now = nanos.getAsLong();
        var slow = batch.slowest();
        var stages = new WriteStages(
                batch.proposedNanos() - batch.sinceNanos(),
                0,
                batch.acceptedNanos() - batch.proposedNanos(),
                Math.max(0, applyingNanos - batch.acceptedNanos()),
                now - applyingNanos,
                slow == null
                        ? null
                        : new WriteStages.SlowWrite(
                                slow.operation(), slow.key(), slow.nanos(), now - slow.endedNanos()));
        metrics.committed(
                batch.timed().isEmpty()
                        ? stages
                        : stages.withExecution(batch.timed().stream()
                                .mapToLong(Evaluator.Timed::nanos)
                                .sum()));
        return stages.totalNanos() >= REPORT_THRESHOLD_NANOS
                        || slow != null
                        || !batch.timed().isEmpty()
                ? stages
                : null;
    }

    /**
     * Called when a snapshot up to {@code index} was installed. The entries up to there are never applied here, so the
     * outcome of their writes is unknown.
     */
    void skippedTo(LogIndex index) {
        var skipped = batches.headMap(index, true);
        skipped.values()
                .forEach(batch ->
                        respondUnknown(batch.writes(), "the replica installed a snapshot while the write waited"));
        skipped.clear();
    }

    /**
     * Whether none of the writes in flight would change a key if its entry were committed. This is the case in a sealed
     * partition. So when the switch of a load removes the replica, these writes can be rejected, and their clients can
     * retry them, instead of getting an unknown outcome.
     */
    boolean areWithoutEffect() {
        return Stream.concat(proposed.stream(), batches.values().stream().flatMap(batch -> batch.writes().stream()))
                .flatMap(write -> write.outcomes().stream())
                .allMatch(outcome -> Operations.isRejection(outcome)
                        || Operations.kindOf(outcome) == Outcome.KindCase.CANCELED
                        || Operations.kindOf(outcome) == Outcome.KindCase.DELIVERIES);
    }

    void respondAllUnknown(String message) {
        respondAll(new WriteReply.Unknown(message));
    }

    void respondAll(WriteReply response) {
        tell(proposed, response);
        proposed = List.of();
        proposedTimes = List.of();
        batches.values().forEach(batch -> tell(batch.writes(), response));
        batches.clear();
    }

    private static void respondUnknown(List<Evaluated> writes, String message) {
        tell(writes, new WriteReply.Unknown(message));
    }

    private static void tell(List<Evaluated> writes, WriteReply response) {
        for (var evaluated : writes) {
            evaluated
                    .write()
                    .replyTo()
                    .tell(new Replica.Settled(evaluated.write().correlation(), response));
        }
    }
}
