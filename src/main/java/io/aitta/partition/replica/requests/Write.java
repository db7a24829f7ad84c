package io.aitta.partition.replica.requests;

import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.proto.record.v1.RedisRequest;
import org.jspecify.annotations.Nullable;

/**
 * A write operation, with the information that is needed to route it.
 *
 * @param partition the partition that the caller expects to own the slots. If a split has moved the slots, the
 *     write is routed to their new owner
 * @param slots a range that contains the hash slots of the operation's declared keys; null if the operation is for {@code partition} itself,
 *     whichever slots that owns
 * @param isDivisible whether each partition that owns some of the slots gets the operation. If false, and the slots
 *     belong to several partitions, the write goes to the table's coordinator. Without a coordinator, it is
 *     rejected with CROSS_SLOT
 * @param operation a serialized {@code aitta.record.v1.Operation}; the caller has checked its size, and must not change it
 * @param connection identifies the client connection; any number will do. A write that waits for the disk holds up
 *     only the later writes with the same number
 * @param scripts a hash of the scripts that the operation runs; 0 if it runs none
 */
public record Write(
        PartitionId partition,
        @Nullable SlotRange slots,
        boolean isDivisible,
        byte[] operation,
        int connection,
        int scripts) {
    /** A write that the node itself makes, not a client. Such writes have connection number 0. */
    public Write(PartitionId partition, @Nullable SlotRange slots, boolean isDivisible, byte[] operation) {
        this(partition, slots, isDivisible, operation, 0, 0);
    }

    public Write from(int otherConnection) {
        return new Write(partition, slots, isDivisible, operation, otherConnection, scripts);
    }

    /** The same write, marked with the scripts that its request runs, if any. */
    public Write withScriptsOf(RedisRequest request) {
        int hash = 0;
        for (var command : request.getCommandsList()) {
            if (command.hasScript()) {
                hash = (31 * hash + command.getScript().getSha().hashCode()) | 1;
            }
        }
        return hash == scripts ? this : new Write(partition, slots, isDivisible, operation, connection, hash);
    }

    /**
     * Whether the operation runs a script, which may use undeclared keys, and may take longer than its deadline: see
     * {@link io.aitta.kv.space.TimeLimit}.
     */
    public boolean hasScript() {
        return scripts != 0;
    }

    /** @param slot the hash slot of the operation's keys; negative if the keys may be in any slots */
    public static Write toKeys(PartitionId partition, int slot, byte[] operation) {
        return toKeys(partition, slot < 0 ? SlotRange.ALL : SlotRange.of(slot), operation);
    }

    public static Write toKeys(PartitionId partition, SlotRange slots, byte[] operation) {
        return new Write(partition, slots, false, operation);
    }

    public static Write toAllKeys(PartitionId partition, SlotRange slots, byte[] operation) {
        return new Write(partition, slots, true, operation);
    }

    public static Write toPartition(PartitionId partition, byte[] operation) {
        return new Write(partition, null, false, operation);
    }

    /**
     * The total {@link Response#weight} of all responses to this write: its number of slots if it is divisible, and
     * otherwise 1. A caller has all responses when their weights add up to this value.
     */
    public int weight() {
        return isDivisible && slots != null ? slots.last() - slots.first() + 1 : 1;
    }
}
