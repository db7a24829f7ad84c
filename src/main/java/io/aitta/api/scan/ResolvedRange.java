package io.aitta.api.scan;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.TableRoutes;
import io.aitta.api.keys.RangeValidator;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.KeySpan;
import io.aitta.platform.config.LimitSettings;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.KeyRange;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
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
    /** @throws ApiException if a field of the range is invalid */
    static ResolvedRange of(KeyRange range, TableRoutes table, LimitSettings limits) {
        var keys = new RangeValidator("range", limits.maxKeyBytes()).resolve(range);
        return new ResolvedRange(keys.span(), keys.tag(), keys.slots(), checksum(table.name(), range));
    }

    /**
     * The same range for an ordered scan. Each kind of scan has its own checksum, and so rejects the cursors of the others.
     */
    ResolvedRange inKeyOrder(boolean reverse, boolean withCondition) {
        return new ResolvedRange(span, tag, slots, ~checksum + (reverse ? 1 : 0) + (withCondition ? 2 : 0));
    }

    ResolvedRange within(SlotRange part) {
        return new ResolvedRange(span, tag, part, checksum);
    }

    /** The same range at a snapshot of the table, which may be empty. A cursor then never continues in another state. */
    ResolvedRange at(ByteString snapshot) {
        var crc = new CRC32C();
        crc.update(snapshot.asReadOnlyByteBuffer());
        return new ResolvedRange(span, tag, slots, checksum ^ (int) crc.getValue());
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
