package io.aitta.client;

import com.google.protobuf.ByteString;
import io.aitta.client.AittaException.Rejected;
import io.aitta.proto.v1.ErrorReason;
import java.time.Duration;
import java.util.regex.Pattern;

/**
 * The value of a lock's key. It is text, so that {@code aitta get} shows who holds the lock.
 *
 * @param id unique for each acquisition
 * @param holder how the holder describes itself
 */
record LockClaim(String id, Duration lease, String holder) {
    private static final Pattern FORMAT = Pattern.compile("(?s)lock (\\S+) (\\d{1,12})ms (.*)");

    /** The assumed maximum clock skew between two primaries. After a failover, a key can expire this much too early. */
    private static final Duration MAX_CLOCK_SKEW = Duration.ofSeconds(10);

    /** @throws Rejected if the key holds other data, which a lock must not overwrite */
    static LockClaim parse(ByteString value) {
        var parts = FORMAT.matcher(value.toStringUtf8());
        if (!parts.matches()) {
            throw new Rejected(
                    Rejected.Kind.PRECONDITION, ErrorReason.WRONG_TYPE, "the key holds a value that is not a lock");
        }
        return new LockClaim(parts.group(1), Duration.ofMillis(Long.parseLong(parts.group(2))), parts.group(3));
    }

    String text() {
        return "lock " + id + " " + lease.toMillis() + "ms " + holder;
    }

    /**
     * Writes this claim to the lock's key if the condition holds. The key's time to live only cleans up an abandoned
     * claim; contenders measure the lease themselves and do not wait for the key to expire.
     */
    AittaFuture<SetResult> write(AittaTable table, String key, Condition condition) {
        var options = SetOptions.DEFAULT.onlyIf(condition).expiringAfter(lease.plus(MAX_CLOCK_SKEW));
        return table.set(key, text(), options.returningPrevious());
    }
}
