package io.aitta.redis.commands;

import io.aitta.kv.rows.Chunks;
import io.aitta.kv.types.StringValue;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.redis.types.StringParts;

/** The size limit for strings that are written at offsets. Such a write logs only its chunks, so the string may exceed any value. */
public final class Bitmaps {
    private Bitmaps() {}

    /** @throws RedisException if a string of the table must not have this length */
    public static void checkLength(TableSettings table, long length) {
        int limit = table.getMaxBitmapBytes() > 0 ? table.getMaxBitmapBytes() : Chunks.MAX_LENGTH;
        if (length > limit) {
            throw RedisException.tooLarge("string", limit);
        }
    }

    /** Must be called before a write at an offset, with the offset after the last byte that will be written. */
    public static void prepareWrite(TableSettings table, StringValue string, long end) {
        checkLength(table, end);
        int ordinary = Math.min(table.getMaxValueBytes(), StringParts.MAX_WHOLE_BYTES);
        if (end > Math.max(string.length(), ordinary)) {
            string.becomeLargeBitmap();
        }
    }
}
