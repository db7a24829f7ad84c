package io.aitta.storage.journal;

import com.google.errorprone.annotations.concurrent.GuardedBy;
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
 * The log entries that a binlog retains, as a sparse index from log indexes to journal rows. The index consists of
 * <em>chunks</em>: consecutive entries of one term, with the range of rows that holds them. All readers find their
 * entries through this index: a restart, a replica that lags, a watch and an incremental backup. Chunks grow with the
 * history, so 100 GB need about 200 chunks.
 *
 * <p>The history has every entry of the Raft log, including the uncommitted tail, and may begin before the log's base.
 * A snapshot transfer also brings the newest history of the sending replica. This <em>fetched</em> history is written
 * to the binlog first, and replaces this replica's own history when the snapshot is installed.
 *
 * <p>Changed on the replica's thread. Any thread may read it.
 */
public final class History {
    /**
     * The maximum size of a chunk in a short history, in bytes. Chunks are removed only as a whole. An entry above this
     * size gets a chunk of its own.
     */
    public static final int CHUNK_BYTES = 256 << 10;

    /**
     * The number of chunks above which retention removes the oldest, because a checkpoint lists all chunks and must fit
     * into one row. Only a history with thousands of terms has this many.
     */
    public static final int MAX_CHUNKS = 10_000;

    /**
     * A new chunk may grow to the size of the history divided by this number. The history here includes the part that
     * was fetched with a snapshot.
     */
    private static final int CHUNKS_PER_HISTORY = 16;

    /**
     * The bytes that a row takes in the journal in addition to the {@link Entry#size} of its entries: the row's header,
     * with the ids of its binlog and its writer.
     */
    public static final int ROW_OVERHEAD_BYTES = 96;

    /** Consecutive chunks, by their first index. */
    private final TreeMap<Long, HistoryChunk> chunks = new TreeMap<>();

    /** The chunks that came with a snapshot which is not installed yet. */
    private final TreeMap<Long, HistoryChunk> fetched = new TreeMap<>();

    /** The size in bytes up to which the last chunk may grow before a new chunk begins. */
    private long maxChunkBytes = CHUNK_BYTES;
    /**
     * The {@code seen_millis} of the newest chunk that was removed since the replica started, in Unix milliseconds;
     * {@link Long#MIN_VALUE} if none was removed.
     */
    @GuardedBy("this")
    private long removedMillis = Long.MIN_VALUE;

