package io.aitta.redis.search.text;

import com.google.common.hash.Hashing;
import java.util.Arrays;
import org.apache.lucene.document.NumericDocValuesField;
import org.apache.lucene.util.ArrayUtil;
import org.apache.lucene.util.BytesRef;

/**
 * The field {@link TextFields#MAX_FREQUENCY}. It counts the terms while Lucene reads them, so that no word is stemmed
 * twice. It must therefore follow all TEXT fields in its document.
 */
final class MaxFrequency extends NumericDocValuesField {

    private static final long FACTOR_MASK = 2L * TextFields.MAX_FACTOR - 1;

    /** For each occurrence, 39 bits of the term's hash and the factor. A map of terms would take ten times the heap. */
    private long[] occurrences = new long[16];

    private int size;

    MaxFrequency() {
        super(TextFields.MAX_FREQUENCY, 0L);
    }

    void count(BytesRef term, boolean isStem, int factor) {
        long hash = Hashing.farmHashFingerprint64()
                .hashBytes(term.bytes, term.offset, term.length)
                .asLong();
        occurrences = ArrayUtil.grow(occurrences, size + 1);
        occurrences[size++] = ((isStem ? ~hash : hash) & ~FACTOR_MASK) | factor;
    }

    @Override
    public Number numericValue() {
        Arrays.sort(occurrences, 0, size);
        long max = 1;
        long frequency = 0;
        for (int i = 0; i < size; i++) {
            boolean isSameTerm = i > 0 && ((occurrences[i] ^ occurrences[i - 1]) & ~FACTOR_MASK) == 0;
            frequency = (isSameTerm ? frequency : 0) + (occurrences[i] & FACTOR_MASK);
            max = Math.max(max, frequency);
        }
        return max;
    }
}
