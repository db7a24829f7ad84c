package io.aitta.partition.replica;

import static java.util.Objects.requireNonNull;

import io.aitta.common.PartitionId;
import io.aitta.partition.replica.binlog.BinlogHistory;
import io.aitta.storage.journal.BinlogCodec;
import io.aitta.storage.journal.BinlogState;
import io.aitta.storage.rocksdb.Corruption;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * The {@link ReplicaLog} of a real replica. It replays the binlog, and has {@link LogStartup} start Raft. From then on,
 * {@link RunningLog} does the work.
 */
final class EventSourcedLog implements ReplicaLog, ReplicaActor.Replay {
    private final PartitionId id;
    private final LogInbox inbox;
    private final Proposer proposer;
    private final Corruption corruption;
    private final Function<BinlogState, LogStartup> startups;

    private BinlogState replayed = new BinlogState();
    /** Null until Raft has started. The inbox runs nothing before that. */
    private @Nullable RunningLog running;

    EventSourcedLog(
            PartitionId id,
            LogInbox inbox,
            Proposer proposer,
            Corruption corruption,
            Function<BinlogState, LogStartup> startups) {
        this.id = id;
        this.inbox = inbox;
        this.proposer = proposer;
        this.corruption = corruption;
        this.startups = startups;
    }

    @Override
    public void checkpoint(byte[] row) {
        replayed = BinlogHistory.decoding(corruption, () -> BinlogCodec.decodeState(row));
    }

    @Override
    public void event(byte[] row) {
        var event = BinlogHistory.decoding(corruption, () -> BinlogCodec.decodeEvent(row));
        LogStartup.recovering(id, corruption, () -> replayed.evolve(event));
    }

    @Override
    public void end(@Nullable Throwable failure) {
        inbox.tasks.run(() -> {
            if (failure != null) {
                throw new IllegalStateException("the binlog cannot be replayed: " + failure.getMessage(), failure);
            }
            startups.apply(replayed).begin(started -> running = started);
        });
    }

    @Override
    public void handle(Command command) {
        inbox.submit(() -> requireNonNull(running).run(command));
    }

    @Override
    public void proceed() {
        inbox.drain();
    }

    @Override
    public boolean isBusy() {
        return !inbox.isFree() || requireNonNull(running).isWriting();
    }

    @Override
    public void propose(Batch batch) {
        requireNonNull(running).propose(batch);
    }

    @Override
    public void close() {
        inbox.tasks.close();
        proposer.close();
        if (running != null) {
            running.driver().close();
        }
    }
}
