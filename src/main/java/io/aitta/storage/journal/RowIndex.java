package io.aitta.storage.journal;

import io.aitta.raft.LogIndex;
import io.aitta.raft.RaftLog;
import java.util.Map;
import java.util.TreeMap;

/**
 * Maps log indexes to journal rows. The two numberings differ: votes and checkpoints also need rows, a row may have
 * several entries, and entries that replace a truncated tail get new rows. Usually both increase by one, so consecutive
 * rows are stored as runs. A checkpoint contains all runs and must fit into one row.
 *
 * <p>A partition with few writes has a checkpoint between any two entries, and so a run for each entry. Therefore old runs
 * are {@link #thinOut thinned out}.
 */
public final class RowIndex {
    /**
     * Consecutive rows whose first entries are consecutive too.
     *
     * @param row the first row
     */
    record Run(long row, long rows) {}

    /** An index with at most this many runs is not worth thinning out. */
    private static final int FEW_RUNS = 32;

    // The most that a reader has to skip. Even with the error of RaftLog.bytesAfter, it is less than one read returns.
    private static final int MAX_SKIPPED_ROWS = 1024;
    private static final int MAX_SKIPPED_BYTES = 128 << 10;

    /** The runs, by the log index of the first entry in their first row. */
    private final TreeMap<LogIndex, Run> runs = new TreeMap<>();

    /**
     * Adds a row with entries from {@code first} on. Known rows that start at or after this entry are removed, because
     * that part of the log was truncated.
     */
    public void add(LogIndex first, long sequenceNumber) {
        runs.tailMap(first, true).clear();
        var last = runs.lastEntry();
        if (last != null) {
            var run = last.getValue();
            long rows = Math.min(run.rows(), first.value() - last.getKey().value());
            boolean extendsRun = first.value() == last.getKey().value() + rows && sequenceNumber == run.row() + rows;
            runs.put(last.getKey(), new Run(run.row(), extendsRun ? rows + 1 : rows));
            if (extendsRun) {
                return;
            }
        }
        add(first, new Run(sequenceNumber, 1));
    }

    void add(LogIndex first, Run run) {
        runs.put(first, run);
    }

    /** Forgets rows that contain no entry after {@code base}. */
    public void trimTo(LogIndex base) {
        var keep = runs.floorKey(base.next());
        if (keep != null) {
            runs.headMap(keep, false).clear();
        }
    }

    /**
     * Forgets runs that begin shortly after an earlier one. {@link #rowOf} then returns a row of the earlier run, and the
     * reader skips entries. The rows of entries after {@code to} stay exact, and so does the last row.
     *
     * @param from runs that begin at or before this entry stay
     * @return the {@code from} of the next call
     */
    LogIndex thinOut(RaftLog log, LogIndex from, LogIndex to) {
        var kept = runs.higherEntry(LogIndex.max(from, log.base()));
        if (kept == null || runs.size() <= FEW_RUNS) {
            return from;
        }
        for (var run = runs.higherEntry(kept.getKey()); run != null; run = runs.higherEntry(run.getKey())) {
            var next = runs.higherEntry(run.getKey());
            if (next == null || next.getKey().isAfter(to)) {
                break;
            }
            long skippedBytes = log.bytesAfter(kept.getKey().plus(-1))
                    - log.bytesAfter(next.getKey().plus(-1));
            if (next.getValue().row() - kept.getValue().row() <= MAX_SKIPPED_ROWS
                    && skippedBytes <= MAX_SKIPPED_BYTES) {
                runs.remove(run.getKey());
            } else {
                kept = run;
            }
        }
        return kept.getKey().plus(-1);
    }

    public void clear() {
        runs.clear();
    }

    /** The first row in which {@code index} may be; 0 if no row is known. */
    public long rowOf(LogIndex index) {
        var run = runs.floorEntry(index);
        if (run == null) {
            return runs.isEmpty() ? 0 : runs.firstEntry().getValue().row();
        }
        long after = index.value() - run.getKey().value();
        return run.getValue().row() + Math.min(after, run.getValue().rows() - 1);
    }

    Map<LogIndex, Run> runs() {
        return runs;
    }
}
