package io.aitta.kv.leases;

import com.google.common.hash.Hashing;

/** The time of one lease, or of one claim on a mutex. Guarded by the lock of its {@link LeaseTimers}. */
final class LeaseTimer {
    /** An age is logged only after this long, so a lease of the default duration never costs a write. */
    static final long MIN_AGE_NANOS = 10_000_000_000L;

    enum Kind {
        LEASE,
        HOLDER,
        /** A waiter that a release has made the holder, and whose node has not fetched the grant yet. */
        OFFER,
        PLACE
    }

    final LeaseTimers.Name name;
    final Kind kind;
    final long durationNanos;

    /** For an offer, the duration that it gets once its node fetches it. Otherwise {@link #durationNanos}. */
    long claimNanos;

    /** A hash of the user who may renew a lease; 0 for anybody. */
    long user;

    /** When the holder was last heard from, or this primary has taken over, less the age that was logged before. */
    long renewedNanos;

    /** When the silence will be worth logging. */
    long ageDueNanos;

    /** The silence that earlier primaries have logged. */
    long inheritedNanos;

    /** From this revision on, the row has no age. {@link Long#MAX_VALUE} while it may have one. */
    long agelessRevision;

    /** Invariant: once it is true, no renewal succeeds. */
    boolean isOver;

    /** Whether this primary has granted the lease, and nobody has renewed it. */
    boolean isFresh;

    /** Whether the row is as a load has written it. */
    boolean isLoaded;

    /** Whether the holder has been seen to renew after each fifth of the duration, as Aitta's clients do. */
    boolean isPunctual;

    // The position in the queue of timers. A renewal leaves it alone, so the timer is merely looked at too early.
    long checkNanos;
    long sequence;

    LeaseTimer(LeaseTimers.Name name, Kind kind, long durationNanos) {
        this.name = name;
        this.kind = kind;
        this.durationNanos = durationNanos;
        claimNanos = durationNanos;
    }

    static long hashOf(String user) {
        return Hashing.murmur3_128().hashUnencodedChars(user).asLong() | 1;
    }

    void restart(long nowNanos) {
        renewedNanos = nowNanos;
        inheritedNanos = 0;
        ageDueNanos = nowNanos + (isHeld() ? Math.max(MIN_AGE_NANOS, durationNanos / 2) : durationNanos);
    }

    /** Continues where the log has left off. The previous primary may not have lasted for long, so this one logs the age early. */
    void inherit(long nowNanos) {
        renewedNanos = nowNanos - inheritedNanos;
        ageDueNanos = nowNanos + (isHeld() ? MIN_AGE_NANOS : durationNanos);
    }

    /** Whether a client may believe that it holds what this timer measures. */
    boolean isHeld() {
        return kind == Kind.LEASE || kind == Kind.HOLDER;
    }

    long endNanos() {
        return renewedNanos + durationNanos;
    }

    /** When the timer needs a log entry, unless it is renewed. */
    long dueNanos() {
        return endNanos() - ageDueNanos <= 0 ? endNanos() : ageDueNanos;
    }

    /** What the timer takes on the heap. */
    long bytes() {
        return 256L + name.row().size() + name.claim().length();
    }
}
