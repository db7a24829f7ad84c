package io.aitta.redis.search.query.rows;

import io.aitta.redis.search.query.match.Hit;
import java.util.Arrays;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/** A hit or a group, with the values that the pipeline has computed for it. */
public final class Row {

    /** The heap size of a row, its hit and its entry in a window, without the key's bytes and the values. */
    private static final int BYTES = 224;

    private static final Value[] NO_VALUES = {};

    /** Null for a group. */
    private final @Nullable Hit hit;

    private @Nullable Value[] slots = NO_VALUES;

    /** The row's place in the output of the latest stage that orders rows; 0 before the first such stage. */
    private long sequence;

    public Row(@Nullable Hit hit) {
        this.hit = hit;
    }

    /** The row must not be a group. */
    public Hit hit() {
        return Objects.requireNonNull(hit, "a group has no document");
    }

    @Nullable
    Value get(int slot) {
        return slot < slots.length ? slots[slot] : null;
    }

    void set(int slot, Value value) {
        if (slot >= slots.length) {
            slots = Arrays.copyOf(slots, slot + 2);
        }
        slots[slot] = value;
    }

    long sequence() {
        return sequence;
    }

    void setSequence(long place) {
        sequence = place;
    }

    /** Must be called before the next row is requested, if this row is kept. Returns the row's heap size. */
    public long retain() {
        long bytes = (long) BYTES + (hit == null ? 0 : hit.key().size());
        for (var value : slots) {
            bytes += value == null ? Long.BYTES : value.heapBytes();
        }
        return bytes;
    }
}
