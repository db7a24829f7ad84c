package io.aitta.client;

import com.google.protobuf.ByteString;
import java.time.Duration;
import java.util.Optional;

/**
 * A value with its version.
 *
 * @param bytes the value, possibly empty
 * @param version a positive number that increases with every write of the key
 * @param timeToLive the time until the key expires, as of the read, at least a millisecond; empty if it never expires
 */
public record VersionedValue(ByteString bytes, long version, Optional<Duration> timeToLive) {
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
