package io.aitta.partition.replica.binlog;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.common.SizeLimits;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.HistoryChunk;
import io.aitta.raft.Entry;
import io.aitta.raft.LogIndex;
import io.aitta.raft.RaftLog;
import io.aitta.storage.journal.Binlogs;
import io.aitta.storage.journal.EventRow;
import io.aitta.storage.journal.History;
import io.aitta.storage.journal.JournalException;
import io.aitta.storage.journal.JournalFormatException;
import io.aitta.storage.rocksdb.Corruption;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/**
 * Reads the entries of a {@link History} from the journal. It is the only reader of a binlog's entries. It finds an entry by
 * a binary search among the rows of its chunk, and remembers where recent reads ended, so that a reader that continues needs
 * no search. Reads and decoding run on the journal's threads. Thread-safe.
 */
public final class BinlogHistory implements ChangeLog.Source {
    /** The bytes to read at each step of the binary search. */
    private static final int PROBE_BYTES = 16 << 10;

    /** The capacity of {@link #hints}. Each read adds two hints, so this is enough for eight concurrent readers. */
    private static final int MAX_HINTS = 16;

    /** See {@link Binlogs#read}. */
    interface Rows {
        CompletionStage<List<EventRow>> read(long fromRow, long toRow, long maxBytes);
    }

    /** The entries from {@code index} on are in {@code row} or in later rows. */
    private record Hint(long index, long row) {}

    private record EntryInRow(Entry entry, long row) {
        long index() {
            return entry.index().value();
        }
    }

    private final History history;
    private final Rows rows;
    private final Corruption corruption;
    /** Where recent reads began and ended, the oldest first. */
    @GuardedBy("this")
    private final ArrayDeque<Hint> hints = new ArrayDeque<>(0);

    BinlogHistory(History history, Rows rows, Corruption corruption) {
        this.history = history;
        this.rows = rows;
        this.corruption = corruption;
    }

    public static BinlogHistory of(History history, Binlogs binlogs, String persistenceId, Corruption corruption) {
        return new BinlogHistory(
                history, (from, to, maxBytes) -> binlogs.read(persistenceId, from, to, maxBytes), corruption);
    }

    /** Decodes records of the journal, and reports those that are corrupt. */
    public static <T> T decoding(Corruption corruption, Supplier<T> decoder) {
        try {
            return decoder.get();
        } catch (JournalFormatException failure) {
            corruption.check("the journal", failure);
            throw failure;
        }
    }

    @Override
    public long keptAfter() {
        return history.keptAfter();
    }

    @Override
    public CompletionStage<List<Entry>> entriesAfter(long after, ApplyStateRecord upTo) {
        return read(after, upTo.getAppliedIndex(), upTo.getAppliedTerm(), History.CHUNK_BYTES);
    }

    /** Like {@link #read(long, long, long, int)}, for entries of the Raft log. Call it on the thread that owns the log. */
    public CompletionStage<List<Entry>> read(RaftLog log, LogIndex from, LogIndex to, int maxBytes) {
        return read(from.value() - 1, to.value(), log.termAt(to).value(), maxBytes);
    }

    /** All entries of the Raft log from an index on. Call it on the thread that owns the log. */
    public CompletionStage<List<Entry>> readAll(RaftLog log, LogIndex from) {
        return readAll(from.value() - 1, log.lastIndex().value(), log.lastTerm().value(), new ArrayList<>());
    }

    private CompletionStage<List<Entry>> readAll(long after, long lastIndex, long lastTerm, List<Entry> found) {
        return read(after, lastIndex, lastTerm, SizeLimits.APPEND).thenCompose(entries -> {
            found.addAll(entries);
            return entries.isEmpty()
                    ? CompletableFuture.completedFuture(found)
                    : readAll(entries.get(entries.size() - 1).index().value(), lastIndex, lastTerm, found);
        });
    }

