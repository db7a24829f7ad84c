package io.aitta.partition.replica;

import java.util.List;
import java.util.function.Consumer;
import org.apache.pekko.actor.ActorContext;
import org.jspecify.annotations.Nullable;

/**
 * One incarnation of the event-sourced actor in which a {@link Replica} runs. All callbacks run in that actor, and none runs
 * after a restart. A callback gets null for success, and otherwise the journal's failure, after which nothing more may be written.
 */
public interface ReplicaActor {
    /** The receiver of a binlog's rows, in order. */
    interface Replay {
        void checkpoint(byte[] row);

        void event(byte[] row);

        void end(@Nullable Throwable failure);
    }

    ActorContext context();

    /** Replays the binlog from its newest checkpoint. Call it once, and write nothing before the replay has ended. */
    void replay(Replay to);

    /** Writes events atomically. Call it only when the previous write is done. The actor handles further messages meanwhile. */
    void write(List<byte[]> events, Consumer<@Nullable Throwable> whenDone);

    /**
     * Saves a checkpoint. Call it only when the previous one is saved.
     *
     * @param row the last row that the checkpoint includes, which must be the last durable one
     * @param whenDone writes may continue even after a failure
     */
    void saveCheckpoint(long row, byte[] checkpoint, Consumer<@Nullable Throwable> whenDone);

    /** Asks the shard to send {@link Replica.Signal#STOP}, and to buffer later messages to this entity. */
    void passivate();
}
