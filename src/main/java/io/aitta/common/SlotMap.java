package io.aitta.common;

import java.util.Arrays;
import java.util.Collections;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.stream.IntStream;

/**
 * Which partition of a table owns which slots. All routing of keys goes through it: neither a partition's id nor the
 * number of partitions says where a key is. Immutable.
 */
public final class SlotMap {
    private final Map<Integer, SlotRange> ranges = new LinkedHashMap<>();
    // Parallel arrays, sorted by slot: partitions[i] owns the range that starts at firstSlots[i]. A lookup in them
    // allocates nothing.
    private final int[] firstSlots;
    private final int[] partitions;

    /** @param byPartition the slots of each partition, by its id */
    public SlotMap(Map<Integer, SlotRange> byPartition) {
        byPartition.entrySet().stream()
                .sorted(Map.Entry.comparingByValue(Comparator.comparingInt(SlotRange::first)))
                .forEachOrdered(owned -> ranges.put(owned.getKey(), owned.getValue()));
        firstSlots = ranges.values().stream().mapToInt(SlotRange::first).toArray();
        partitions = ranges.keySet().stream().mapToInt(Integer::intValue).toArray();
    }

    /** Whether every slot has exactly one owner. This holds for each table of a topology. */
    public boolean isComplete() {
        int next = 0;
        for (SlotRange range : ranges.values()) {
            if (range.first() != next) {
                return false;
            }
            next = range.last() + 1;
        }
        return next == KeyHash.SLOTS;
    }

    /** The id of the partition that owns the key's slot. The map must be {@linkplain #isComplete complete}. */
    public int partitionOf(byte[] key) {
        return partitionOfSlot(KeyHash.slotOf(key));
    }

    public int partitionOfSlot(int slot) {
        int found = Arrays.binarySearch(firstSlots, slot);
        return partitions[found >= 0 ? found : -found - 2];
    }

    /** The ids of all partitions, in the order of their slots. */
    public IntStream partitions() {
        return Arrays.stream(partitions);
    }

    /** The slots of each partition by its id, in the order of the slots. */
    public Map<Integer, SlotRange> ranges() {
        return Collections.unmodifiableMap(ranges);
    }
}
