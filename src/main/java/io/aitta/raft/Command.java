package io.aitta.raft;

/** The effect of a log entry when it is applied. */
public sealed interface Command {
    /** No change: the first entry of a new primary, with which entries of earlier terms are committed. */
    record Noop() implements Command {}

    /**
     * The effects of clients' writes. The protocol never looks inside.
     *
     * @param batch not to be changed
     */
    record Data(byte[] batch) implements Command {}

    /** The group consists of {@code membership} as soon as this entry is in a replica's log, committed or not. */
    record ChangeMembership(Membership membership) implements Command {}

    Noop NOOP = new Noop();

    /** The approximate size on disk and in messages. */
    default int size() {
        return this instanceof Data data ? data.batch().length + 32 : 64;
    }
}
