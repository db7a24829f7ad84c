package io.aitta.api.locks;

import com.google.protobuf.ByteString;
import io.aitta.common.PartitionId;
import io.aitta.proto.v1.Claim;
import io.aitta.proto.v1.TransactionOperation;
import io.aitta.proto.v1.TransactionRequest;
import java.util.Optional;

/**
 * The transactions that create and remove the lease record of a lock, or of a lease of keys. Each also counts the bytes of all records of the
 * table. They are limited, because {@code _meta} accepts writes even when a disk is nearly full.
 */
record LeaseRecord(LockKeys lock) {
    /** Enough for about 90,000 leases or ordinary locks. Calls in flight can exceed it by their own records. */
    static final long MAX_TABLE_BYTES = 32 << 20;

    /** Followed by a table's name. */
    static final ByteString USED_BYTES = LockKeys.LEASES.concat(ByteString.copyFromUtf8("/bytes/"));

    /** What a record costs the {@link LeaseReaper} beyond its key and value. */
    private static final int OVERHEAD_BYTES = 256;

    /**
     * @param version that of the record with the earlier claim; 0 if there must be none
     * @param next empty to remove the record
     */
    TransactionRequest.Builder replace(long version, Optional<Claim> earlier, Optional<Claim> next) {
        return change(earlier, next)
                .addCompares(LockKeys.hasVersion(lock.lease().key(), version));
    }

    TransactionRequest.Builder remove(long version, Claim claim) {
        return replace(version, Optional.of(claim), Optional.empty());
    }

    TransactionRequest.Builder release(Claim claim) {
        return change(Optional.of(claim), Optional.empty());
    }

    /** Like {@link #replace}, whatever the record's version is. */
    TransactionRequest.Builder change(Optional<Claim> earlier, Optional<Claim> next) {
        var lease = lock.lease();
        var count = TransactionOperation.Increment.newBuilder()
                .setKey(usedBytesKey())
                .setAmount(bytesOf(next) - bytesOf(earlier));
        var change = lease.transaction()
                .addThenOperations(next.map(claim -> lease.write(claim)).orElse(LockKeys.delete(lease.key())))
                .addThenOperations(TransactionOperation.newBuilder().setIncrement(count));
        earlier.ifPresent(claim -> change.addCompares(lease.isHeldBy(claim)));
        return change;
    }

    private long bytesOf(Optional<Claim> claim) {
        return claim.map(held -> OVERHEAD_BYTES
                        + lock.key().size()
                        + LockKeys.textOf(held).size())
                .orElse(0);
    }

    private ByteString usedBytesKey() {
        return USED_BYTES.concat(ByteString.copyFromUtf8(lock.table()));
    }

    /** Reads the record, the bytes of its table's records, and after a recovery of {@code _meta} the time since. */
    TransactionRequest.Builder read(int recoveries) {
        var read = lock.lease().read().addThenOperations(LockKeys.get(usedBytesKey()));
        return recoveries == 0 ? read : read.addThenOperations(LockKeys.get(LeaseReaper.ageKey(recoveries)));
    }

    /** Removes a table's count of bytes if it is 0. */
    static TransactionRequest removalOfZero(ByteString usedBytesKey) {
        return TransactionRequest.newBuilder()
                .setTable(PartitionId.META.table())
                .addCompares(LockKeys.hasValue(usedBytesKey, ByteString.copyFromUtf8("0")))
                .addThenOperations(LockKeys.delete(usedBytesKey))
                .build();
    }

    /** @param value of a count of bytes or an age; empty if its key is missing */
    static long numberIn(ByteString value) {
        return value.isEmpty() ? 0 : Long.parseLong(value.toStringUtf8());
    }
}
