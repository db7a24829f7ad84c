package io.aitta.storage.rocksdb;

/**
 * Decides which reads of RocksDB are copied into the {@link RowCache}.
 *
 * <p>A <em>row</em> is admitted at its third recent miss. The garbage collector copies every admitted row while all
 * requests wait, which pays only if the row is read often. Two misses prove nothing, because applications often read a
 * key and then write it.
 *
 * <p>A <em>range</em> needs a {@link RangeLoad}. A load costs about as much as ten short reads of RocksDB,
 * and is wasted if no read returns to the same place before the next write-back. So a collection pays for its loads
 * with credit: eight reads from memory earn one load, and so do 64 reads from RocksDB. A frequently read place, such as
 * the head of a queue, then earns its own loads, while reads at random places cause few loads.
 *
 * <p>Collections share a fixed number of counters by their hash, so a collection that is rarely read takes no memory.
 * Thread-safe without locks, because a lost update does no harm.
 */
class CacheAdmission {
    private static final int COUNTERS = 4_096;
    private static final int MISS_CREDIT = 1;
    private static final int HIT_CREDIT = 8;
    private static final int LOAD_COST = 64;

    /**
     * The cap on a collection's credit. It is enough to load all cached ranges of the collection again right after a
     * write-back.
     */
    private static final int MAX_CREDIT = 8 * LOAD_COST;

    private static final int ROWS_AHEAD = 64;

    /** A miss is remembered for about {@code 2^MISS_SLOT_BITS} misses of other rows. */
    private static final int MISS_SLOT_BITS = 16;

    private static final int MISSES_TO_ADMIT = 3;
    private static final int MISS_COUNT_MASK = 3;

    private final int[] credits = new int[COUNTERS];

    /** Each slot has the hash of the row that missed there last, with the number of its misses in the lowest bits. */
    private final int[] recentMisses = new int[1 << MISS_SLOT_BITS];

    /** Records that a row was read from RocksDB, and returns whether it should be cached. Tests override this. */
    boolean admitsRow(RowCache.Key row) {
        // Fibonacci hashing, so that keys which differ only in their last byte get different slots.
        int hash = row.hashCode() * 0x9E3779B9;
        int slot = hash >>> (Integer.SIZE - MISS_SLOT_BITS);
        int fingerprint = hash & ~MISS_COUNT_MASK;
        int last = recentMisses[slot];
        int earlierMisses = (last & ~MISS_COUNT_MASK) == fingerprint ? last & MISS_COUNT_MASK : 0;
        int misses = Math.min(earlierMisses + 1, MISSES_TO_ADMIT);
        recentMisses[slot] = fingerprint | misses;
        return misses == MISSES_TO_ADMIT;
    }

    /** Records a read that cached ranges have served completely. */
    final void recordHit(RowCache.Key collection) {
        int counter = counterOf(collection);
        // The counter is not written once it is at the cap, so that the readers of a hot collection do not contend.
        if (credits[counter] < MAX_CREDIT) {
            credits[counter] += HIT_CREDIT;
        }
    }

    /** Records a range read that needs RocksDB, and returns whether it should load the range. Tests override this. */
    boolean admitsRange(RowCache.Key collection) {
        int counter = counterOf(collection);
        int credit = credits[counter] + MISS_CREDIT;
        boolean isAdmitted = credit >= LOAD_COST;
        credits[counter] = isAdmitted ? credit - LOAD_COST : credit;
        return isAdmitted;
    }

    /** The most rows that a load reads beyond those that were asked for. Tests override this. */
    int rowsAhead() {
        return ROWS_AHEAD;
    }

    private static int counterOf(RowCache.Key collection) {
        return Math.floorMod(collection.hashCode(), COUNTERS);
    }
}
