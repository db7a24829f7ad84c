package io.aitta.api.keys;

import io.aitta.partition.replica.PartitionAccess;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.GetTimeRequest;
import io.aitta.proto.v1.GetTimeResponse;
import io.aitta.proto.v1.PreviousValue;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/**
 * Converts the expiry times that replicas store to the remaining times that clients get. It uses the replicas' clock,
 * because this node's own clock may be wrong.
 */
public record ExpiryClock(PartitionAccess partitions) {
    /**
     * @param expiresAtMillis 0 or {@link Long#MAX_VALUE}: never
     * @return at least 1, even if the time is over by now, because the value was there when it was read; empty: it
     *     never expires
     */
    public OptionalLong remainingMillis(long expiresAtMillis) {
        if (expiresAtMillis == 0 || expiresAtMillis == Long.MAX_VALUE) {
            return OptionalLong.empty();
        }
        return OptionalLong.of(Math.max(1, expiresAtMillis - partitions.nowMillis()));
    }

    /** Serves {@code Kv.GetTime}. */
    public CompletionStage<GetTimeResponse> getTime(GetTimeRequest request) {
        return CompletableFuture.completedFuture(GetTimeResponse.newBuilder()
                .setNowMillis(partitions.nowMillis())
                .build());
    }

    PreviousValue previous(StoredValue value) {
        var previous = PreviousValue.newBuilder().setValue(value.getValue()).setVersion(value.getVersion());
        remainingMillis(value.getExpiresAtMillis()).ifPresent(previous::setRemainingMillis);
        return previous.build();
    }
}
