package io.aitta.tools.backup;

import java.util.ArrayList;
import java.util.List;

/**
 * The backups from which a restore of the log's newest state starts.
 *
 * @param copies the copies of the tables that were switched since the full backup
 * @param awaited the switches that have no copy yet. Their tables cannot be restored to the newest state
 */
record BaseBackups(Manifest full, List<Manifest> copies, List<TableSwitch> awaited) {

    static BaseBackups of(Manifest full, List<Manifest> tableCopies, LogBatch.Checkpoint checkpoint) {
        var copies = new ArrayList<Manifest>();
        var awaited = new ArrayList<TableSwitch>();
        for (TableSwitch switched : checkpoint.switches()) {
            if (switched.isCurrent() && !switched.precedes(full)) {
                switched.copyAmong(tableCopies).ifPresentOrElse(copies::add, () -> awaited.add(switched));
            }
        }
        return new BaseBackups(full, List.copyOf(copies), List.copyOf(awaited));
    }

    List<Manifest> all() {
        var all = new ArrayList<>(List.of(full));
        all.addAll(copies);
        return all;
    }
}
