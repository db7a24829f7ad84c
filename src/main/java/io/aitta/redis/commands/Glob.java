package io.aitta.redis.commands;

import com.google.protobuf.ByteString;
import java.io.ByteArrayOutputStream;
import java.util.Arrays;
import java.util.BitSet;
import java.util.function.Predicate;

/**
 * A pattern for keys with {@code *}, {@code ?}, {@code [a-c]} and {@code [^a]}. A backslash makes the next character
 * literal.
 */
public final class Glob {
    /**
     * The maximum pattern length. Long patterns are slow to match, and would block threads that other requests need.
     */
    public static final int MAX_BYTES = 4096;

    private static final int STEPS_PER_CHECK = 4 * MAX_BYTES;

    /** See {@link #limitedMatcher}. That is 134 million comparisons, or a few seconds on a slow machine. */
    private static final int MAX_CHECKS = 8_192;

    /** The most heap that a compiled pattern takes for each byte of its text. */
    public static final int HEAP_BYTES_PER_BYTE = 4;

    private static final char STAR = 256;
    private static final char SET = 257;

    public static final Glob ALL = new Glob(new byte[] {'*'});

    /**
     * The elements of the pattern, compact because one request may have thousands of patterns. An element is a byte value,
     * {@link #STAR}, or {@link #SET} plus n. A set is followed by the n ascending byte values at which its ranges begin and end.
     */
    private final char[] program;

    /** @throws RedisException if the pattern is too long */
    public Glob(byte[] pattern) {
        if (pattern.length > MAX_BYTES) {
            throw RedisException.tooLarge("pattern", MAX_BYTES);
        }
        var compiled = new StringBuilder(pattern.length);
        var set = new BitSet();
        for (int p = 0; p < pattern.length; ) {
            byte first = pattern[p++];
            switch (first) {
                case '*' -> compiled.append(STAR);
                case '?' -> compiled.append((char) (SET + 1)).append('\0');
                case '[' -> {
                    set.clear();
                    p = readSet(pattern, p, set);
                    appendSet(set, compiled);
                }
                default ->
                    compiled.append((char) ((first == '\\' && p < pattern.length ? pattern[p++] : first) & 0xff));
            }
        }
        program = compiled.toString().toCharArray();
    }

    private static void appendSet(BitSet set, StringBuilder compiled) {
        if (set.cardinality() == 1) {
            compiled.append((char) set.nextSetBit(0));
            return;
        }
        int start = compiled.length();
        compiled.append(SET);
        for (int from = set.nextSetBit(0); from >= 0; from = set.nextSetBit(set.nextClearBit(from))) {
            compiled.append((char) from).append((char) set.nextClearBit(from));
        }
        compiled.setCharAt(start, (char) (SET + compiled.length() - start - 1));
    }

    /** Parses the set whose content begins at position {@code p}, and returns the position after that set. */
    private static int readSet(byte[] pattern, int p, BitSet bytes) {
        int at = p;
        boolean not = at < pattern.length && pattern[at] == '^';
        if (not) {
            at++;
        }
        while (at < pattern.length && pattern[at] != ']') {
            if (pattern[at] == '\\' && at + 1 < pattern.length) {
                at++;
                bytes.set(pattern[at] & 0xff);
            } else if (at + 2 < pattern.length && pattern[at + 1] == '-') {
                int from = pattern[at] & 0xff;
                int to = pattern[at + 2] & 0xff;
                bytes.set(Math.min(from, to), Math.max(from, to) + 1);
                at += 2;
            } else {
                bytes.set(pattern[at] & 0xff);
            }
            at++;
        }
        if (not) {
            bytes.flip(0, 256);
        }
        // An unclosed set extends to the end of the pattern.
        return Math.min(at + 1, pattern.length);
    }

    public boolean isAll() {
        return program.length == 1 && program[0] == STAR;
    }

    /** Returns the longest prefix that every match must have; may be empty. */
    public byte[] prefix() {
        var prefix = new ByteArrayOutputStream();
        for (int p = 0; p < program.length && program[p] < STAR; p++) {
            prefix.write(program[p]);
        }
        return prefix.toByteArray();
    }

    /** {@link #prefix} in the type of keys and channels. */
    public ByteString literalPrefix() {
        return ByteString.copyFrom(prefix());
    }

    /** Returns whether the text matches, in O(pattern length * text length) time at worst. */
    public boolean matches(byte[] text) {
        return matches(text, () -> {});
    }

    /**
     * A matcher for one command that runs at a port, where no time limit applies. It throws a {@link RedisException} when
     * it has worked too much. Texts that take less than {@value #STEPS_PER_CHECK} comparisons do not count, so a command
     * may match any number of ordinary names. Not thread-safe.
     */
    public Predicate<ByteString> limitedMatcher() {
        int[] checks = {0};
        Runnable count = () -> {
            if (++checks[0] > MAX_CHECKS) {
                throw RedisException.limit("the pattern takes too long to match; use fewer characters after each *");
            }
        };
        return text -> isAll() || matches(text.toByteArray(), count);
    }

    /** @param checkTime called after every {@value #STEPS_PER_CHECK} comparisons; may throw */
    public boolean matches(byte[] text, Runnable checkTime) {
        int p = 0;
        int t = 0;
        int afterStar = -1;
        int starMatchedTo = 0;
        for (int steps = 1; t < text.length; steps++) {
            if (steps % STEPS_PER_CHECK == 0) {
                checkTime.run();
            }
            if (p < program.length && program[p] == STAR) {
                afterStar = ++p;
                starMatchedTo = t;
            } else if (p < program.length && accepts(p, (char) (text[t] & 0xff))) {
                p = after(p);
                t++;
            } else if (afterStar >= 0) {
                // Let the last star match one more byte. Everything before the star stays matched.
                p = afterStar;
                t = ++starMatchedTo;
            } else {
                return false;
            }
        }
        while (p < program.length && program[p] == STAR) {
            p++;
        }
        return p == program.length;
    }

    /** The position in the program after the element at {@code p}. */
    private int after(int p) {
        return p + 1 + Math.max(0, program[p] - SET);
    }

    private boolean accepts(int p, char value) {
        if (program[p] < SET) {
            return program[p] == value;
        }
        // A value is in the set if an odd number of bounds is at or below it.
        int found = Arrays.binarySearch(program, p + 1, after(p), value);
        return ((found >= 0 ? found + 1 : -found - 1) - (p + 1)) % 2 == 1;
    }
}
