package io.aitta.raft;

/** The effect of a log entry when it is applied. */
public sealed interface Command {
    /** The no-op that a new primary appends first. Committing it also commits the entries of earlier terms. */
    record Noop() implements Command {}

    /**
     * The effects of client writes, opaque to the protocol.
     *
     * @param batch must not be modified
     */
    record Data(byte[] batch) implements Command {}

    /** The group consists of {@code membership} as soon as this entry is in a replica's log, committed or not. */
    record ChangeMembership(Membership membership) implements Command {}

    /** Use this instance. Creating a {@link Noop} elsewhere could deadlock during class initialization. */
    @SuppressWarnings("ClassInitializationDeadlock") // Only this field initializes Noop.
    Noop NOOP = new Noop();

    /** The approximate size of this command in bytes, on disk and in messages. */
    default int size() {
        return this instanceof Data data ? data.batch().length + 32 : 64;
    }
}
