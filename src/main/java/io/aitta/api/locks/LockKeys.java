package io.aitta.api.locks;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.common.KeyHash;
import io.aitta.common.PartitionId;
import io.aitta.kv.leases.ClaimText;
import io.aitta.kv.rows.LeaseIds;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.proto.v1.Claim;
import io.aitta.proto.v1.Compare;
import io.aitta.proto.v1.Condition;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.TransactionOperation;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.proto.v1.TransactionResult;
import java.nio.charset.StandardCharsets;
import java.util.Optional;

/** The keys of one lock, and the operations on a key that has the holder's claim. */
public record LockKeys(String table, ByteString key) {

    /** The prefix of the lease records in {@code _meta}. Its hash tag lets a scan find them with one seek. */
    public static final ByteString LEASES = ByteString.copyFromUtf8("{leases}");

    /** The lock's lease record. It has the table's name, and not its generation, so it outlives a drop and a restore. */
    public LockKeys lease() {
        return new LockKeys(
                PartitionId.META.table(),
                LEASES.concat(ByteString.copyFromUtf8(table + "/")).concat(key));
    }

    boolean isOfLease() {
        return LeaseKeys.OLD.contains(key)
                && LeaseIds.isValid(LeaseKeys.idIn(key))
                && LeaseIds.isOld(LeaseKeys.idIn(key));
    }

    /** The inverse of {@link #lease}. */
    static LockKeys ofLease(ByteString record) {
        int slash = record.toString(StandardCharsets.ISO_8859_1).indexOf('/');
        return new LockKeys(record.substring(LEASES.size(), slash).toStringUtf8(), record.substring(slash + 1));
    }

    /**
     * The key of the queue. It begins with the lock's key, so a grant for a key prefix covers both keys or neither. It has
     * the slot of the lock's key, unless that key has a brace but no hash tag.
     */
    public ByteString queueKey() {
        return KeyHash.tagOf(key.toByteArray()).isPresent()
                ? key.concat(ByteString.copyFromUtf8(":lock-queue"))
                : key.concat(ByteString.copyFromUtf8("{")).concat(key).concat(ByteString.copyFromUtf8("}.lock-queue"));
    }

    static ByteString textOf(Claim claim) {
        return ClaimText.of(claim);
    }

    /** @throws ApiException if the key holds other data, which a lock must not overwrite */
    static Claim claimIn(ByteString value) {
        return ClaimText.parse(value).orElseThrow(() -> ApiException.of(ErrorReason.WRONG_TYPE, ClaimText.NOT_A_LOCK));
    }

    /** @param read the result of a {@link #get} */
    static Optional<Claim> claimIn(TransactionResult read) {
        return read.getExisted() ? Optional.of(claimIn(read.getValue())) : Optional.empty();
    }

    /** Whether a claim that was read from a lock's key counts only together with its lease record. */
    static boolean needsLease(TransactionResult read) {
        return !read.hasRemainingMillis();
    }

    Compare isHeldBy(Claim claim) {
        return hasValue(key, textOf(claim));
    }

    TransactionOperation write(Claim claim) {
        return set(key, textOf(claim));
    }

    /** Succeeds if the key has the claim, and then gives it a new version. */
    TransactionRequest renewal(Claim claim) {
        return transaction()
                .addCompares(isHeldBy(claim))
                .addThenOperations(write(claim))
                .build();
    }

    TransactionRequest release(Claim claim) {
        return transaction()
                .addCompares(isHeldBy(claim))
                .addThenOperations(delete(key))
                .build();
    }

    /** Deletes the key if it still has the version. */
    TransactionRequest.Builder removal(long version) {
        return transaction().addCompares(hasVersion(key, version)).addThenOperations(delete(key));
    }

    TransactionRequest.Builder read() {
        return transaction().addThenOperations(get(key));
    }

    TransactionRequest.Builder transaction() {
        return TransactionRequest.newBuilder().setTable(table);
    }

    static Compare hasValue(ByteString key, ByteString value) {
        return Compare.newBuilder()
                .setKey(key)
                .setCondition(Condition.newBuilder().setValue(value))
                .build();
    }

    /** @param version 0 for a missing key */
    static Compare hasVersion(ByteString key, long version) {
        return Compare.newBuilder()
                .setKey(key)
                .setCondition(Condition.newBuilder().setVersion(version))
                .build();
    }

    static TransactionOperation get(ByteString key) {
        return TransactionOperation.newBuilder()
                .setGet(TransactionOperation.Get.newBuilder().setKey(key))
                .build();
    }

    /** The key gets no time to live, whatever the table's default is. */
    static TransactionOperation set(ByteString key, ByteString value) {
        var set = TransactionOperation.Set.newBuilder()
                .setKey(key)
                .setValue(value)
                .setTimeToLiveMillis(0);
        return TransactionOperation.newBuilder().setSet(set).build();
    }

    static TransactionOperation delete(ByteString key) {
        return TransactionOperation.newBuilder()
                .setDelete(TransactionOperation.Delete.newBuilder().setKey(key))
                .build();
    }
}
