package io.aitta.api.locks;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.common.KeyHash;
import io.aitta.proto.v1.Claim;
import io.aitta.proto.v1.Compare;
import io.aitta.proto.v1.Condition;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.TransactionOperation;
import io.aitta.proto.v1.TransactionRequest;
import java.util.regex.Pattern;

/** The two keys of one lock, and the operations on the key that has the holder's claim. */
public record LockKeys(String table, ByteString key) {
    /** The claim is text, so that {@code aitta get} shows who holds the lock. Clients of release 0.5.0 read and write it too. */
    private static final Pattern CLAIM = Pattern.compile("(?s)lock (\\S+) (\\d{1,12})ms (.*)");

    /** The assumed maximum clock skew between two primaries. After a failover, a key can expire this much too early. */
    private static final long MAX_CLOCK_SKEW_MILLIS = 10_000;

    /**
     * The key of the queue. It begins with the lock's key, so a grant for a key prefix covers both keys or neither. It has
     * the slot of the lock's key, unless that key has a brace but no hash tag.
     */
    ByteString queueKey() {
        return KeyHash.tagOf(key.toByteArray()).isPresent()
                ? key.concat(ByteString.copyFromUtf8(":lock-queue"))
                : key.concat(ByteString.copyFromUtf8("{")).concat(key).concat(ByteString.copyFromUtf8("}.lock-queue"));
    }

    static ByteString textOf(Claim claim) {
        return ByteString.copyFromUtf8(
                "lock " + claim.getId() + " " + claim.getLeaseMillis() + "ms " + claim.getHolder());
    }

    /** @throws ApiException if the key holds other data, which a lock must not overwrite */
    static Claim claimIn(ByteString value) {
        var parts = CLAIM.matcher(value.toStringUtf8());
        if (!parts.matches()) {
            throw ApiException.of(ErrorReason.WRONG_TYPE, "the key holds a value that is not a lock");
        }
        return Claim.newBuilder()
                .setId(parts.group(1))
                .setLeaseMillis(Long.parseLong(parts.group(2)))
                .setHolder(parts.group(3))
                .build();
    }

    Compare isHeldBy(Claim claim) {
        return hasValue(key, textOf(claim));
    }

    /** The time to live only cleans up an abandoned claim. Waiters measure the lease themselves. */
    TransactionOperation write(Claim claim) {
        var set = TransactionOperation.Set.newBuilder()
                .setKey(key)
                .setValue(textOf(claim))
                .setTimeToLiveMillis(claim.getLeaseMillis() + MAX_CLOCK_SKEW_MILLIS);
        return TransactionOperation.newBuilder().setSet(set).build();
    }

    /** Succeeds if the claim holds the lock. Its version is then a fencing token. */
    public TransactionRequest renewal(Claim claim) {
        return transaction()
                .addCompares(isHeldBy(claim))
                .addThenOperations(write(claim))
                .build();
    }

    public TransactionRequest release(Claim claim) {
        return transaction()
                .addCompares(isHeldBy(claim))
                .addThenOperations(delete(key))
                .build();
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

    static TransactionOperation delete(ByteString key) {
        return TransactionOperation.newBuilder()
                .setDelete(TransactionOperation.Delete.newBuilder().setKey(key))
                .build();
    }
}
