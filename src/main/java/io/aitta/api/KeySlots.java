package io.aitta.api;

import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.kv.DataCommands;
import io.aitta.proto.record.v1.RedisCommand;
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
     *
     * @param commands the request's Redis commands, some of which use keys that they do not name
     */
    public static SlotRange of(List<ByteString> keys, List<RedisCommand> commands) {
        for (var command : commands) {
            if (DataCommands.usesAnySlot(command)) {
                return SlotRange.ALL;
            }
        }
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
