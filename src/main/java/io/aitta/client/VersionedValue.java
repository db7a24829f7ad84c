package io.aitta.client;

import com.google.protobuf.ByteString;
import java.time.Duration;
import java.util.Optional;

/**
 * A value with its version.
 *
 * @param bytes the value, possibly empty
 * @param version a positive number that increases with every write of the key
 * @param timeToLive the time until the key expires, as of the read, at least a millisecond; empty if it has none
 * @param lease the id of the lease with which the key will vanish. Empty if it has none, or one that was granted before
 *     cluster version 8, and in the previous value of a write
 */
public record VersionedValue(ByteString bytes, long version, Optional<Duration> timeToLive, Optional<String> lease) {
    /** A value without a lease. */
    public VersionedValue(ByteString bytes, long version, Optional<Duration> timeToLive) {
        this(bytes, version, timeToLive, Optional.empty());
    }

    /** A value that never expires. */
    public VersionedValue(ByteString bytes, long version) {
        this(bytes, version, Optional.empty());
    }

    /**
     * The value as text, read as UTF-8.
     *
     * @throws IllegalStateException if the value is not valid UTF-8
     */
    public String utf8() {
        if (!bytes.isValidUtf8()) {
            throw new IllegalStateException("the value is not valid UTF-8; read it with bytes()");
        }
        return bytes.toStringUtf8();
    }
}
