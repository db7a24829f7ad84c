package io.aitta.client;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.SetRequest;
import java.time.Duration;

/** The options of a write. Immutable: each method returns new options. */
public final class SetOptions {
    /** No condition, and the table's default time to live. */
    public static final SetOptions DEFAULT = new SetOptions(SetRequest.newBuilder(), false);

    /** The request template, without the key and value. */
    private final SetRequest request;

    /** Whether the caller has asked for no lease. The request cannot tell that from the default. */
    private final boolean isDetached;

    private SetOptions(SetRequest.Builder request, boolean isDetached) {
        this.request = request.build();
        this.isDetached = isDetached;
    }

    private SetOptions with(SetRequest.Builder changed) {
        return new SetOptions(changed, isDetached);
    }

    /**
     * Makes the key expire after the given time.
     *
     * @param timeToLive must be positive; rounded up to milliseconds
     * @throws IllegalArgumentException if it is not positive
     */
    public SetOptions expiringAfter(Duration timeToLive) {
        return with(request().setTimeToLiveMillis(Millis.of("a time to live", timeToLive)));
    }

    /** Makes the key never expire, regardless of the table's default. */
    public SetOptions neverExpiring() {
        return with(request().setTimeToLiveMillis(0));
    }

    /**
     * Attaches the key to a lease, until a write replaces the value without naming or keeping it. The write is rejected with
     * LEASE_NOT_FOUND if the lease has ended, and with LEASE_LIMIT beyond 20,000 keys or 16 MiB.
     */
    public SetOptions attachedTo(KeyLease lease) {
        return attachedTo(lease.id());
    }

    /**
     * Like {@link #attachedTo(KeyLease)}, for the lease with this id.
     *
     * @throws IllegalArgumentException if it is empty, which a node would read as no lease
     */
    public SetOptions attachedTo(String lease) {
        if (lease.isEmpty()) {
            throw new IllegalArgumentException("the id of a lease cannot be empty");
        }
        return withLease(lease, false);
    }

    /** Keeps the lease that the key has, whichever user holds it. A key without one gets none. Not for a batch. */
    public SetOptions keepingLease() {
        return withLease("", true);
    }

    /**
     * Detaches the key from its lease. That is the default, except {@linkplain TransactionContext#set(ByteString,
     * ByteString, SetOptions) in a transaction's function}.
     */
    public SetOptions detached() {
        return new SetOptions(request().clearLease().clearKeepLease(), true);
    }

    SetOptions withLease(String lease, boolean keepLease) {
        return new SetOptions(request().setLease(lease).setKeepLease(keepLease), false);
    }

    /** Whether these options name a lease, or ask for none. */
    boolean replacesLease() {
        return isDetached || !request.getLease().isEmpty();
    }

    /** Writes only if this condition holds. */
    public SetOptions onlyIf(Condition condition) {
        return with(request().setCondition(condition.message()));
    }

    /** Includes the previous value in the result. */
    public SetOptions returningPrevious() {
        return with(request().setReturnPrevious(true));
    }

    /** Returns these options for a write in a batch or a transaction. */
    SetRequest unconditional() {
        if (request.hasCondition() || request.getReturnPrevious()) {
            throw new IllegalArgumentException(
                    "onlyIf and returningPrevious are only for a single set, not for one in a batch or a transaction");
        }
        return request;
    }

    /** Returns a request builder with these options. */
    SetRequest.Builder request() {
        return request.toBuilder();
    }
}