    /**
     * Lets new chunks grow with the history. The size of chunks is not part of the events, so a replay may divide the
     * same entries differently.
     */
    private void sizeNextChunk() {
        long bytes = Stream.concat(chunks.values().stream(), fetched.values().stream())
                .mapToLong(HistoryChunk::getBytes)
                .sum();
        maxChunkBytes = Math.max(CHUNK_BYTES, bytes / CHUNKS_PER_HISTORY);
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

    /**
     * The approximate size in the journal of the retained entries after {@code after}, up to {@code last}. The entries of a
     * chunk count as equally large.
     */
    public synchronized long journalBytesBetween(long after, long last) {
        double bytes = 0;
        for (var chunk : chunks.headMap(last, true).descendingMap().values()) {
            long entries = Math.min(last, chunk.getLastIndex()) - Math.max(after, chunk.getFirstIndex() - 1);
            if (entries <= 0) {
                break;
            }
            bytes += (double) journalBytes(chunk) * entries / (chunk.getLastIndex() - chunk.getFirstIndex() + 1);
        }
        return (long) bytes;
    }

    /**
     * The log index i such that the entries after i, up to {@code index}, total about {@code bytes}; 0 if all retained
     * entries up to {@code index} total less.
     */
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
     * A log index that precedes all entries written since a time, which is in Unix milliseconds. It is exact only to a
     * chunk, so older entries may follow it too.
     *
     * @return empty if there are no such entries, or if some of them are known to have been removed
     */
    public synchronized OptionalLong indexBeforeTime(long millis) {
        return removedMillis >= millis
                ? OptionalLong.empty()
                : chunks.values().stream()
                        .filter(chunk -> !chunk.hasSeenMillis() || chunk.getSeenMillis() >= millis)
                        .mapToLong(chunk -> chunk.getFirstIndex() - 1)
                        .findFirst();
    }

    /** See {@link #removedMillis}. */
    public synchronized long removedMillis() {
        return removedMillis;
    }

    /**
     * Finds the next entries to read. Returns the chunk with the oldest retained entry after {@code after}, with its
     * indexes narrowed to the entries after {@code after} and up to {@code lastIndex}. Its range of rows is still that
     * of the whole chunk, so the reader must skip other entries. Within these rows, log indexes only increase.
     *
     * @return empty if there are no such entries, or if the history does not have the entry {@code lastIndex} with
     *     {@code lastTerm}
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
     * The log entries in a row; an empty list if the row holds an event without entries.
     *
     * @throws JournalFormatException if the row is corrupt
     */
    public static List<Entry> entriesIn(EventRow row) {
        return BinlogCodec.decodeEvent(row.payload()) instanceof BinlogEvent.WithEntries event
                ? event.entries()
                : List.of();
    }

    /**
     * Creates the event that removes the chunks which end at or before {@code limit}. The same event stamps the chunks
     * that have no time yet with {@code nowMillis}, so a chunk's age counts from the first such event after its last
     * entry.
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
        switch (event) {
            case BinlogEvent.Appended appended -> {
                add(chunks, appended.entries(), row);
                // A replica that appends entries needs no snapshot, so any transfer was aborted. Its fetched chunks
                // must
                // not keep their rows from being purged forever.
                fetched.clear();
            }
            case BinlogEvent.HistoryFetched part -> {
                if (!endsAt(fetched, part.entries().get(0).index().value() - 1)) {
                    fetched.clear();
                }
                add(fetched, part.entries(), row);
            }
            case BinlogEvent.HistoryTrimmed trimmed -> {
                chunks.replaceAll((first, chunk) -> chunk.hasSeenMillis()
                        ? chunk
                        : chunk.toBuilder().setSeenMillis(trimmed.nowMillis()).build());
                while (!chunks.isEmpty()
                        && chunks.firstEntry().getValue().getLastIndex()
                                <= trimmed.to().value()) {
                    removedMillis = chunks.pollFirstEntry().getValue().getSeenMillis();
                }
                sizeNextChunk();
            }
            case BinlogEvent.SnapshotInstalled _,
                    BinlogEvent.BallotCast _,
                    BinlogEvent.VoteLost _,
                    BinlogEvent.Bootstrapped _,
                    BinlogEvent.CheckpointTaken _ -> {}
        }
    }

    /**
     * Applies the installation of a snapshot. The replica keeps its own history if that agrees with the snapshot, and
     * otherwise takes over the fetched history.
     *
     * @param isTrusted false if the disk was restored to an earlier state, so that the snapshot replaces all entries
     * @param logContinues whether the Raft log still has entries after the snapshot
     */
    synchronized void install(BinlogEvent.SnapshotInstalled snapshot, boolean isTrusted, boolean logContinues) {
        long index = snapshot.index().value();
        long term = snapshot.term().value();
        // If the replica keeps its own history, the fetched chunks stay too, until the next append. That append then
        // sees that other rows were written in between, and begins a new chunk. So no chunk's range of rows includes
        // the fetched rows.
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

    /**
     * Removes the entries from index {@code first} on. If the history ends before {@code first - 1}, removes all
     * entries, because a history must not have a gap.
     */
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

    /**
     * Removes the entries that may be stored in rows up to and including {@code row}. The caller guarantees that all
     * entries after the index {@code flushed} are in later rows, so those entries are kept.
     */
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
    }

    static History restored(DurableState checkpoint) {
        var history = new History();
        checkpoint.getHistoryList().forEach(chunk -> history.chunks.put(chunk.getFirstIndex(), chunk));
        checkpoint.getFetchedHistoryList().forEach(chunk -> history.fetched.put(chunk.getFirstIndex(), chunk));
        history.sizeNextChunk();
        return history;
    }
}
