package io.aitta.redis.commands;

/** A range of indexes as in LRANGE: both ends are included, and a negative index counts from the end. */
public record Ranks(long start, long stop) {
    public static Ranks at(Arguments call, int position) {
        return new Ranks(call.integer(position), call.integer(position + 1));
    }

    /** The index of the range's first element in a collection of this size, clamped to between 0 and {@code size}. */
    public long first(long size) {
        return start < 0 ? Math.max(0, size + start) : Math.min(start, size);
    }

    public long count(long size) {
        long last = stop < 0 ? size + stop : Math.min(stop, size - 1);
        return last < first(size) ? 0 : last - first(size) + 1;
    }
}
