package io.aitta.client;

import java.time.Duration;
import java.util.Optional;

/**
 * The time until a key expires.
 *
 * @param version the version of the key
 * @param remaining the time until the key expires, at least a millisecond; empty if it has no time to live
 * @param lease see {@link VersionedValue#lease}
 */
public record TimeToLive(long version, Optional<Duration> remaining, Optional<String> lease) {
    /** That of a key without a lease. */
    public TimeToLive(long version, Optional<Duration> remaining) {
        this(version, remaining, Optional.empty());
    }
}
