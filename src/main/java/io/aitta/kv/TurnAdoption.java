package io.aitta.kv;

import com.google.protobuf.CodedOutputStream;
import io.aitta.kv.RemovalHistory.Removal;
import io.aitta.kv.leases.LeaseTimers;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.kv.rows.RequestRows;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Effects;
import io.aitta.proto.record.v1.TurnWrites;
import java.util.List;

/** Takes the changes that a table's coordinator has evaluated into the log entry of a partition. */
final class TurnAdoption {
    private TurnAdoption() {}

    /**
     * Makes a committed write set the current operation, which must then be committed too.
     *
     * @param changes the write set's changes, restricted to this partition's slots
     */
    static void adopt(WriteView keys, TurnWrites committed, List<Change> changes) {
        keys.writes().raiseRevision(committed.getRevision());
        keys.clock().raiseTo(committed.getTimestampMillis(), committed.getTimeMicros());
        for (var ofTurn : changes) {
            var change = ofTurn.hasRequest() ? adoptRequest(keys, ofTurn) : ofTurn;
            if (change.getKind() == Change.Kind.RANGE_DELETED) {
                // The coordinator does not know which partitions have leases.
                change =
                        change.toBuilder().setSparesLeases(keys.mayHoldLeases()).build();
            } else if (change.getKind() == Change.Kind.DELETE && LeaseKeys.contains(change.getKey())) {
                keys.leaseTimers().stop(new LeaseTimers.Name(change.getKey(), ""));
            }
            keys.writes().raiseRevision(change.getVersion());
            if (change.getFieldCount() > 0) {
                keys.expectCollections();
            }
            keys.rows()
                    .writeCommitted(change, CodedOutputStream.computeMessageSize(Effects.CHANGES_FIELD_NUMBER, change));
            keys.writes().addCommitted(change);
            switch (change.getKind()) {
                case DELETE, EXPIRED -> keys.writes().removed(Removal.ofKey(change.getKey(), change.getVersion()));
                case RANGE_DELETED -> keys.noteRangeRemoval(change, change.getVersion());
                default -> {}
            }
        }
        keys.forgetStoredRow();
    }

    /** A coordinator does not know which of the alternating windows is current. */
    private static Change adoptRequest(WriteView keys, Change row) {
        boolean alternates = RequestRows.windowIn(row.getRequest().getKey().toByteArray()) >= RequestRows.FIRST_WINDOW;
        var own = alternates ? RequestRows.movedTo(keys.requests().current(), row) : row;
        keys.requests().onWrite(own);
        return own;
    }
}
