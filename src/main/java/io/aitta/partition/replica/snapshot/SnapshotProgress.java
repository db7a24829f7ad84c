package io.aitta.partition.replica.snapshot;

/**
 * The progress of a snapshot that is being fetched.
 *
 * @param fetched bytes received so far
 * @param total approximate size of the snapshot in bytes, at least {@code fetched}
 */
public record SnapshotProgress(long fetched, long total) {}
