package io.aitta.kv.coordinator;

/** Where a {@link WaitingAttempt} gets the rows of locked keys. Called on the attempt's thread. */
public interface RowSource {
    /**
     * Sends a read, and blocks until its response has arrived.
     *
     * @param timeoutNanos positive; after this time the result is {@link TurnMessage.Failed}
     */
    TurnMessage.Response read(TurnMessage.ReadRows read, long timeoutNanos);

    /** Whether this node has a replica of the partition that has applied {@code index}, so that a read needs no round trip. */
    boolean isLocal(int partition, long index);
}
