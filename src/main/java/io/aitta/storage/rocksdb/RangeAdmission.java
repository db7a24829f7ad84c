package io.aitta.storage.rocksdb;

/**
 * Decides which range reads are worth a {@link RangeLoad}. A load costs about as much as ten short reads of RocksDB,
 * and is wasted if no read returns to the same place before the next write-back. So a collection pays for its loads
 * with credit: eight reads from memory earn one load, and so do 64 reads from RocksDB. A frequently read place, such as
 * the head of a queue, then earns its own loads, while reads at random places cause few loads.
 *
 * <p>Collections share a fixed number of counters by their hash, so a collection that is rarely read takes no memory.
 * Thread-safe without locks, because a lost update does no harm.
 */
class RangeAdmission {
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

    private final int[] credits = new int[COUNTERS];

    /** Records a read that cached ranges have served completely. */
    final void recordHit(RowCache.Key collection) {
        int counter = counterOf(collection);
        // The counter is not written once it is at the cap, so that the readers of a hot collection do not contend.
        if (credits[counter] < MAX_CREDIT) {
            credits[counter] += HIT_CREDIT;
        }
    }

    /** Records a read that needs RocksDB, and returns whether it should load a range. Tests override this. */
    boolean admitsMiss(RowCache.Key collection) {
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
