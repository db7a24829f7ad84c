package io.aitta.redis.search.indexer;

/**
 * Where the indexer of a replica continues after a restart. One checkpoint serves all indexes, so an index whose keys do
 * not change needs no commit, and does not hold back the binlog's retention.
 *
 * @param index the commits of all indexes reflect the log up to this entry, and perhaps later entries
 * @param seenIndex the applied index at the time. After a restart, the store may be behind it for a moment
 * @param recoveryEpoch that of the log. Within a recovery epoch, a committed entry never changes
 */
public record Checkpoint(long index, long seenIndex, long recoveryEpoch) {}
