package io.aitta.partition.replica;

import io.aitta.partition.replica.binlog.BinlogHistory;
import io.aitta.partition.replica.flow.CatchUpBudget;
import io.aitta.raft.Effect.ReadLog;
import io.aitta.raft.Entry;
import io.aitta.raft.Input;
import java.util.List;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Reads the entries that a lagging peer needs, from the cache or else from the journal. */
record CatchUpReader(LogContext log, BinlogHistory history, CatchUpBudget budget) {
    private static final Logger LOG = LoggerFactory.getLogger(CatchUpReader.class);

    /** @param raft gets the result, in a later message of the actor */
    void read(ReadLog read, Consumer<Input> raft) {
        var local = log.local();
        Consumer<List<Entry>> respond =
                entries -> log.inbox().execute(() -> raft.accept(new Input.LogRead(read.peer(), entries)));
        var cached = local.cachedEntries.read(read.from().value(), read.to().value(), read.maxBytes());
        if (!cached.isEmpty()) {
            respond.accept(cached);
            return;
        }
        int maxBytes = Math.min(read.maxBytes(), budget.bytesOfRead(local.id(), local.nowNanos()));
        history.read(log.state().durable().log(), read.from(), read.to(), maxBytes)
                .whenComplete((entries, failure) -> {
                    if (failure != null) {
                        LOG.warn("Reading the binlog of {} from entry {} failed", local.id(), read.from(), failure);
                    }
                    respond.accept(failure == null ? entries : List.of());
                });
    }
}
