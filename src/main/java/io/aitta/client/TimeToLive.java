package io.aitta.client;

import java.time.Duration;
import java.util.Optional;

/**
 * The time until a key expires.
 *
 * @param version the version of the key
 * @param remaining the time until the key expires, at least a millisecond; empty if it never expires
 */
public record TimeToLive(long version, Optional<Duration> remaining) {}
