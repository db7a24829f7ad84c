package io.aitta.tools.backup;

import io.aitta.tools.backup.PartitionPoller.Id;
import java.util.Map;
import java.util.Set;

/**
 * What a {@link ShippingPass} has learned about the changes that the log still lacks. It holds only once the pass's
 * batch is stored.
 *
 * @param lost the tables that must be attached again, because changes of theirs are missing from the log
 * @param completeUntil for each partition, the time before which all its writes are in the log, in Unix milliseconds.
 *     For a partition without an entry, the newest batch's time for the table applies
 * @param firstHeads for each partition that was read since it was attached, the index at which its binlog ended in the
 *     first read
 */
record Backlog(Set<String> lost, Map<Id, Long> completeUntil, Map<Id, Long> firstHeads) {
    static final Backlog UNKNOWN = new Backlog(Set.of(), Map.of(), Map.of());
}
