package io.aitta.kv.leases;

import com.google.protobuf.ByteString;
import io.aitta.common.SlotRange;
import io.aitta.kv.leases.LeaseTimer.Kind;
import io.aitta.kv.leases.LeaseTimers.Name;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowReader;
import io.aitta.proto.record.v1.StoredLease;
import io.aitta.proto.record.v1.StoredMutex;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.Claim;
import java.util.function.BiConsumer;

/** Gives a primary a timer for each lease and each holder of a mutex in its partition's rows. */
public final class StoredTimers {
    private StoredTimers() {}

    /**
     * Visits the headers of all leases and mutexes. That takes a seek in each bucket, if the partition may hold any.
     *
     * @param mayHoldLeases see {@code ApplyStateRecord.may_hold_leases}
     */
    public static void visit(
            RowReader rows, SlotRange slots, boolean mayHoldLeases, BiConsumer<byte[], byte[]> visitor) {
        for (int bucket = slots.firstBucket(); bucket <= slots.lastBucket(); bucket++) {
            for (KeySpan span : LeaseKeys.spansIn(bucket, mayHoldLeases)) {
                rows.visit(RowLayout.valuesStart(bucket, span), RowLayout.valuesEnd(bucket, span), (key, row) -> {
                    visitor.accept(key, row);
                    return true;
                });
            }
        }
    }

    /** A place in a queue gets its timer only when its node renews it. */
    public static void load(LeaseTimers timers, RowReader rows, SlotRange slots, boolean mayHoldLeases) {
        visit(rows, slots, mayHoldLeases, (rowKey, row) -> {
            ByteString key = RowLayout.keyIn(rowKey);
            StoredValue header = rows.parse(StoredValue.parser(), row);
            if (LeaseKeys.isMutex(key)) {
                var mutex = rows.parse(StoredMutex.parser(), metadataOf(header).toByteArray());
                Claim claim = mutex.getHolder().getInfo().getClaim();
                long nanos = LeaseTimers.nanosOf(claim.getLeaseMillis());
                timers.inherit(
                        new LeaseTimer(new Name(key, claim.getId()), Kind.HOLDER, nanos),
                        header.getVersion(),
                        mutex.getAge());

            } else if (LeaseMembers.isLease(key, header)) {
                loadLease(timers, key, header, rows);
            }
        });
    }

    private static ByteString metadataOf(StoredValue header) {
        return header.getValue().substring(RowLayout.GENERATION_BYTES);
    }

    private static void loadLease(LeaseTimers timers, ByteString key, StoredValue header, RowReader rows) {
        ByteString metadata = metadataOf(header);
        boolean isClosed = metadata.isEmpty();
        var terms =
                isClosed ? StoredLease.getDefaultInstance() : LeaseMembers.termsIn(metadata, LeaseKeys.idIn(key), rows);
        var timer = new LeaseTimer(new Name(key, ""), Kind.LEASE, LeaseTimers.nanosOf(terms.getLeaseMillis()));
        timer.user = LeaseTimers.userOf(terms);
        timer.isOver = isClosed;

        timers.inherit(timer, header.getVersion(), terms.getAge());
    }
}
