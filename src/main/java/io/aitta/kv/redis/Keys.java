package io.aitta.kv.redis;

import java.util.ArrayList;
import java.util.List;

/**
 * Positions of keys among a command's arguments, in the form that Redis uses.
 *
 * @param first 0: there are none
 * @param last below 0: counted from the end
 */
public record Keys(int first, int last, int step) {
    public static final Keys NONE = new Keys(0, 0, 0);
    public static final Keys ONE = new Keys(1, 1, 1);
    public static final Keys TWO = new Keys(1, 2, 1);
    public static final Keys ALL = new Keys(1, -1, 1);
    public static final Keys PAIRS = new Keys(1, -1, 2);
    public static final Keys AFTER_SUBCOMMAND = new Keys(2, 2, 1);
    /** The whole table. */
    public static final Keys TABLE = new Keys(0, 0, 1);

    /** @param arguments a number of arguments that the command takes, including its name */
    public List<Integer> positions(int arguments) {
        var positions = new ArrayList<Integer>(1);
        int end = last < 0 ? arguments + last : last;
        for (int i = first; i > 0 && i <= end; i += step) {
            positions.add(i);
        }
        return positions;
    }
}
