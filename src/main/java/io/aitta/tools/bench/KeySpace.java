package io.aitta.tools.bench;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.atomic.AtomicLong;
import java.util.random.RandomGenerator;

/**
 * Chooses keys by their numbers, which start at 0. Inserts add more keys. An inserted key can be chosen when its insert
 * and all earlier ones have completed. Thread-safe.
 */
final class KeySpace {
    private final Distribution distribution;
    private final AtomicLong next;
    /** All keys with a number below this one exist, except those in {@code failed}. */
    private volatile long existing;

    private volatile Zipf zipf;

    @GuardedBy("this")
    private final Set<Long> respondedEarly = new HashSet<>();

    @GuardedBy("this")
    private final Set<Long> failed = new HashSet<>();

    /** @param keys the number of existing keys, which must be positive */
    KeySpace(Distribution distribution, long keys) {
        this.distribution = distribution;
        this.next = new AtomicLong(keys);
        this.existing = keys;
        this.zipf = new Zipf(keys);
    }

    /**
     * Returns the number of an existing key. Only {@link Distribution#LATEST} chooses among inserted keys too, so that
     * the popular keys of the other distributions stay the same.
     */
    long choose(RandomGenerator random) {
        long keys = distribution == Distribution.LATEST ? existing : zipf.ranks();
        Zipf ranks = zipf;
        // The distribution must be for exactly this number of keys. Another thread may have built one for more keys,
        // which could choose a key that is out of range here.
        if (ranks.ranks() != keys) {
            ranks = new Zipf(keys);
            zipf = ranks;
        }
        return distribution.choose(ranks, keys, random);
    }

    /** Returns the number of a key to insert. Call {@link #inserted} when the insert has completed. */
    long begin() {
        return next.getAndIncrement();
    }

    /** @param done whether the insert succeeded */
    synchronized void inserted(long number, boolean done) {
        if (!done) {
            failed.add(number);
        }
        respondedEarly.add(number);
        while (respondedEarly.remove(existing)) {
            existing++;
        }
    }

    /** Returns whether a key may be missing because its insert failed. */
    synchronized boolean mayBeMissing(long number) {
        return failed.contains(number);
    }
}
