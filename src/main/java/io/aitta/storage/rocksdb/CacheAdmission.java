package io.aitta.storage.rocksdb;

import com.google.common.primitives.Longs;

/**
 * Decides which reads of RocksDB are copied into the {@link RowCache}.
 *
 * <p>A <em>row</em> is admitted at its third recent miss. The garbage collector copies every admitted row while all
 * requests wait, which pays only if the row is read often. Two misses prove nothing, because applications often read a
 * key and then write it.
 *
 * <p>A <em>range</em> is admitted by a cache fill ({@link RangeFill}). A fill costs about as much as ten short reads of
 * RocksDB, and is wasted if no read returns to the same place before the next write-back. So a collection pays for its
 * fills with credit: eight reads from memory earn one fill, and so do 64 reads from RocksDB. A frequently read place,
 * such as the head of a queue, then earns its own fills, while reads at random places cause few fills. A read that has
 * stepped over many tombstones costs more than a fill, so the next read from that place needs no credit.
 *
 * <p>Collections share a fixed number of counters by their hash, so a collection that is rarely read takes no memory.
 * Thread-safe without locks, because a lost update does no harm.
 */
class CacheAdmission {
    private static final int COUNTERS = 4_096;
    private static final int MISS_CREDIT = 1;
    private static final int HIT_CREDIT = 8;
    private static final int FILL_COST = 64;

    /**
     * The cap on a collection's credit. It is enough to cache all ranges of the collection again right after a
     * write-back.
     */
    private static final int MAX_CREDIT = 8 * FILL_COST;

    private static final int ROWS_AHEAD = 64;

    /** Stepping over this many tombstones takes about as long as a cache fill. */
    private static final int MANY_TOMBSTONES = 512;

    /**
     * A larger cache remembers more misses, and so admits rows that are read less often. The default of 128 MiB gets
     * 65,536 slots.
     */
    private static final int CACHE_BYTES_PER_MISS_SLOT = 2 << 10;

    private static final int MIN_MISS_SLOTS = 1 << 16;
    private static final int MAX_MISS_SLOTS = 1 << 24;
    private static final int MISSES_TO_ADMIT = 3;
    private static final int MISS_COUNT_MASK = 3;

    /**
     * A row with this bit keeps its slot through one miss of another row. Otherwise two hot rows that share a slot, and
     * are read alternately, would displace each other for ever.
     */
    private static final int SECOND_CHANCE = 4;

    private static final int FINGERPRINT_MASK = ~(SECOND_CHANCE | MISS_COUNT_MASK);

    private final int[] credits = new int[COUNTERS];

    /**
     * The hashes of the row keys at which the last range read started and then stepped over at least
     * {@link #MANY_TOMBSTONES} tombstones.
     */
    private final int[] slowStarts = new int[COUNTERS];

    /** Each slot has the hash of a row that missed there, {@link #SECOND_CHANCE}, and the number of the row's misses. */
    private final int[] recentMisses;

    /** @param cacheBytes the size of the row cache */
    CacheAdmission(long cacheBytes) {
        recentMisses = new int
                [(int) Longs.constrainToRange(cacheBytes / CACHE_BYTES_PER_MISS_SLOT, MIN_MISS_SLOTS, MAX_MISS_SLOTS)];
    }

    /** Records that a row was read from RocksDB, and returns whether it should be cached. Tests override this. */
    boolean admitsRow(RowCache.Key row) {
        // Fibonacci hashing, so that keys which differ only in their last byte get different slots.
        int hash = row.hashCode() * 0x9E3779B9;
        int slot = (int) ((Integer.toUnsignedLong(hash) * recentMisses.length) >>> Integer.SIZE);
        int fingerprint = hash & FINGERPRINT_MASK;
        int last = recentMisses[slot];
        boolean isSameRow = (last & FINGERPRINT_MASK) == fingerprint;
        if (!isSameRow && (last & SECOND_CHANCE) != 0) {
            recentMisses[slot] = last & ~SECOND_CHANCE;
            return false;
        }
        int misses = isSameRow ? Math.min((last & MISS_COUNT_MASK) + 1, MISSES_TO_ADMIT) : 1;
        boolean isAdmitted = misses == MISSES_TO_ADMIT;
        recentMisses[slot] = fingerprint | (isAdmitted ? 0 : SECOND_CHANCE) | misses;
        return isAdmitted;
    }

    /** Records a read that cached ranges have served completely. */
    final void recordHit(RowCache.Key collection) {
        int counter = counterOf(collection);
        // The counter is not written once it is at the cap, so that the readers of a hot collection do not contend.
        if (credits[counter] < MAX_CREDIT) {
            credits[counter] += HIT_CREDIT;
        }
    }

    /**
     * Records a range read that needs RocksDB, and returns whether it should fill the cache with the range. Tests
     * override this.
     */
    boolean admitsRange(RowCache.Key collection) {
        int counter = counterOf(collection);
        int credit = credits[counter] + MISS_CREDIT;
        boolean isAdmitted = credit >= FILL_COST;
        credits[counter] = isAdmitted ? credit - FILL_COST : credit;
        return isAdmitted;
    }

    /** Records how many tombstones a range read that started at this row key has stepped over. */
    final void recordTombstones(RowCache.Key start, long count) {
        if (count >= MANY_TOMBSTONES) {
            slowStarts[counterOf(start)] = start.hashCode();
        } else if (hasManyTombstones(start)) {
            slowStarts[counterOf(start)] = 0;
        }
    }

    /**
     * Whether a range read that starts at this row key should fill the cache with the range, whatever the credit of its
     * collection.
     */
    final boolean hasManyTombstones(RowCache.Key start) {
        int hash = start.hashCode();
        return slowStarts[Math.floorMod(hash, COUNTERS)] == hash;
    }

    /** The most rows that a cache fill reads beyond those that were asked for. Tests override this. */
    int rowsAhead() {
        return ROWS_AHEAD;
    }

    private static int counterOf(RowCache.Key collection) {
        return Math.floorMod(collection.hashCode(), COUNTERS);
    }
}
