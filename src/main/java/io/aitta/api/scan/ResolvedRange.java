package io.aitta.api.scan;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.TableRoutes;
import io.aitta.api.TextSanitizer;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.KeySpan;
import io.aitta.platform.config.LimitSettings;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.KeyRange;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Locale;
import java.util.Optional;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;

/**
 * The part of a table that a {@link KeyRange} selects: the keys of a span, in one slot or in all of them.
 *
 * @param tag only keys with this hash tag; null for all keys of the span
 * @param slots the slots that such keys may have
 * @param checksum the checksum of the table's name and the range; cursors contain it
 */
record ResolvedRange(KeySpan span, @Nullable ByteString tag, SlotRange slots, int checksum) {
    /** @throws ApiException if no key can be in the range, or one of its fields is invalid */
    static ResolvedRange of(KeyRange range, TableRoutes table, LimitSettings limits) {
        int maxBytes = limits.maxKeyBytes();
        checkSize(range.getPrefix(), "prefix", maxBytes);
        checkSize(range.getTag(), "tag", maxBytes);
        checkSize(range.getStart(), "start", maxBytes);
        checkSize(range.getEnd(), "end", maxBytes);
        var between = new KeySpan(range.getStart(), range.getEnd());
        if (between.isEmpty()) {
            throw bad("range.end", "the end must come after the start, by the order of their bytes");
        }
        var span = KeySpan.ofPrefix(range.getPrefix()).intersection(between);
        if (span.isEmpty()) {
            throw bad("range", "no key that begins with the prefix is between the start and the end");
        }
        Optional<ByteString> common =
                KeyHash.tagOf(range.getPrefix().toByteArray()).map(ByteString::copyFrom);
        ByteString tag = range.getTag().isEmpty() ? null : checkedTag(range.getTag(), common);
        var slots = tag == null
                ? span.slots()
                : KeySpan.ofPrefix(ByteString.copyFrom(keyOf(tag))).slots();
        // If the prefix contains a whole hash tag, all keys with that prefix have the tag, so no tag filter is needed.
        return new ResolvedRange(span, common.isPresent() ? null : tag, slots, checksum(table.name(), range));
    }

    /**
     * The same range for an ordered scan. Its checksum differs, so that an ordered scan rejects the cursors of an
     * unordered one, and vice versa.
     */
    ResolvedRange inKeyOrder() {
        return new ResolvedRange(span, tag, slots, ~checksum);
    }

    /** Whether no field is set, so that the range is the whole table. */
    static boolean isWhole(KeyRange range) {
        return range.getPrefix().isEmpty()
                && range.getTag().isEmpty()
                && range.getStart().isEmpty()
                && range.getEnd().isEmpty();
    }

    static ApiException bad(String field, String message) {
        return ApiException.inField(ErrorReason.BAD_RANGE, field, message);
    }

    private static ByteString checkedTag(ByteString tag, Optional<ByteString> common) {
        if (KeyHash.tagOf(keyOf(tag))
                .map(ByteString::copyFrom)
                .filter(tag::equals)
                .isEmpty()) {
            throw bad(
                    "range.tag",
                    "a hash tag ends before the first '}', so it cannot contain '}'; give it without braces");
        }
        if (common.isPresent() && !common.get().equals(tag)) {
            throw bad(
                    "range.tag",
                    "keys that begin with the prefix have another hash tag, '" + TextSanitizer.escaped(common.get())
                            + "'");
        }
        return tag;
    }

    private static void checkSize(ByteString bytes, String field, int maxBytes) {
        if (bytes.size() > maxBytes) {
            throw bad(
                    "range." + field,
                    String.format(
                            Locale.ROOT,
                            "'%s' has %,d bytes; a key has at most aitta.limits.key-bytes = %,d",
                            field,
                            bytes.size(),
                            maxBytes));
        }
    }

    /** The shortest key that has this hash tag: the tag in braces. */
    static byte[] keyOf(ByteString tag) {
        byte[] key = new byte[tag.size() + 2];
        key[0] = '{';
        tag.copyTo(key, 1);
        key[key.length - 1] = '}';
        return key;
    }

    private static int checksum(String table, KeyRange range) {
        var crc = new CRC32C();
        for (ByteString field : Arrays.asList(
                ByteString.copyFromUtf8(table), range.getPrefix(), range.getTag(), range.getStart(), range.getEnd())) {
            // Includes the length of each field. Otherwise "ab" and "c" would have the same checksum as "a" and "bc".
            crc.update(Integer.toString(field.size()).getBytes(StandardCharsets.US_ASCII));
            crc.update(0);
            crc.update(field.asReadOnlyByteBuffer());
        }
        return (int) crc.getValue();
    }
}
