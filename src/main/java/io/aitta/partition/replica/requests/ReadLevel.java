package io.aitta.partition.replica.requests;

/** How fresh a read must be. */
public sealed interface ReadLevel {
    ReadLevel STRONG = new Strong();
    /** Reads what the chosen replica has applied, however old it is. */
    ReadLevel EVENTUAL = new Eventual(0);

    /** Linearizable: from the primary, under its lease. */
    record Strong() implements ReadLevel {}

    /**
     * From any replica that has applied the log up to {@code index}; if no replica reaches that index in time, the
     * read goes to the primary. This is session consistency: {@code index} is the highest log index that the
     * client's read session has seen.
     */
    record Session(long index) implements ReadLevel {}

    /** @param maxStalenessMillis the read sees everything that was committed at least this long ago; 0: no limit */
    record Eventual(long maxStalenessMillis) implements ReadLevel {}

    /**
     * For watches: from any replica that has applied the log up to {@code index} and still receives new entries. If
     * there is no such replica, from the primary.
     */
    record Live(long index) implements ReadLevel {}
}
