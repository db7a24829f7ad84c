package io.aitta.storage.journal;

import org.apache.pekko.persistence.SnapshotSelectionCriteria;

/** Tells tests of other packages what a restart would replay. */
public final class Replays {
    private Replays() {}

    /** The size of the events after the newest checkpoint of a binlog in segment files. */
    public static int bytes(Journal journal, String persistenceId) {
        var index = journal.segments().reader().index();
        var checkpoints = index.snapshots(persistenceId, SnapshotSelectionCriteria.latest());
        long after = checkpoints.isEmpty() ? 0 : checkpoints.get(0).sequenceNumber();
        var rows = Rig.await(journal.binlogs().read(persistenceId, after + 1, Long.MAX_VALUE, Long.MAX_VALUE));
        return rows.stream().mapToInt(row -> row.payload().length).sum();
    }
}
