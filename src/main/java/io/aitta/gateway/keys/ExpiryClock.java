package io.aitta.gateway.keys;

import io.aitta.partition.PartitionAccess;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.PreviousValue;
import java.util.OptionalLong;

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

    PreviousValue previous(StoredValue value) {
        var previous = PreviousValue.newBuilder().setValue(value.getValue()).setVersion(value.getVersion());
        remainingMillis(value.getExpiresAtMillis()).ifPresent(previous::setRemainingMillis);
        return previous.build();
    }
}
