package io.aitta.storage.journal;

import io.aitta.proto.record.v1.DurableState;
import io.aitta.proto.record.v1.HistoryChunk;
import io.aitta.raft.BinlogEvent;
import io.aitta.raft.Entry;
import io.aitta.raft.LogIndex;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.TreeMap;
import java.util.stream.Stream;

/**
 * The entries that a binlog retains, as a sparse index of its rows. All readers find their entries by it: a restart, a replica
 * that lags, a watch and an incremental backup. Its chunks grow with the history, so 100 GB need about 200 of them.
 *
 * <p>It has every entry of the Raft log, including the uncommitted tail, and may begin before the log's base. A snapshot
 * transfer brings the newest history of its source, which is written to the binlog first and replaces this replica's own
 * when the snapshot is installed.
 *
 * <p>Changed on the replica's thread. Any thread may read it.
 */
public final class History {
    /** The size of a chunk in a short history. A chunk is removed as a whole. A larger entry is a chunk of its own. */
    public static final int CHUNK_BYTES = 256 << 10;

    /** A checkpoint lists all chunks, and must fit into one row. Only thousands of terms lead to this many. */
    public static final int MAX_CHUNKS = 10_000;

    /** A new chunk may grow to 1/N of the history, including the part that was fetched with a snapshot. */
    private static final int CHUNKS_PER_HISTORY = 16;

    /** What a row takes in the journal beyond {@link Entry#size}: its header, with the ids of its binlog and its writer. */
    private static final int ROW_OVERHEAD_BYTES = 96;

    /** Consecutive chunks, by their first index. */
    private final TreeMap<Long, HistoryChunk> chunks = new TreeMap<>();

    /** The chunks that came with a snapshot which is not installed yet. */
    private final TreeMap<Long, HistoryChunk> fetched = new TreeMap<>();

    private boolean mayHaveLargeChunks;
    /** The size at which the last chunk is complete. */
    private long maxChunkBytes = CHUNK_BYTES;
    /** The time of the newest chunk that was removed since the replica started. */
    private long removedMillis = Long.MIN_VALUE;

    /**
     * Lets new chunks grow with the history. Release 0.1.0 would read such a chunk into its heap as a whole. The size of
     * chunks is not part of the events, so a replay may divide the same entries differently.
     */
    public synchronized void allowLargeChunks() {
        mayHaveLargeChunks = true;
        sizeNextChunk();
    }

    private void sizeNextChunk() {
        if (mayHaveLargeChunks) {
            long bytes = Stream.concat(chunks.values().stream(), fetched.values().stream())
                    .mapToLong(HistoryChunk::getBytes)
                    .sum();
            maxChunkBytes = Math.max(CHUNK_BYTES, bytes / CHUNKS_PER_HISTORY);
        }
    }

    /** The index after which all entries are retained; {@link Long#MAX_VALUE} if there are none. */
    public synchronized long keptAfter() {
        return chunks.isEmpty() ? Long.MAX_VALUE : chunks.firstKey() - 1;
    }

    /** All chunks, the oldest first. */
    public synchronized List<HistoryChunk> chunks() {
        return List.copyOf(chunks.values());
    }

    /** The approximate size of a chunk's rows in the journal. */
    public static long journalBytes(HistoryChunk chunk) {
        return chunk.getBytes() + (chunk.getLastRow() - chunk.getFirstRow() + 1) * ROW_OVERHEAD_BYTES;
    }

    /** The index after which the entries up to {@code index} have about this size; 0 if all retained ones have less. */
    public synchronized long indexBefore(long index, long bytes) {
        double left = bytes;
        for (var chunk : chunks.headMap(index, true).descendingMap().values()) {
            double entryBytes = (double) chunk.getBytes() / (chunk.getLastIndex() - chunk.getFirstIndex() + 1);
            long last = Math.min(index, chunk.getLastIndex());
            double chunkBytes = (last - chunk.getFirstIndex() + 1) * entryBytes;
            if (chunkBytes > left) {
                return Math.max(chunk.getFirstIndex() - 1, last - (long) Math.ceil(left / entryBytes));
            }
            left -= chunkBytes;
        }
        return 0;
    }

    /**
     * An index after which are all entries that were written since a time, in Unix milliseconds.
     *
     * @return empty if there are no such entries, or if some of them are known to be removed
     */
    public synchronized OptionalLong indexBeforeTime(long millis) {
        return removedMillis >= millis
                ? OptionalLong.empty()
                : chunks.values().stream()
                        .filter(chunk -> !chunk.hasSeenMillis() || chunk.getSeenMillis() >= millis)
                        .mapToLong(chunk -> chunk.getFirstIndex() - 1)
                        .findFirst();
    }

