package io.aitta.redis.port;

import io.aitta.api.TableRoutes;
import io.aitta.common.KeyHash;
import java.util.BitSet;
import org.jspecify.annotations.Nullable;

/**
 * Recognizes the connection of a Redis Cluster client by its keys. Such a client fetches the topology on another connection, so
 * its data connection sends nothing that a client for a single Redis would not send. But it sends a node only the keys of
 * that node's primaries.
 *
 * <p>If a node has a third of the slots, a client that knows nothing of slots hits them 19 times in a row with a chance of
 * 3^-19, or 30 bits. That is conclusive. The first key of another node ends the conclusion, before its command runs. A node
 * that has all primaries can conclude nothing.
 *
 * <p>Confined to the connection's thread.
 */
final class RoutingEvidence {
    private static final int MIN_BITS = 30;

    /** Keys that a client has from SCAN are no random sample: they come partition by partition. */
    private static final int MIN_PARTITION_CHANGES = 8;

    /**
     * The buckets for which this node had the primary when the connection first used them. They stay when a primary
     * moves, because a cluster client keeps sending their keys until it refreshes its topology.
     */
    private final BitSet buckets = new BitSet(0);

    /** The routes by which {@link #buckets} were judged. Null before the first key. */
    private @Nullable TableRoutes routes;

    private int lastPartition;
    private int partitionChanges;

    /** How often the evidence was discarded. A plain client gets a new chance each time, so each must be smaller. */
    private long restarts;

    private boolean isConclusive;

    boolean isConclusive() {
        return isConclusive;
    }

    /** @param self the id of this node */
    void observe(TableRoutes table, int slot, String self) {
        if (routes != table) {
            if (routes != null && !(isConclusive && routes.name().equals(table.name()))) {
                restart();
            }
            routes = table;
        }
        int bucket = slot / KeyHash.SLOTS_PER_BUCKET;
        if (buckets.get(bucket)) {
            return;
        }
        int partition = table.slots().partitionOfSlot(slot);
        if (!table.primaryOf(partition).equals(self)) {
            restart();
            return;
        }
        partitionChanges += !buckets.isEmpty() && partition != lastPartition ? 1 : 0;
        lastPartition = partition;
        buckets.set(bucket);
        // With 2 log2(n) more bits for the nth chance, all chances together are below twice the first.
        isConclusive = isConclusive
                || partitionChanges >= MIN_PARTITION_CHANGES
                        && buckets.cardinality() * -log2(shareOf(table, self)) >= MIN_BITS + 2 * log2(restarts + 1.0);
    }

    private void restart() {
        if (!buckets.isEmpty()) {
            buckets.clear();
            partitionChanges = 0;
            isConclusive = false;
            restarts++;
        }
    }

    private static double shareOf(TableRoutes table, String node) {
        double slots = table.slots()
                .partitions()
                .filter(partition -> table.primaryOf(partition).equals(node))
                .mapToObj(table::slotsOf)
                .mapToInt(range -> range.last() - range.first() + 1)
                .sum();
        return slots / KeyHash.SLOTS;
    }

    private static double log2(double number) {
        return Math.log(number) / Math.log(2);
    }
}
