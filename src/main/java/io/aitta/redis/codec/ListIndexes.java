package io.aitta.redis.codec;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.ValueType;
import java.util.LinkedHashMap;
import java.util.Optional;
import java.util.function.Predicate;

/**
 * The {@link ListIndex} of each list that an export has copied, as long as memory allows. An index is built from the
 * copy, and {@link RedisEdits} keeps it current, so the caller must pass on every later change of the list exactly once,
 * or {@link #forget} the list. Without an index, an edit in the middle of a list costs another copy. Not thread-safe.
 */
public final class ListIndexes {
    /** Enough for 100,000 lists, or for 250,000 holes. Beyond it, the least recently changed lists are forgotten. */
    private static final int MAX_BYTES = 32 << 20;

    /** The approximate heap size of a run. A list's entry in the map counts as one more run. */
    private static final int RUN_BYTES = 128;

    /** @param bytes the size of the entry when it was stored */
    private record Cached(ListIndex index, long bytes) {}

    /** The least recently stored index is first. */
    private final LinkedHashMap<ByteString, Cached> indexes = new LinkedHashMap<>();

    private long bytes;

    /** Adds a row of a copy to the index that is being built. An index that is too large to be kept stops growing. */
    public static void addRow(ListIndex index, ByteString storedName) {
        if (index.runs() <= MAX_BYTES / RUN_BYTES) {
            index.add(ElementCodec.withoutGeneration(ValueType.VALUE_TYPE_LIST, storedName));
        }
    }

    /** Stores an index. Must be called again after the index has changed, so that its size is accounted for. */
    public void put(ByteString key, ListIndex index) {
        remove(key);
        var kept = new Cached(index, key.size() + RUN_BYTES * (1L + index.runs()));
        if (kept.bytes > MAX_BYTES) {
            return;
        }
        indexes.put(key, kept);
        bytes += kept.bytes;
        while (bytes > MAX_BYTES) {
            remove(indexes.keySet().iterator().next());
        }
    }

    private void remove(ByteString key) {
        var removed = indexes.remove(key);
        bytes -= removed == null ? 0 : removed.bytes;
    }

    Optional<ListIndex> of(ByteString key) {
        return Optional.ofNullable(indexes.get(key)).map(Cached::index);
    }

    /** Empties the index of a deleted key. The index is kept, because a queue that has run empty is filled again. */
    void deleted(ByteString key) {
        if (indexes.containsKey(key)) {
            put(key, new ListIndex());
        }
    }

    public void forget(Predicate<ByteString> keys) {
        indexes.keySet().stream().filter(keys).toList().forEach(this::remove);
    }
}
