package io.aitta.client;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.GrantLeaseRequest;

/** The options of a new {@link KeyLease}. Immutable: each method returns new options. */
public final class LeaseOptions {
    /** A lease in any partition, whose holder is known only by its user, address and process. */
    public static final LeaseOptions DEFAULT = new LeaseOptions(GrantLeaseRequest.newBuilder());

    /** The request template, without the table and the duration. */
    private final GrantLeaseRequest request;

    private LeaseOptions(GrantLeaseRequest.Builder request) {
        this.request = request.build();
    }

    /**
     * Stores the lease in the slot of this key, or of a hash tag such as {@code {42}}. Attaching keys of that slot and ending
     * the lease then need only one partition, which is faster. Keys of any slot can still be attached.
     */
    public LeaseOptions beside(ByteString key) {
        return new LeaseOptions(request().setBeside(key));
    }

    /** See {@link #beside(ByteString)}. */
    public LeaseOptions beside(String key) {
        return beside(Utf8.encode(key));
    }

    /** Describes the holder to those who list the table's leases, in at most 256 bytes. */
    public LeaseOptions withHolder(String description) {
        return new LeaseOptions(request().setHolder(Utf8.checked(description)));
    }

    /** Returns a request builder with these options. */
    GrantLeaseRequest.Builder request() {
        return request.toBuilder();
    }
}
