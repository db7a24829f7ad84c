package io.aitta.cli.tools.inspect;

import java.util.List;

/**
 * The content of a replica's binlog.
 *
 * @param replica its persistence id: node and partition
 * @param partition such as {@code users@3/0}
 * @param firstRow the first row that exists; 0 if none
 * @param checkpointRow the row of the newest checkpoint; 0 if none
 * @param logBase the log starts after this entry
 * @param logLast the last entry of the log
 * @param checkpoint the store is known to have all entries up to this one on disk
 * @param applied the last entry that the store has applied; -1 if not known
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
