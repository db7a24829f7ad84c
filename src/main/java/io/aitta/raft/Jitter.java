package io.aitta.raft;

/** Supplies randomness, so that the core stays deterministic. */
@FunctionalInterface
public interface Jitter {
    /** Returns a random number in {@code [0, boundNanos)}. The bound must be positive. */
    long below(long boundNanos);
}
