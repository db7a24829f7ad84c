package io.aitta.partition.replica.requests;

import com.google.protobuf.ByteString;
import io.aitta.common.SlotRange;

/** How fresh a read must be. */
public sealed interface ReadLevel {
    ReadLevel STRONG = new Strong(false);
    ReadLevel LEASE = new Strong(true);
    /** Reads what the chosen replica has applied, however old it is. */
    ReadLevel EVENTUAL = new Eventual(0);

    /**
     * Linearizable: from the primary, once a majority has confirmed it.
     *
     * @param trustsLease whether the primary's lease replaces the confirmation, which is wrong if its clocks stand still
     */
    record Strong(boolean trustsLease) implements ReadLevel {}

    /**
     * From any replica that has applied the log up to {@code index}; if no replica reaches that index in time, the
     * read goes to the primary. This is session consistency: {@code index} is the highest log index that the
     * client's read session has seen.
     */
    record Session(long index) implements ReadLevel {}

    /** @param maxStalenessMillis the read sees everything that was committed at least this long ago; 0: no limit */
    record Eventual(long maxStalenessMillis) implements ReadLevel {}

    /**
     * For watches: from any replica that has applied the log up to {@code index} and still receives new entries. If
     * there is no such replica, from the primary.
     */
    record Live(long index) implements ReadLevel {}

    /**
     * At a snapshot of the table, from any replica that has pinned it. The router turns such a read into a
     * {@link Query.AtSnapshot}, which explains the other components.
     *
     * @param slots all slots of the snapshot
     * @param partition the one that had the keys when the snapshot was taken, which may have been split since
     */
    record Pinned(ByteString name, SlotRange slots, int partition, long index, long timeMillis) implements ReadLevel {}
}
