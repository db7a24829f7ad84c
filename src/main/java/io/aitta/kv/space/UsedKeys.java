package io.aitta.kv.space;

import com.google.protobuf.ByteString;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.proto.record.v1.UsedKeysRecord;
import java.util.Optional;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * Summarizes any number of keys in constant space: their slots tell whether a split would separate them, and their common prefix
 * suggests the hash tag that would prevent that. Not thread-safe.
 */
public final class UsedKeys {
    private static final int MAX_PREFIX_BYTES = 64;

    /** Printable text without braces, up to the last separator. */
    private static final Pattern TAG = Pattern.compile("([!-z|~]+)[:./|_-]");

    private @Nullable SlotRange slots;
    private ByteString prefix = ByteString.EMPTY;

    public void add(ByteString key) {
        add(SlotRange.ofKey(key.toByteArray()), key);
    }

    public void add(UsedKeysRecord more) {
        add(SlotRanges.decode(more.getSlots()), more.getCommonPrefix());
    }

    /** Adds keys in these slots that all begin with {@code start}. */
    public void add(SlotRange range, ByteString start) {
        if (slots == null) {
            slots = range;
            prefix = start.substring(0, Math.min(start.size(), MAX_PREFIX_BYTES));
            return;
        }
        slots = slots.span(range);
        int common = 0;
        while (common < Math.min(prefix.size(), start.size()) && prefix.byteAt(common) == start.byteAt(common)) {
            common++;
        }
        prefix = prefix.substring(0, common);
    }

    public void clear() {
        slots = null;
        prefix = ByteString.EMPTY;
    }

    /** Empty if there are no keys. */
    public Optional<UsedKeysRecord> toRecord() {
        return slots == null
                ? Optional.empty()
                : Optional.of(UsedKeysRecord.newBuilder()
                        .setSlots(SlotRanges.encode(slots))
                        .setCommonPrefix(prefix)
                        .build());
    }

    /** For example {@code bull:mail} for {@code bull:mail:id} and {@code bull:mail:wait}; empty if the keys share no such part. */
    public String suggestedTag() {
        var tag = TAG.matcher(prefix.toStringUtf8());
        return tag.lookingAt() ? tag.group(1) : "";
    }
}
