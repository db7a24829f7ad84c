package io.aitta.partition.replica.snapshot;

/**
 * The progress of a snapshot transfer at its sender. Sizes include the entries that are sent along with the rows.
 *
 * @param transfer the id of the transfer
 * @param index the snapshot's log index. The receiver needs the entries after it
 * @param estimatedBytes the expected size of the transfer, which {@code sentBytes} may exceed
 * @param isComplete whether the last chunk has been sent
 */
public record OutgoingSnapshot(long transfer, long index, long estimatedBytes, long sentBytes, boolean isComplete) {}