    /**
     * The part of a chunk that has the oldest retained entries after {@code after}, up to the entry {@code lastIndex}.
     * It has the rows of the whole chunk, in which the indexes of the entries only increase.
     *
     * @return empty if there are none, or if the history does not have that entry with {@code lastTerm}
     */
    public synchronized Optional<HistoryChunk> chunkAfter(long after, long lastIndex, long lastTerm) {
        if (after >= lastIndex || !has(chunks, lastIndex, lastTerm)) {
            return Optional.empty();
        }
        long first = Math.max(after + 1, chunks.firstKey());
        var chunk = chunks.floorEntry(first).getValue();
        return Optional.of(chunk.toBuilder()
                .setFirstIndex(first)
                .setLastIndex(Math.min(chunk.getLastIndex(), lastIndex))
                .build());
    }

    /**
     * The entries in a row; none if it has another kind of event.
     *
     * @throws JournalFormatException if the row is corrupt
     */
    public static List<Entry> entriesIn(EventRow row) {
        return BinlogCodec.decodeEvent(row.payload()) instanceof BinlogEvent.WithEntries event
                ? event.entries()
                : List.of();
    }

    /**
     * The event that removes the chunks up to an entry, and gives new chunks their time: a chunk's age counts from the
     * first such event after its last entry.
     *
     * @param limit no entry after this one is removed
     * @return empty if nothing would change
     */
    public synchronized Optional<BinlogEvent.HistoryTrimmed> trim(LogIndex limit, long nowMillis) {
        long to = chunks.values().stream()
                .mapToLong(HistoryChunk::getLastIndex)
                .takeWhile(last -> last <= limit.value())
                .max()
                .orElse(0);
        boolean hasGrown = !chunks.isEmpty() && !chunks.lastEntry().getValue().hasSeenMillis();
        return to > 0 || hasGrown
                ? Optional.of(new BinlogEvent.HistoryTrimmed(new LogIndex(to), nowMillis))
                : Optional.empty();
    }

    /** Applies any event but {@link BinlogEvent.SnapshotInstalled}. */
    synchronized void evolve(BinlogEvent event, long row) {
        if (event instanceof BinlogEvent.Appended appended) {
            add(chunks, appended.entries(), row);
            // A replica that gets entries needs no snapshot, and an aborted transfer must not hold rows forever.
            fetched.clear();
        } else if (event instanceof BinlogEvent.HistoryFetched part) {
            if (!endsAt(fetched, part.entries().get(0).index().value() - 1)) {
                fetched.clear();
            }
            add(fetched, part.entries(), row);
        } else if (event instanceof BinlogEvent.HistoryTrimmed trimmed) {
            chunks.replaceAll((first, chunk) -> chunk.hasSeenMillis()
                    ? chunk
                    : chunk.toBuilder().setSeenMillis(trimmed.nowMillis()).build());
            while (!chunks.isEmpty()
                    && chunks.firstEntry().getValue().getLastIndex()
                            <= trimmed.to().value()) {
                removedMillis = chunks.pollFirstEntry().getValue().getSeenMillis();
            }
        }
    }

    /**
     * @param isTrusted false if the disk was restored to an earlier state, so that the snapshot replaces all entries
     * @param logContinues whether the Raft log still has entries after the snapshot
     */
    synchronized void install(BinlogEvent.SnapshotInstalled snapshot, boolean isTrusted, boolean logContinues) {
        long index = snapshot.index().value();
        long term = snapshot.term().value();
        // If the own history stays, so do the fetched chunks until the next append, which then begins a new chunk after
        // them.
        if (!logContinues && !(isTrusted && has(chunks, index, term))) {
            chunks.clear();
            if (has(fetched, index, term)) {
                chunks.putAll(fetched);
            }
            fetched.clear();
        }
    }

