package io.aitta.partition.replica;

import io.aitta.partition.replica.ReplicaLog.Decide;
import io.aitta.partition.replica.ReplicaLog.ReadFailed;
import io.aitta.partition.replica.binlog.BinlogHistory;
import io.aitta.partition.replica.flow.CatchUpBudget;
import io.aitta.raft.Effect.ReadLog;
import io.aitta.raft.Input;
import io.aitta.storage.journal.BinlogState;
import org.apache.pekko.actor.typed.javadsl.ActorContext;

/** Reads the entries that a lagging peer needs, from the cache or else from the journal, and sends them to the log. */
record CatchUpReader(
        ActorContext<ReplicaLog.Command> context,
        LocalReplica local,
        BinlogState state,
        BinlogHistory history,
        CatchUpBudget budget) {
    void read(ReadLog read) {
        var cached = local.cachedEntries.read(read.from().value(), read.to().value(), read.maxBytes());
        if (!cached.isEmpty()) {
            context.getSelf().tell(new Decide(new Input.LogRead(read.peer(), cached)));
            return;
        }
        int maxBytes = Math.min(read.maxBytes(), budget.bytesOfRead(local.id(), local.nowNanos()));
        context.pipeToSelf(
                history.read(state.durable().log(), read.from(), read.to(), maxBytes),
                (entries, failure) -> failure == null
                        ? new Decide(new Input.LogRead(read.peer(), entries))
                        : new ReadFailed(read.peer(), read.from(), failure));
    }
}
