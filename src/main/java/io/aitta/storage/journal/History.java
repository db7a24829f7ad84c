package io.aitta.storage.journal;

import io.aitta.proto.record.v1.DurableState;
import io.aitta.proto.record.v1.HistoryPiece;
import io.aitta.raft.BinlogEvent;
import io.aitta.raft.Entry;
import io.aitta.raft.LogIndex;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.TreeMap;

/**
 * The entries that a binlog retains for watches and incremental backups, as a sparse index of its rows. It costs memory
 * for each piece of {@link #PIECE_BYTES}, not for each entry, so it can reach much further back than the Raft log.
 *
 * <p>It follows the log, including the uncommitted end. A snapshot transfer brings the history of its source, which is
 * written to the binlog first and replaces this replica's own when the snapshot is installed. Raft never reads any of
 * this: a fault here can lose history, but no data.
 *
 * <p>Changed only by events, on the replica's thread. Any thread may read it.
 */
public final class History {
    /** The size of a piece, which is read and removed as a whole. A larger entry is a piece of its own. */
    public static final int PIECE_BYTES = 256 << 10;

    /** A checkpoint lists all pieces, and must fit into one row. This is enough for 2 GiB. */
    private static final int MAX_PIECES = 10_000;

    /** Consecutive pieces, by their first index. */
    private final TreeMap<Long, HistoryPiece> pieces = new TreeMap<>();

    /** The pieces that came with a snapshot which is not installed yet. */
    private final TreeMap<Long, HistoryPiece> fetched = new TreeMap<>();

    /** The index after which all entries are retained; {@link Long#MAX_VALUE} if there are none. */
    public synchronized long keptAfter() {
        return pieces.isEmpty() ? Long.MAX_VALUE : pieces.firstKey() - 1;
    }

    /**
     * The part of a piece that has the oldest retained entries after {@code after}, up to the entry {@code lastIndex}.
     *
     * @return empty if there are none, or if the history does not have that entry with {@code lastTerm}
     */
    public synchronized Optional<HistoryPiece> pieceAfter(long after, long lastIndex, long lastTerm) {
        if (after >= lastIndex || !has(pieces, lastIndex, lastTerm)) {
            return Optional.empty();
        }
        long first = Math.max(after + 1, pieces.firstKey());
        var piece = pieces.floorEntry(first).getValue();
        return Optional.of(piece.toBuilder()
                .setFirstIndex(first)
                .setLastIndex(Math.min(piece.getLastIndex(), lastIndex))
                .build());
    }

    /**
     * The entries of a piece, from its rows.
     *
     * @return empty if its first row was purged
     * @throws JournalFormatException if a row is corrupt
     */
    public static List<Entry> entriesOf(HistoryPiece piece, List<EventRow> rows) {
        var found = new ArrayList<Entry>();
        for (var row : rows) {
            if (BinlogCodec.decodeEvent(row.payload()) instanceof BinlogEvent.WithEntries event) {
                for (var entry : event.entries()) {
                    long index = entry.index().value();
                    if (index == piece.getFirstIndex() + found.size() && index <= piece.getLastIndex()) {
                        found.add(entry);
                    }
                }
            }
        }
        return found;
    }

    /**
     * Decides which pieces to remove: the oldest ones, as long as {@code keepBytes} remain or they are older than
     * {@code keepAge}. A piece's age counts from the first such event after its last entry.
     *
     * @param limit no entry after this one is removed
     * @return empty if nothing would change
     */
    public synchronized Optional<BinlogEvent.HistoryTrimmed> trim(
            LogIndex limit, long keepBytes, Duration keepAge, long nowMillis) {
        long bytes = pieces.values().stream().mapToLong(HistoryPiece::getBytes).sum();
        int count = pieces.size();
        long to = 0;
        for (var piece : pieces.values()) {
            bytes -= piece.getBytes();
            boolean isOld = piece.hasSeenMillis() && nowMillis - piece.getSeenMillis() > keepAge.toMillis();
            if (piece.getLastIndex() > limit.value() || !isOld && bytes < keepBytes && count <= MAX_PIECES) {
                break;
            }
            to = piece.getLastIndex();
            count--;
        }
        boolean hasGrown = !pieces.isEmpty() && !pieces.lastEntry().getValue().hasSeenMillis();
        return to > 0 || hasGrown
                ? Optional.of(new BinlogEvent.HistoryTrimmed(new LogIndex(to), nowMillis))
                : Optional.empty();
    }

