package io.aitta.api.leases;

import io.aitta.api.ApiException;
import io.aitta.proto.v1.AcquireResponse;

/** Gets the responses of one call of {@code Acquire}. */
public interface AcquireListener {
    /** The call has its place in the queue. */
    void onWaiting();

    void onAcquired(AcquireResponse response);

    void onTimeout();

    void onFailure(ApiException error);
}
