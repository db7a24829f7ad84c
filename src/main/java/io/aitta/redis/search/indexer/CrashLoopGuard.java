package io.aitta.redis.search.indexer;

import io.aitta.common.Invariant;

/**
 * Keeps the indexer of a replica from ending its node again and again, whatever the cause. A node exits when it runs
 * out of memory, and after the restart its indexer would repeat the same work. So until the indexer has got past that
 * work, a file says in advance that the process has exited during it. Not thread-safe.
 *
 * <pre>
 *   start, with fewer than MAX_EXITS --> ON_PROBATION --- stable for a minute ---> TRUSTED
 *                                             ^ the definitions change: one more attempt
 *   start, with MAX_EXITS -------------> SUSPENDED
 * </pre>
 */
public final class CrashLoopGuard {

    /** An exit may have any other cause, such as {@code kill -9}, so one or two prove nothing. */
    public static final int MAX_EXITS = 3;

    /** Long enough for a checkpoint to flush what has been indexed. */
    static final long STABLE_NANOS = 2 * Indexer.CHECKPOINT_NANOS;

    /**
     * What a process leaves for the next one.
     *
     * @param count how many processes have exited while the indexer worked, since it was last trusted or closed
     * @param indexesRevision identifies the newest definitions that these processes have tried
     */
    public record Exits(int count, long indexesRevision) {
        public static final Exits NONE = new Exits(0, 0);
    }

    private enum State {
        ON_PROBATION,
        TRUSTED,
        SUSPENDED
    }

    private final long lastIndex;
    private State state;

    /** Invariant: at least {@link #MAX_EXITS} exactly while suspended, and 0 while trusted. */
    private int exits;

    private long indexesRevision;
    private long unstableNanos;

    /** @param lastIndex the end of the replica's log, which includes all entries that earlier processes have indexed */
    public CrashLoopGuard(Exits found, long lastIndex, long nowNanos) {
        this.lastIndex = lastIndex;
        exits = found.count();
        indexesRevision = found.indexesRevision();
        state = exits >= MAX_EXITS ? State.SUSPENDED : State.ON_PROBATION;
        unstableNanos = nowNanos;
    }

    /** Takes note of the store's definitions, which are outdated until the store has applied the log again. */
    public void observe(long appliedIndex, long revision) {
        boolean hasChanged = revision > indexesRevision || revision != indexesRevision && appliedIndex >= lastIndex;
        if (hasChanged) {
            indexesRevision = revision;
            if (state == State.SUSPENDED) {
                state = State.ON_PROBATION;
                exits = MAX_EXITS - 1;
            }
        }
    }

    /** @param isBuilt whether all indexes are built and keep up with the log */
    public void afterStep(boolean isBuilt, boolean isMerging, long checkpointIndex, long nowNanos) {
        Invariant.check(state != State.SUSPENDED, "a suspended indexer has run");
        if (!isBuilt) {
            unstableNanos = nowNanos;
        } else if (!isMerging && checkpointIndex >= lastIndex && nowNanos - unstableNanos >= STABLE_NANOS) {
            state = State.TRUSTED;
            exits = 0;
        }
    }

    public boolean isSuspended() {
        return state == State.SUSPENDED;
    }

    /** Whether even an idle indexer needs further steps, so that earlier exits are forgotten. */
    public boolean hasExits() {
        return exits > 0;
    }

    /** What the next process must find if this process exits now. */
    public Exits ifExiting(boolean isWorking) {
        return state == State.TRUSTED ? Exits.NONE : new Exits(isWorking ? exits + 1 : exits, indexesRevision);
    }
}