    /** @param isTrusted false if the disk was restored to an earlier state, so that a snapshot replaces all entries */
    synchronized void evolve(BinlogEvent event, long row, boolean isTrusted) {
        if (event instanceof BinlogEvent.Appended appended) {
            add(pieces, appended.entries(), row);
            // A replica that gets entries needs no snapshot, and an aborted transfer must not hold rows for ever.
            fetched.clear();
        } else if (event instanceof BinlogEvent.HistoryFetched part) {
            if (!endsAt(fetched, part.entries().get(0).index().value() - 1)) {
                fetched.clear();
            }
            add(fetched, part.entries(), row);
        } else if (event instanceof BinlogEvent.SnapshotInstalled installed) {
            install(installed.index().value(), installed.term().value(), isTrusted);
        } else if (event instanceof BinlogEvent.HistoryTrimmed trimmed) {
            pieces.headMap(trimmed.to().value(), true).clear();
            pieces.replaceAll((first, piece) -> piece.hasSeenMillis()
                    ? piece
                    : piece.toBuilder().setSeenMillis(trimmed.nowMillis()).build());
        }
    }

    private void install(long index, long term, boolean isTrusted) {
        if (!isTrusted || !has(pieces, index, term)) {
            pieces.clear();
            if (has(fetched, index, term)) {
                pieces.putAll(fetched);
            }
        }
        fetched.clear();
    }

    /** Adds entries, which replace all from the first one on. */
    private void add(TreeMap<Long, HistoryPiece> to, List<Entry> entries, long row) {
        long first = entries.get(0).index().value();
        // The rows of a piece contain no other entries in between, so a read finds neither stale nor many of them.
        boolean continues = endsAt(to, first - 1) && lastRow(to) == Math.max(lastRow(pieces), lastRow(fetched));
        var piece = continues ? to.lastEntry().getValue().toBuilder() : null;
        if (!continues) {
            truncate(to, first);
        }
        for (var entry : entries) {
            long index = entry.index().value();
            long term = entry.term().value();
            if (piece == null || piece.getTerm() != term || piece.getBytes() + entry.size() > PIECE_BYTES) {
                piece = HistoryPiece.newBuilder()
                        .setFirstIndex(index)
                        .setTerm(term)
                        .setFirstRow(row);
            }
            piece.setLastIndex(index)
                    .setLastRow(row)
                    .setBytes(piece.getBytes() + entry.size())
                    .clearSeenMillis();
            to.put(piece.getFirstIndex(), piece.build());
        }
    }

    /** Removes the entries from {@code first} on, or all if there would be a gap before it. */
    private static void truncate(TreeMap<Long, HistoryPiece> pieces, long first) {
        pieces.tailMap(first, true).clear();
        var last = pieces.lastEntry();
        if (last != null && last.getValue().getLastIndex() >= first - 1) {
            pieces.put(
                    last.getKey(),
                    last.getValue().toBuilder().setLastIndex(first - 1).build());
        } else {
            pieces.clear();
        }
    }

    private static boolean has(TreeMap<Long, HistoryPiece> pieces, long index, long term) {
        var piece = pieces.floorEntry(index);
        return piece != null
                && piece.getValue().getLastIndex() >= index
                && piece.getValue().getTerm() == term;
    }

    private static boolean endsAt(TreeMap<Long, HistoryPiece> pieces, long index) {
        return !pieces.isEmpty() && pieces.lastEntry().getValue().getLastIndex() == index;
    }

    private static long lastRow(TreeMap<Long, HistoryPiece> pieces) {
        return pieces.isEmpty() ? 0 : pieces.lastEntry().getValue().getLastRow();
    }

    /** The first row that must not be purged; {@link Long#MAX_VALUE} if there is none. */
    synchronized long firstRow() {
        return Math.min(firstRow(pieces), firstRow(fetched));
    }

    private static long firstRow(TreeMap<Long, HistoryPiece> pieces) {
        return pieces.isEmpty()
                ? Long.MAX_VALUE
                : pieces.firstEntry().getValue().getFirstRow();
    }

    synchronized void save(DurableState.Builder checkpoint) {
        checkpoint.addAllHistory(pieces.values()).addAllFetchedHistory(fetched.values());
    }

    static History restored(DurableState checkpoint) {
        var history = new History();
        checkpoint.getHistoryList().forEach(piece -> history.pieces.put(piece.getFirstIndex(), piece));
        checkpoint.getFetchedHistoryList().forEach(piece -> history.fetched.put(piece.getFirstIndex(), piece));
        return history;
    }
}
