package io.aitta.partition.replica;

import com.google.protobuf.ByteString;
import io.aitta.kv.CommandTable;
import io.aitta.kv.Evaluator;
import io.aitta.kv.Operations;
import io.aitta.kv.WriteDelay;
import io.aitta.metrics.ReplicaMetrics;
import io.aitta.metrics.WriteStages;
import io.aitta.partition.replica.Proposer.Evaluated;
import io.aitta.partition.replica.Replica.Write;
import io.aitta.partition.replica.requests.PartitionAccess.Rejection;
import io.aitta.partition.replica.requests.PartitionAccess.WriteReply;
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
 * Writes that are in the binlog and not committed yet, by log index. Holds their outcomes until then, and ensures that
 * each write gets a response. Used only by the {@link ReplicaLog} actor, and by its parent {@link Replica} after that
 * actor has terminated.
 */
public final class InFlightWrites {
    /** A response includes its {@link WriteStages} only if the write took at least this long, or there is an execution to report. */
    private static final long REPORT_THRESHOLD_NANOS = TimeUnit.MILLISECONDS.toNanos(5);

    /** A write that runs for this long is named to the writes that wait for it. */
    private static final long SLOW_EXECUTION_NANOS = TimeUnit.MILLISECONDS.toNanos(10);

    /**
     * The writes that have waited at their nodes arrive in later batches. Only their nodes know how long they have waited,
     * so all writes are told about a slow execution for this long.
     */
    private static final long SLOW_REPORT_NANOS = TimeUnit.SECONDS.toNanos(5);

    private static final int SHOWN_KEY_BYTES = 80;

    /** @param endedNanos when its entry was proposed */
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
    /** The writes that {@code RaftNode} is being asked to append to the log; empty most of the time. */
    private List<Evaluated> proposed = List.of();

    private List<Write> rest = List.of();
    private List<Evaluator.Timed> proposedTimes = List.of();
    private @Nullable SlowExecution slowest;
    private long proposedNanos;
    private long applyingNanos;
    private long begun;

    /** @param nanos the monotonic clock */
    InFlightWrites(LongSupplier nanos, CommandTable commands, ReplicaMetrics metrics) {
        this.nanos = nanos;
        this.commands = commands;
        this.metrics = metrics;
    }

    /** Starts tracking a proposed batch. The writes in {@code proposal.rest()} must be returned to the replica. */
    void propose(Proposer.Proposal proposal) {
        proposed = proposal.writes();
        rest = proposal.rest();
        proposedNanos = nanos.getAsLong();
        proposedTimes = proposal.timed();
        updateSlowest();
        begun++;
    }

    private void updateSlowest() {
        if (slowest != null && proposedNanos - slowest.endedNanos() > SLOW_REPORT_NANOS) {
            slowest = null;
        }
        for (var timed : proposedTimes) {
            // An earlier execution loses weight with its age, because fewer and fewer writes have waited for it.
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

    /** Records that a whole batch is being returned to the replica. */
    void decline(List<Write> writes) {
        rest = writes;
        begun++;
    }

    /** The writes of the last batch that were not evaluated, and that {@link Replica} must queue again. */
    List<Write> rest() {
        return rest;
    }

    /**
     * The number of batches that {@link ReplicaLog} has begun to process. After that actor has stopped, {@link Replica}
     * uses this number to tell whether its last batch was processed.
     */
    long begun() {
        return begun;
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
            // A FAST write that is rejected waits for the commit, so that the client sees the rejection.
            if (write.write().fast() && write.outcomes().stream().noneMatch(Operations::isRejection)) {
                write.respond(index.value(), null, List.of());
            } else {
                awaitingCommit.add(write);
            }
        }
        // Entries that this primary appended here in an earlier term were overwritten. Another replica may still have
        // and commit them, so the outcome of their writes is unknown.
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

    /** Rejects writes that can no longer be committed, because the entries of another primary have replaced them. */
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

    /** @return null if the write was too fast to report */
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
     * Whether no write would change a key if its entry were committed. That is the case at a sealed partition, so its
     * writes need no unknown outcome when the switch removes the replica.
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
