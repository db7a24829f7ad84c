package io.aitta.api.keys;

import io.aitta.kv.types.Value;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.proto.v1.GetTimeRequest;
import io.aitta.proto.v1.GetTimeResponse;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/**
 * Converts the expiry timestamps that replicas store to the remaining TTLs that clients see. It uses the clock by which
 * the replicas expire keys, because this node's system clock may be wrong.
 */
public record ExpiryClock(PartitionAccess partitions) {
    /** See {@link Value#remainingMillis}. */
    public OptionalLong remainingMillis(long expiresAtMillis) {
        return Value.remainingMillis(expiresAtMillis, partitions.nowMillis());
    }

    /** Serves {@code Kv.GetTime}. */
    public CompletionStage<GetTimeResponse> getTime(GetTimeRequest request) {
        return CompletableFuture.completedFuture(GetTimeResponse.newBuilder()
                .setNowMillis(partitions.nowMillis())
                .build());
    }
}
