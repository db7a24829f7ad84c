package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import java.util.List;

/**
 * Finds the slots by which an atomic request is routed. A request may have any keys of its table: if they belong to
 * several partitions, the table's coordinator runs it.
 */
public final class KeySlots {
    private static final SlotRange WITHOUT_KEYS = SlotRange.of(0);

    private KeySlots() {}

    /**
     * The smallest range that contains the slots of all keys. A partition owns consecutive slots, so it has all the keys
     * exactly if it owns this range. A request without keys has slot 0.
     */
    public static SlotRange of(List<ByteString> keys) {
        int first = Integer.MAX_VALUE;
        int last = 0;
        for (var key : keys) {
            int slot = slotOf(key);
            first = Math.min(first, slot);
            last = Math.max(last, slot);
        }
        return keys.isEmpty() ? WITHOUT_KEYS : new SlotRange(first, last);
    }

    public static int slotOf(ByteString key) {
        return KeyHash.slotOf(key.toByteArray());
    }
}
