package io.aitta.kv.redis;

import com.google.protobuf.ByteString;
import java.io.ByteArrayOutputStream;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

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

    public static final Glob ALL = new Glob(new byte[] {'*'});

    private final byte[] pattern;
    /** For each element of the pattern, the set of byte values that it matches; null stands for {@code *}. */
    private final List<@Nullable BitSet> elements = new ArrayList<>();

    /** @throws RedisException if the pattern is too long */
    public Glob(byte[] pattern) {
        if (pattern.length > MAX_BYTES) {
            throw RedisException.tooLarge("pattern", MAX_BYTES);
        }
        this.pattern = pattern;
        for (int p = 0; p < pattern.length; ) {
            p = read(p);
        }
    }

    /** Parses the pattern's element at position {@code p}, and returns the position after that element. */
    private int read(int p) {
        if (pattern[p] == '*') {
            elements.add(null);
            return p + 1;
        }
        var bytes = new BitSet(256);
        elements.add(bytes);
        if (pattern[p] == '[') {
            return readSet(p + 1, bytes);
        }
        if (pattern[p] == '?') {
            bytes.set(0, 256);
            return p + 1;
        }
        int meant = pattern[p] == '\\' && p + 1 < pattern.length ? p + 1 : p;
        bytes.set(pattern[meant] & 0xff);
        return meant + 1;
    }

    private int readSet(int p, BitSet bytes) {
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
        return elements.size() == 1 && elements.get(0) == null;
    }

    /** Returns the longest prefix that every match must have; may be empty. */
    public byte[] prefix() {
        var prefix = new ByteArrayOutputStream();
        for (BitSet bytes : elements) {
            if (bytes == null || bytes.cardinality() != 1) {
                break;
            }
            prefix.write(bytes.nextSetBit(0));
        }
        return prefix.toByteArray();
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
            if (p < elements.size() && elements.get(p) == null) {
                afterStar = ++p;
                starMatchedTo = t;
            } else if (p < elements.size() && elements.get(p).get(text[t] & 0xff)) {
                p++;
                t++;
            } else if (afterStar >= 0) {
                // Let the last star match one more byte. Everything before the star stays matched.
                p = afterStar;
                t = ++starMatchedTo;
            } else {
                return false;
            }
        }
        while (p < elements.size() && elements.get(p) == null) {
            p++;
        }
        return p == elements.size();
    }
}
