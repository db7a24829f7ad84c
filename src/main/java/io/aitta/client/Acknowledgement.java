package io.aitta.client;

/** The moment at which a write is answered. */
public enum Acknowledgement {
    /** After a majority of the replicas has forced the write to disk, and it is applied. */
    QUORUM,
    /**
     * As soon as the write is in the primary's log. It MAY BE LOST if the primary fails. The answer comes before the
     * result is known: it has version 0, no previous value and no number, and a condition may still fail. The write
     * is not sent again after an unknown outcome. Under load, a node may answer it as with {@link #QUORUM}. Removals
     * of ranges are always answered so.
     */
    FAST
}
