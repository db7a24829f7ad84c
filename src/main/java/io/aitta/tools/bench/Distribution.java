package io.aitta.tools.bench;

import java.util.Locale;
import java.util.random.RandomGenerator;

/** How operations choose their keys. */
public enum Distribution {
    /** All keys are used equally often. */
    UNIFORM {
        @Override
        long choose(Zipf zipf, long keys, RandomGenerator random) {
            return random.nextLong(keys);
        }
    },
    /** A few keys are used very often, most of them hardly ever. The popular ones are spread over the key space. */
    ZIPFIAN {
        @Override
        long choose(Zipf zipf, long keys, RandomGenerator random) {
            return Long.remainderUnsigned(scramble(zipf.rank(random) - 1), keys);
        }
    },
    /** Like {@link #ZIPFIAN}, but the newest keys are the popular ones. */
    LATEST {
        @Override
        long choose(Zipf zipf, long keys, RandomGenerator random) {
            return keys - zipf.rank(random);
        }
    };

    /**
     * @param zipf a distribution with as many ranks as there are keys
     * @param keys must be positive
     * @return a key's number, from 0 to {@code keys - 1}
     */
    abstract long choose(Zipf zipf, long keys, RandomGenerator random);

    public String word() {
        return name().toLowerCase(Locale.ROOT);
    }

    /** Scatters consecutive numbers with the FNV-1a hash, as YCSB does. */
    static long scramble(long number) {
        long hash = 0xcbf29ce484222325L;
        for (int i = 0; i < Long.BYTES; i++) {
            hash ^= number & 0xff;
            hash *= 0x100000001b3L;
            number >>>= 8;
        }
        return hash;
    }
}
