package io.aitta.partition.replica.retention;

import io.aitta.proto.record.v1.HistoryChunk;
import io.aitta.storage.journal.History;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.PriorityQueue;

/**
 * The retention rule: which chunks of a node's binlogs are removed, so that the rest fits into one budget. The oldest
 * chunks go first, whatever their partition, because the binlogs share segment files, which are freed oldest first.
 * Chunks that a known reader needs are removed only when no unneeded chunks are left, and then from the largest binlog
 * first. Otherwise one busy partition would force a snapshot on every lagging replica of the quiet partitions, although
 * removing their entries frees hardly any space. Not thread-safe.
 */
final class RetentionPlan {
    /** Chunks younger than this are removed last, because watches and replicas that keep up are about to read them. */
    private static final Duration RECENT_AGE = Duration.ofMinutes(1);

    /** Why a chunk is still needed. Chunks are removed in the order of these constants. */
    private enum Reason {
        /** A replica that lags needs these runs of a load. They must not displace the history of other tables. */
        LOAD,
        NONE,
        KNOWN_READER,
        RECENT
    }

    /** One binlog, and how much of it the plan removes. */
    static final class Log {
        private final List<HistoryChunk> chunks;
        private final long removableTo;
        private final long neededAfter;
        private final long lastRunIndex;
        private int removed;
        /** The size in the journal of the retained chunks. */
        private long bytes;

        /**
         * @param removableTo later entries are never removed, because the store has not flushed them, or they are pinned
         * @param neededAfter a known reader needs the entries after this index; {@link Long#MAX_VALUE} if there is no
         *     reader
         * @param lastRunIndex the entries up to this index are those of a load; 0 if there are none
         */
        Log(List<HistoryChunk> chunks, long removableTo, long neededAfter, long lastRunIndex) {
            this.lastRunIndex = lastRunIndex;
            this.chunks = chunks;
            this.removableTo = removableTo;
            this.neededAfter = neededAfter;
            this.bytes = bytesAfter(0);
        }

        /** The index after which entries are retained; 0 for an empty history, which a snapshot may be about to fill. */
        long keptAfter() {
            if (removed < chunks.size()) {
                return oldest().getFirstIndex() - 1;
            }
            return removed == 0 ? 0 : chunks.get(removed - 1).getLastIndex();
        }

        /** The size in the journal of the retained chunks that have entries after an index. */
        long bytesAfter(long index) {
            return chunks.subList(removed, chunks.size()).stream()
                    .filter(chunk -> chunk.getLastIndex() > index)
                    .mapToLong(History::journalBytes)
                    .sum();
        }

        private HistoryChunk oldest() {
            return chunks.get(removed);
        }

        private boolean mayRemoveOldest() {
            return removed < chunks.size() && oldest().getLastIndex() <= removableTo;
        }

        private long ageOfOldest(long nowMillis) {
            return oldest().hasSeenMillis() ? nowMillis - oldest().getSeenMillis() : 0;
        }

        private Reason needOfOldest(long nowMillis) {
            if (oldest().getLastIndex() <= lastRunIndex) {
                return Reason.LOAD;
            }
            if (ageOfOldest(nowMillis) < RECENT_AGE.toMillis()) {
                return Reason.RECENT;
            }
            return oldest().getLastIndex() > neededAfter ? Reason.KNOWN_READER : Reason.NONE;
        }

        /** Marks the oldest retained chunk as removed, and returns its size in the journal in bytes. */
        private long removeOldest() {
            long freed = History.journalBytes(oldest());
            removed++;
            bytes -= freed;
            return freed;
        }
    }

    private RetentionPlan() {}

    /**
     * Removes the chunks that are older than {@code keepAge}, the runs of loads that all replicas have, and then further chunks until the rest fits into the
     * budget. A chunk is never removed before the store has flushed its entries, or while it is pinned.
     */
    static void trim(List<Log> logs, long budgetBytes, Duration keepAge, long nowMillis) {
        var removable = new PriorityQueue<>(Comparator.comparing((Log log) -> log.needOfOldest(nowMillis))
                .thenComparingLong(
                        log -> log.needOfOldest(nowMillis) == Reason.NONE ? -log.ageOfOldest(nowMillis) : -log.bytes));
        long bytes = 0;
        for (var log : logs) {
            while (log.mayRemoveOldest()
                    && (log.ageOfOldest(nowMillis) > keepAge.toMillis()
                            || log.oldest().getLastIndex() <= Math.min(log.lastRunIndex, log.neededAfter)
                            || log.chunks.size() - log.removed > History.MAX_CHUNKS)) {
                log.removeOldest();
            }
            bytes += log.bytes;
            if (log.mayRemoveOldest()) {
                removable.add(log);
            }
        }
        while (bytes > budgetBytes && !removable.isEmpty()) {
            var log = removable.poll();
            bytes -= log.removeOldest();
            if (log.mayRemoveOldest()) {
                removable.add(log);
            }
        }
    }
}
