package io.aitta.tools.inspect;

import java.util.List;

/**
 * The content of a replica's binlog.
 *
 * @param replica the replica's persistence id, which names the node and the partition
 * @param partition the partition's name, such as {@code users@3/0} for partition 0 of the table that was created in
 *     topology epoch 3
 * @param firstRow the sequence number of the first row that exists; 0 if there is none
 * @param checkpointRow the sequence number of the row of the newest checkpoint; 0 if there is none
 * @param logBase the index of the entry after which the Raft log starts
 * @param logLast the index of the last entry of the Raft log
 * @param checkpoint the log index up to which the store is known to have all entries on disk
 * @param applied the index of the last entry that the store has applied; -1 if it is not known
 * @param problems the corruption that was found. If there is any, the log fields may reflect the state before the first
 *     problem
 */
public record BinlogReport(
        String replica,
        String partition,
        long rows,
        long bytes,
        long firstRow,
        long lastRow,
        long checkpointRow,
        long logBase,
        long logLast,
        long term,
        long checkpoint,
        long applied,
        List<Defect> problems) {}
