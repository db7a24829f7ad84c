package io.aitta.kv.space;

import com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;

/** Counts the keys that read-only Redis commands find and miss, for INFO. Not thread-safe. */
public final class Lookups {
    private boolean isCounting;
    private @Nullable ByteString lastKey;
    private int hits;
    private int misses;

    /** Turns counting on or off. Called before and after each command. */
    public void setCounting(boolean counts) {
        isCounting = counts;
        lastKey = null;
    }

    void add(ByteString key, boolean isFound) {
        // Keys are compared by identity: a command that reads one argument several times counts once, while MGET k k
        // counts twice.
        if (isCounting && key != lastKey) {
            lastKey = key;
            hits += isFound ? 1 : 0;
            misses += isFound ? 0 : 1;
        }
    }

    public void clear() {
        hits = 0;
        misses = 0;
    }

    public int hits() {
        return hits;
    }

    public int misses() {
        return misses;
    }
}
