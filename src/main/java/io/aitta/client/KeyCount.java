package io.aitta.client;

/**
 * The size of a range.
 *
 * @param bytes the size of keys and values, without overhead, not counting replication
 * @param exact true if the keys were counted, false if the numbers are estimates
 */
public record KeyCount(long keys, long bytes, boolean exact) {}
