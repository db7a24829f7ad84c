package io.aitta.partition.replica;

import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.raft.Entry;
import io.aitta.storage.journal.EventRow;
import io.aitta.storage.journal.History;
import io.aitta.storage.journal.JournalException;
import io.aitta.storage.rocksdb.Corruption;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.BiFunction;

/**
 * Reads the entries of a {@link History} from the journal.
 *
 * @param rows reads the binlog's rows from one sequence number to another, inclusive
 */
record BinlogHistory(
        History history, BiFunction<Long, Long, CompletionStage<List<EventRow>>> rows, Corruption corruption)
        implements ChangeLog.Source {
    @Override
    public long keptAfter() {
        return history.keptAfter();
    }

    @Override
    public CompletionStage<List<Entry>> entriesAfter(long after, ApplyStateRecord upTo) {
        var chunk = history.chunkAfter(after, upTo.getAppliedIndex(), upTo.getAppliedTerm());
        if (chunk.isEmpty()) {
            return CompletableFuture.completedFuture(List.of());
        }
        return rows.apply(chunk.get().getFirstRow(), chunk.get().getLastRow()).thenCompose(found -> {
            var entries = BinlogAdapters.decoding(corruption, () -> History.entriesOf(chunk.get(), found));
            if (!entries.isEmpty()) {
                return CompletableFuture.completedFuture(entries);
            }
            if (chunk.equals(history.chunkAfter(after, upTo.getAppliedIndex(), upTo.getAppliedTerm()))) {
                throw new JournalException("the row of entry " + chunk.get().getFirstIndex() + " is missing");
            }
            // The chunk was purged during the read.
            return entriesAfter(after, upTo);
        });
    }
}
