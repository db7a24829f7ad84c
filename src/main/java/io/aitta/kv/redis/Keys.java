package io.aitta.kv.redis;

import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;
import java.util.stream.IntStream;

/**
 * Positions of keys among a command's arguments, in the form that Redis uses.
 *
 * @param first 0: there are none
 * @param last below 0: counted from the end
 * @param finder finds further keys, whose positions depend on the arguments; null if there are none
 */
public record Keys(int first, int last, int step, Function<Arguments, List<Integer>> finder) {
    public static final Keys NONE = new Keys(0, 0, 0);
    public static final Keys ONE = new Keys(1, 1, 1);
    public static final Keys TWO = new Keys(1, 2, 1);
    public static final Keys ALL = new Keys(1, -1, 1);
    public static final Keys ALL_BUT_LAST = new Keys(1, -2, 1);
    public static final Keys PAIRS = new Keys(1, -1, 2);
    public static final Keys AFTER_SUBCOMMAND = new Keys(2, 2, 1);
    /** The whole table. */
    public static final Keys TABLE = new Keys(0, 0, 1);

    public Keys(int first, int last, int step) {
        this(first, last, step, null);
    }

    /** @param finder must accept invalid arguments too */
    public static Keys found(Function<Arguments, List<Integer>> finder) {
        return new Keys(0, 0, 0, finder);
    }

    /** The keys follow their number, which is at this position. */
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

    /** These fixed positions, followed by {@link #isMovable movable} ones. */
    public Keys and(Keys movable) {
        return new Keys(first, last, step, movable.finder);
    }

    public boolean isMovable() {
        return finder != null;
    }

    /** May be empty. Invalid arguments cause no exception. */
    public List<Integer> positions(Arguments call) {
        var positions = new ArrayList<Integer>(1);
        int end = last < 0 ? call.size() + last : Math.min(last, call.size() - 1);
        for (int i = first; i > 0 && i <= end; i += step) {
            positions.add(i);
        }
        if (isMovable()) {
            positions.addAll(finder.apply(call));
        }
        return positions;
    }
}
