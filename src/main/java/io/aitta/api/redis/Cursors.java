package io.aitta.api.redis;

import com.google.protobuf.ByteString;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ThreadLocalRandom;

/**
 * Maps Redis cursors to scan positions. A cursor has only 64 bits, too few for a key, so it encodes the partition
 * number and this node stores the last key. If a cursor is unknown, because it was evicted or came from another node,
 * the scan restarts that partition. It may then return duplicates, which Redis allows. After 15 restarts the cursor is
 * rejected. Only the newest 10,000 positions are kept. Thread-safe.
 */
final class Cursors {
    private static final int MAX = 10_000;
    private static final int PARTITION_BITS = 13;
    private static final int RESTART_BITS = 4;
    private static final int MAX_RESTARTS = (1 << RESTART_BITS) - 1;
    /** The number of cursor ids that fit into the remaining bits of a positive long. */
    private static final long NUMBERS = 1L << 63 - PARTITION_BITS - RESTART_BITS;

    /**
     * @param after null to start from the beginning
     * @param restarts how many times the scan has restarted a partition
     */
    record Position(int partition, ByteString after, int restarts) {
        static final Position START = new Position(0, null, 0);

        /** Returns the position after a key of the same partition. */
        Position after(ByteString key) {
            return new Position(partition, key, restarts);
        }

        Position nextPartition() {
            return new Position(partition + 1, null, restarts);
        }
    }

    /** @param scope the table or hash that is scanned */
    private record Kept(Object scope, ByteString after) {}

    // Guarded by this.
    private final Map<Long, Kept> remembered = new LinkedHashMap<>() {
        private static final long serialVersionUID = 1L;

        @Override
        protected boolean removeEldestEntry(Map.Entry<Long, Kept> eldest) {
            return size() > MAX;
        }
    };

    /** Starts with a random number, so that different nodes do not create the same cursors. */
    private long last = ThreadLocalRandom.current().nextLong(NUMBERS);

    /**
     * Remembers a position, and returns its cursor.
     *
     * @param scope the table or hash that is scanned
     * @return a positive cursor, because 0 marks the start and end of a scan
     */
    synchronized long keep(Object scope, Position position) {
        long number = 0;
        if (position.after() != null) {
            last = last % (NUMBERS - 1) + 1;
            number = last;
            remembered.put(number, new Kept(scope, position.after()));
        }
        return ((number << RESTART_BITS | position.restarts()) << PARTITION_BITS) | position.partition() + 1;
    }

    /**
     * @return the position from which to continue; empty if the cursor is invalid, or the scan was restarted too often
     */
    synchronized Optional<Position> find(Object scope, long cursor) {
        if (cursor == 0) {
            return Optional.of(Position.START);
        }
        int partition = (int) (cursor & (1 << PARTITION_BITS) - 1) - 1;
        int restarts = (int) (cursor >>> PARTITION_BITS & MAX_RESTARTS);
        long number = cursor >>> PARTITION_BITS + RESTART_BITS;
        Kept kept = remembered.get(number);
        ByteString after = kept != null && kept.scope().equals(scope) ? kept.after() : null;
        if (number == 0 || after != null) {
            return partition < 0 ? Optional.empty() : Optional.of(new Position(partition, after, restarts));
        }
        return partition < 0 || restarts == MAX_RESTARTS
                ? Optional.empty()
                : Optional.of(new Position(partition, null, restarts + 1));
    }
}
