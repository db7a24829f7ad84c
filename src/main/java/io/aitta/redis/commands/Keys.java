package io.aitta.redis.commands;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.function.Function;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * Positions of keys among a command's arguments, in the form that Redis's COMMAND reports.
 *
 * @param first the position of the first key; 0 if no key has a fixed position
 * @param last the position of the last key; if negative, it counts from the end, and -1 is the last argument
 * @param step the distance from one key to the next
 * @param finder finds further keys, whose positions depend on the arguments; null if there are none
 */
public record Keys(int first, int last, int step, @Nullable Function<Arguments, List<Integer>> finder) {
    public static final Keys NONE = new Keys(0, 0, 0);
    public static final Keys ONE = new Keys(1, 1, 1);
    public static final Keys TWO = new Keys(1, 2, 1);
    public static final Keys ALL = new Keys(1, -1, 1);
    public static final Keys ALL_BUT_LAST = new Keys(1, -2, 1);
    public static final Keys PAIRS = new Keys(1, -1, 2);
    public static final Keys AFTER_SUBCOMMAND = new Keys(2, 2, 1);
    /** For a command that names no key and affects the whole table, such as FLUSHDB. */
    public static final Keys TABLE = new Keys(0, 0, 1);

    private static final List<Integer> FIRST_ARGUMENT = List.of(1);

    public Keys(int first, int last, int step) {
        this(first, last, step, null);
    }

    /**
     * Keys whose positions depend on the arguments.
     *
     * @param finder returns the positions. It must not throw for invalid arguments
     */
    public static Keys found(Function<Arguments, List<Integer>> finder) {
        return new Keys(0, 0, 0, finder);
    }

    /** Keys that follow a {@code numkeys} argument at this position, as in {@code ZUNION 2 a b}. */
    public static Keys counted(int position) {
        return found(call -> {
            long count =
                    position < call.size() ? Numbers.read(call.bytes(position)).orElse(0) : 0;
            return count < 0 || count >= call.size() - position
                    ? List.of()
                    : IntStream.rangeClosed(position + 1, position + (int) count)
                            .boxed()
                            .toList();
        });
    }

    /** Combines the fixed positions of this object with the {@linkplain #isMovable movable} keys of another. */
    public Keys and(Keys movable) {
        return new Keys(first, last, step, movable.finder);
    }

    public boolean isMovable() {
        return finder != null;
    }

    /** The positions of the keys in a call; may be empty. Does not throw for invalid arguments. */
    public List<Integer> positions(Arguments call) {
        if (equals(ONE) && call.size() > 1) {
            return FIRST_ARGUMENT;
        }
        var positions = new ArrayList<Integer>(1);
        int end = last < 0 ? call.size() + last : Math.min(last, call.size() - 1);
        for (int i = first; i > 0 && i <= end; i += step) {
            positions.add(i);
        }
        if (finder != null) {
            positions.addAll(finder.apply(call));
        }
        return Collections.unmodifiableList(positions);
    }
}