    /** Adds entries, overwriting any existing ones from the first new index onwards. */
    private void add(TreeMap<Long, HistoryChunk> to, List<Entry> entries, long row) {
        long first = entries.get(0).index().value();
        // Extend a chunk only if no other entries were written in between, so that reading its rows never returns stale
        // or unrelated entries.
        boolean continues = endsAt(to, first - 1) && lastRow(to) == Math.max(lastRow(chunks), lastRow(fetched));
        var chunk = continues ? to.lastEntry().getValue().toBuilder() : null;
        if (!continues) {
            truncate(to, first);
        }
        for (var entry : entries) {
            long index = entry.index().value();
            long term = entry.term().value();
            if (chunk == null || chunk.getTerm() != term || chunk.getBytes() + entry.size() > maxChunkBytes) {
                sizeNextChunk();
                chunk = HistoryChunk.newBuilder()
                        .setFirstIndex(index)
                        .setTerm(term)
                        .setFirstRow(row);
            }
            chunk.setLastIndex(index)
                    .setLastRow(row)
                    .setBytes(chunk.getBytes() + entry.size())
                    .clearSeenMillis();
            to.put(chunk.getFirstIndex(), chunk.build());
        }
    }

    /** Removes the entries from {@code first} on, or all if there would be a gap before it. */
    private static void truncate(TreeMap<Long, HistoryChunk> chunks, long first) {
        chunks.tailMap(first, true).clear();
        var last = chunks.lastEntry();
        if (last != null && last.getValue().getLastIndex() >= first - 1) {
            chunks.put(
                    last.getKey(),
                    last.getValue().toBuilder().setLastIndex(first - 1).build());
        } else {
            chunks.clear();
        }
    }

    private static boolean has(TreeMap<Long, HistoryChunk> chunks, long index, long term) {
        var chunk = chunks.floorEntry(index);
        return chunk != null
                && chunk.getValue().getLastIndex() >= index
                && chunk.getValue().getTerm() == term;
    }

    private static boolean endsAt(TreeMap<Long, HistoryChunk> chunks, long index) {
        return !chunks.isEmpty() && chunks.lastEntry().getValue().getLastIndex() == index;
    }

    private static long lastRow(TreeMap<Long, HistoryChunk> chunks) {
        return chunks.isEmpty() ? 0 : chunks.lastEntry().getValue().getLastRow();
    }

    /** Removes the entries that may be in or before this row. The caller knows that those after {@code flushed} are not. */
    synchronized void discardRowsTo(long row, long flushed) {
        var last = chunks.floorEntry(flushed + 1);
        chunks.values().removeIf(chunk -> chunk.getFirstRow() <= row);
        if (last != null
                && last.getValue().getFirstRow() <= row
                && last.getValue().getLastIndex() > flushed) {
            var rest = last.getValue().toBuilder().setFirstIndex(flushed + 1).setFirstRow(row + 1);
            chunks.put(flushed + 1, rest.build());
        }
        fetched.values().removeIf(chunk -> chunk.getFirstRow() <= row);
    }

    /** The first row that must not be purged; {@link Long#MAX_VALUE} if there is none. */
    synchronized long firstRow() {
        return Math.min(firstRow(chunks), firstRow(fetched));
    }

    private static long firstRow(TreeMap<Long, HistoryChunk> chunks) {
        return chunks.isEmpty()
                ? Long.MAX_VALUE
                : chunks.firstEntry().getValue().getFirstRow();
    }

    synchronized void save(DurableState.Builder checkpoint) {
        checkpoint.addAllHistory(chunks.values()).addAllFetchedHistory(fetched.values());
        if (!mayHaveLargeChunks && checkpoint.getRunsCount() > 0) {
            saveRowsForRollback(checkpoint);
        }
    }

    /** Release 0.1.0 finds the entries of its Raft log by these rows. It skips entries, but needs the exact last row. */
    private void saveRowsForRollback(DurableState.Builder checkpoint) {
        for (var chunk : chunks.values()) {
            if (chunk.getLastIndex() > checkpoint.getBaseIndex()) {
                checkpoint.addRowsBuilder().setFirstIndex(chunk.getFirstIndex()).setSequenceNumber(chunk.getFirstRow());
            }
        }
        var last = chunks.lastEntry();
        if (last != null && last.getValue().getLastRow() > last.getValue().getFirstRow()) {
            checkpoint
                    .addRowsBuilder()
                    .setFirstIndex(last.getValue().getLastIndex())
                    .setSequenceNumber(last.getValue().getLastRow());
        }
    }

    static History restored(DurableState checkpoint) {
        var history = new History();
        checkpoint.getHistoryList().forEach(chunk -> history.chunks.put(chunk.getFirstIndex(), chunk));
        checkpoint.getFetchedHistoryList().forEach(chunk -> history.fetched.put(chunk.getFirstIndex(), chunk));
        return history;
    }
}
