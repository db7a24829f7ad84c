package io.aitta.partition.replica;

import io.aitta.raft.BinlogEvent;
import io.aitta.storage.journal.BinlogCodec;
import io.aitta.storage.journal.BinlogState;
import io.aitta.storage.journal.Binlogs;
import io.aitta.storage.journal.History;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Applies a replica's new events to its state at once, and persists them in order. One write is in progress at a time, and
 * the events that arrive meanwhile share the next one. It also saves the checkpoints, and purges the rows that they replace.
 * Used only by the replica's actor.
 */
final class BinlogWriter {
    private static final Logger LOG = LoggerFactory.getLogger(BinlogWriter.class);

    /** A write has at most this many bytes, unless it has only one step. */
    private static final int WRITE_BYTES = 1 << 20;

    /**
     * While the entries of a snapshot are being fetched, a checkpoint is saved after this many journal rows. On
     * recovery, Pekko replays all rows since the last checkpoint without backpressure, and the fetched entries may
     * exceed the heap.
     */
    private static final int FETCHED_ROWS_PER_CHECKPOINT = 16;

    /** The state after {@code row}, and the last row that it does not need; 0 if it needs all. */
    private record Checkpoint(long row, byte[] state, long purgeableTo) {}

    /**
     * @param rows empty if the step only waits for the earlier ones
     * @param checkpoint null unless one is to be saved after these rows
     */
    private record Step(
            List<byte[]> rows, long bytes, @Nullable Checkpoint checkpoint, Runnable whenDurable) {}

    private final ReplicaActor actor;
    private final ActorTasks tasks;
    private final LocalReplica local;
    private final BinlogState state;
    private final Binlogs binlogs;

    /** The steps that are not durable, the oldest first. */
    private final ArrayDeque<Step> steps = new ArrayDeque<>(1);

    /**
     * Whether a write or a checkpoint is in progress. No write may overtake a checkpoint: if a later checkpoint failed, Pekko
     * would delete it, perhaps after the purge had taken it for the newest and had deleted this one.
     */
    private boolean isBusy;

    BinlogWriter(ReplicaActor actor, ActorTasks tasks, LocalReplica local, BinlogState state, Binlogs binlogs) {
        this.actor = actor;
        this.tasks = tasks;
        this.local = local;
        this.state = state;
        this.binlogs = binlogs;
    }

    boolean isAllDurable() {
        return steps.isEmpty();
    }

    /** Persists events atomically. {@code whenDurable} does not run if the journal fails. */
    void append(List<BinlogEvent> events, Runnable whenDurable) {
        var rows = new ArrayList<byte[]>(events.size());
        long bytes = 0;
        boolean needsCheckpoint = false;
        for (var event : events) {
            state.checkNext(event, local.appliedIndex());
            state.evolve(event);
            byte[] row = BinlogCodec.encode(event);
            rows.add(row);
            bytes += row.length + History.ROW_OVERHEAD_BYTES;
            needsCheckpoint |= needsCheckpoint(event);
        }
        var checkpoint = needsCheckpoint
                ? new Checkpoint(state.sequenceNumber(), BinlogCodec.encode(state), state.purgeableTo())
                : null;
        steps.add(new Step(rows, bytes, checkpoint, whenDurable));
        writeUnlessBusy();
    }

    private boolean needsCheckpoint(BinlogEvent last) {
        return last instanceof BinlogEvent.CheckpointTaken
                || last instanceof BinlogEvent.SnapshotInstalled
                || last instanceof BinlogEvent.HistoryTrimmed
                || last instanceof BinlogEvent.HistoryFetched
                        && state.sequenceNumber() % FETCHED_ROWS_PER_CHECKPOINT == 0;
    }

    /** Runs an action when all events so far are durable, which may be now. */
    void afterWrites(Runnable action) {
        if (steps.isEmpty()) {
            action.run();
        } else {
            steps.add(new Step(List.of(), 0, null, action));
        }
    }

    private void writeUnlessBusy() {
        if (isBusy || steps.isEmpty()) {
            return;
        }
        var rows = new ArrayList<byte[]>(1);
        long bytes = 0;
        Step last = steps.getFirst();
        for (var step : steps) {
            bytes += step.bytes();
            if (!rows.isEmpty() && (bytes > WRITE_BYTES || last.checkpoint() != null)) {
                break;
            }
            rows.addAll(step.rows());
            last = step;
        }
        var written = last;
        isBusy = true;
        actor.write(rows, failure -> tasks.run(() -> onWritten(written, failure)));
    }

    private void onWritten(Step last, @Nullable Throwable failure) {
        if (failure != null) {
            throw new IllegalStateException("the binlog cannot be written: " + failure.getMessage(), failure);
        }
        for (Step step = null; step != last; step.whenDurable().run()) {
            step = steps.removeFirst();
        }
        while (!steps.isEmpty() && steps.getFirst().rows().isEmpty()) {
            steps.removeFirst().whenDurable().run();
        }
        var checkpoint = last.checkpoint();
        if (checkpoint == null) {
            resume();
        } else {
            actor.saveCheckpoint(
                    checkpoint.row(), checkpoint.state(), notSaved -> tasks.run(() -> onSaved(checkpoint, notSaved)));
        }
    }

    private void onSaved(Checkpoint checkpoint, @Nullable Throwable failure) {
        var id = local.id();
        long to = checkpoint.purgeableTo();
        if (failure != null) {
            LOG.error("The checkpoint of {} was not saved, so its binlog grows", id, failure);
        } else if (to > 0) {
            binlogs.purge(ReplicaLog.persistenceId(local.node(), id), to).whenComplete((done, notPurged) -> {
                if (notPurged != null) {
                    LOG.warn("Purging the binlog of {} up to row {} failed", id, to, notPurged);
                }
            });
        }
        resume();
    }

    private void resume() {
        isBusy = false;
        writeUnlessBusy();
    }
}
