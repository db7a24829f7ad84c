package io.aitta.api.keys;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.TextSanitizer;
import io.aitta.common.KeyHash;
import io.aitta.kv.rows.TaggedSpan;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.KeyRange;
import java.util.Locale;
import java.util.Optional;

/**
 * Validates a {@link KeyRange} of a request.
 *
 * @param field where the request has the range
 */
public record RangeValidator(String field, int maxKeyBytes) {
    /** @throws ApiException if a field is invalid */
    public TaggedSpan resolve(KeyRange range) {
        checkSize(range.getPrefix(), "prefix");
        checkSize(range.getTag(), "tag");
        checkBound(range.getStart(), "start");
        checkBound(range.getEnd(), "end");
        if (!range.getTag().isEmpty()) {
            checkTag(range.getTag(), range.getPrefix());
        }
        return TaggedSpan.of(range);
    }

    private void checkTag(ByteString tag, ByteString prefix) {
        if (tagOf(TaggedSpan.keyOf(tag)).filter(tag::equals).isEmpty()) {
            throw bad(".tag", "a hash tag ends before the first '}', so it cannot contain '}'; give it without braces");
        }
        var common = tagOf(prefix).orElse(tag);
        if (!common.equals(tag)) {
            throw bad(
                    ".tag",
                    "keys that begin with the prefix have another hash tag, '" + TextSanitizer.escaped(common) + "'");
        }
    }

    private static Optional<ByteString> tagOf(ByteString key) {
        return KeyHash.tagOf(key.toByteArray()).map(ByteString::copyFrom);
    }

    /** The bound directly after a key is that key and a zero byte, which must be valid for the longest key too. */
    private void checkBound(ByteString bound, String name) {
        if (bound.size() != maxKeyBytes + 1 || bound.byteAt(maxKeyBytes) != 0) {
            checkSize(bound, name);
        }
    }

    private void checkSize(ByteString bytes, String name) {
        if (bytes.size() > maxKeyBytes) {
            throw bad(
                    "." + name,
                    String.format(
                            Locale.ROOT,
                            "'%s' has %,d bytes; a key has at most aitta.limits.key-bytes = %,d",
                            name,
                            bytes.size(),
                            maxKeyBytes));
        }
    }

    private ApiException bad(String subfield, String message) {
        return ApiException.inField(ErrorReason.BAD_RANGE, field + subfield, message);
    }
}