    /**
     * The oldest retained entries after {@code after}, up to the entry {@code lastIndex}: at most {@code maxBytes} of
     * them, or a single larger entry. The entries are consecutive. They begin at a later index if entry
     * {@code after + 1} is no longer retained.
     *
     * @return empty if there are no such entries, or if the history does not have entry {@code lastIndex} with
     *     {@code lastTerm}. Fails if the journal cannot be read, is corrupt, or lacks a row
     */
    private CompletionStage<List<Entry>> read(long after, long lastIndex, long lastTerm, int maxBytes) {
        var chunk = history.chunkAfter(after, lastIndex, lastTerm).orElse(null);
        if (chunk == null) {
            return CompletableFuture.completedFuture(List.of());
        }
        long low = firstPossibleRow(chunk);
        return search(chunk, low, chunk.getLastRow(), low, maxBytes).thenCompose(entries -> {
            if (!entries.isEmpty()) {
                return CompletableFuture.completedFuture(entries);
            }
            if (history.chunkAfter(after, lastIndex, lastTerm)
                    .filter(now -> now.getFirstRow() == chunk.getFirstRow())
                    .isPresent()) {
                throw new JournalException("the row of entry " + chunk.getFirstIndex() + " is missing");
            }
            // The chunk was purged during the read.
            return read(after, lastIndex, lastTerm, maxBytes);
        });
    }

    /**
     * Searches the journal rows from {@code low} to {@code high} for the first entry of a chunk. This is a binary
     * search that probes row {@code guess} first.
     *
     * @return the chunk's first entry and some of the entries after it; empty if the row of the first entry is missing
     */
    private CompletionStage<List<Entry>> search(HistoryChunk chunk, long low, long high, long guess, int maxBytes) {
        if (low > high) {
            return CompletableFuture.completedFuture(List.of());
        }
        long wanted = chunk.getFirstIndex();
        return entriesFrom(guess, chunk.getLastRow(), guess == low ? maxBytes : PROBE_BYTES)
                .thenCompose(found -> {
                    if (found.isEmpty() || found.get(0).index() > wanted) {
                        return search(chunk, low, guess - 1, (low + guess - 1) / 2, maxBytes);
                    }
                    var last = found.get(found.size() - 1);
                    return last.index() < wanted
                            ? search(chunk, last.row() + 1, high, (last.row() + 1 + high) / 2, maxBytes)
                            : CompletableFuture.completedFuture(selectEntries(chunk, found, maxBytes));
                });
    }

    /**
     * Reads about {@code maxBytes} of journal rows, and returns their entries. If these rows have only events without
     * entries, such as votes, it reads on, up to {@code lastRow}.
     */
    private CompletionStage<List<EntryInRow>> entriesFrom(long fromRow, long lastRow, int maxBytes) {
        return rows.read(fromRow, lastRow, maxBytes).thenCompose(page -> {
            var found = new ArrayList<EntryInRow>();
            long readTo = lastRow;
            for (var row : page) {
                readTo = row.sequenceNumber();
                for (var entry : decoding(corruption, () -> History.entriesIn(row))) {
                    found.add(new EntryInRow(entry, readTo));
                }
            }
            return found.isEmpty() && readTo < lastRow
                    ? entriesFrom(readTo + 1, lastRow, maxBytes)
                    : CompletableFuture.completedFuture(found);
        });
    }

    /**
     * Selects the chunk's first consecutive entries from {@code found}, up to {@code maxBytes} but at least one, and
     * remembers their rows as hints.
     */
    private List<Entry> selectEntries(HistoryChunk chunk, List<EntryInRow> found, int maxBytes) {
        var taken = new ArrayList<Entry>();
        long bytes = 0;
        long nextRow = found.get(found.size() - 1).row() + 1;
        for (var candidate : found) {
            long index = candidate.index();
            if (index < chunk.getFirstIndex()) {
                continue;
            }
            bytes += candidate.entry().size();
            boolean continues = index == chunk.getFirstIndex() + taken.size() && index <= chunk.getLastIndex();
            if (!continues || bytes > maxBytes && !taken.isEmpty()) {
                nextRow = candidate.row();
                break;
            }
            if (taken.isEmpty()) {
                remember(new Hint(index, candidate.row()));
            }
            taken.add(candidate.entry());
        }
        if (!taken.isEmpty()) {
            remember(new Hint(chunk.getFirstIndex() + taken.size(), nextRow));
        }
        return taken;
    }

    private synchronized void remember(Hint hint) {
        hints.remove(hint);
        if (hints.size() == MAX_HINTS) {
            hints.removeFirst();
        }
        hints.addLast(hint);
    }

    /**
     * The lowest row that can have the chunk's first entry, according to the hints. A hint stays true when Raft
     * replaces entries, because the replacements are in later rows.
     */
    private synchronized long firstPossibleRow(HistoryChunk chunk) {
        long row = chunk.getFirstRow();
        for (var hint : hints) {
            if (hint.index() <= chunk.getFirstIndex()) {
                row = Math.max(row, hint.row());
            }
        }
        return row;
    }
}
