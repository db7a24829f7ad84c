package io.aitta.partition.replica.requests;

/** When a write is acknowledged. */
public enum Acknowledgement {
    /** After a majority has the write on disk and the primary has applied it. */
    QUORUM,
    /**
     * After the primary has it on disk. It is lost if the primary is lost before a majority has it. A write that
     * is rejected gets its response as with {@link #QUORUM}.
     */
    FAST
}
