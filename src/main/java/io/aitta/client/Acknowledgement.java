package io.aitta.client;

/** When a write is acknowledged. */
public enum Acknowledgement {
    /** After a majority of the replicas has fsynced the write, and it is applied. */
    QUORUM,
    /**
     * As soon as the write is in the primary's log. It MAY BE LOST if the primary fails. The response comes before the
     * result is known: it has version 0, no previous value and no result of an increment, and a condition may still
     * fail. The write is not retried after an unknown outcome. Under heavy traffic, a node may wait for the quorum
     * anyway. Range deletes always wait for it.
     */
    FAST
}
