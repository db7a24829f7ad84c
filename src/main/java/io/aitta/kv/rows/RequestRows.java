package io.aitta.kv.rows;

import com.google.protobuf.ByteString;
import io.aitta.common.SlotRange;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.EffectsOrBuilder;
import io.aitta.proto.record.v1.RequestWindows;
import java.nio.ByteBuffer;
import java.util.OptionalLong;

/**
 * The rows that remember the outcomes of writes with a request id: {@code bucket 6 window hash}. A row is in the bucket of its
 * request's first key, so splits, snapshots and merges move the row with that key.
 *
 * <p>Time is divided into <em>windows</em> of ten minutes. A row is written in the current window, and is looked up there and in
 * the previous one. So an id is remembered for 10 to 20 minutes. An older window is deleted with one range tombstone for each
 * bucket, which costs far less than an entry in the expiry index for each row. The apply state says which windows may have rows.
 */
public final class RequestRows {
    public static final long WINDOW_MILLIS = 600_000;
    public static final int HASH_BYTES = 16;
    /** The length of a row key. */
    public static final int KEY_BYTES = RowLayout.PREFIX_BYTES + Integer.BYTES + HASH_BYTES;

    private RequestRows() {}

    /** The window of a time in Unix milliseconds. At least 1, because 0 stands for no window. */
    public static int windowOf(long millis) {
        return (int) (Math.max(0, millis) / WINDOW_MILLIS) + 1;
    }

    public static int windowIn(byte[] rowKey) {
        return ByteBuffer.wrap(rowKey).getInt(RowLayout.PREFIX_BYTES);
    }

    /** @param hash empty for the key before all rows of the window */
    public static byte[] key(int bucket, int window, ByteString hash) {
        var bytes = ByteBuffer.allocate(RowLayout.PREFIX_BYTES + Integer.BYTES + hash.size())
                .put(RowLayout.start(bucket, RowLayout.REQUEST))
                .putInt(window);
        hash.copyTo(bytes);
        return bytes.array();
    }

    /** When the oldest window is no longer needed, in Unix milliseconds; empty if there are no rows. */
    public static OptionalLong dueMillis(RequestWindows windows) {
        return isEmpty(windows) ? OptionalLong.empty() : OptionalLong.of((windows.getOldest() + 1L) * WINDOW_MILLIS);
    }

    public static boolean isEmpty(RequestWindows windows) {
        return windows.getNewest() == 0;
    }

    /** The windows that may have rows after a log entry. */
    public static RequestWindows after(RequestWindows before, EffectsOrBuilder effects) {
        var windows = before;
        if (effects.hasRequestWindows()) {
            var ofRun = effects.getRequestWindows();
            windows = including(including(windows, ofRun.getOldest()), ofRun.getNewest());
        }
        for (Change change : effects.getChangesList()) {
            if (change.hasRequest()) {
                windows =
                        including(windows, windowIn(change.getRequest().getKey().toByteArray()));
            } else if (change.getForgetsRequestsBefore() > windows.getNewest()) {
                windows = RequestWindows.getDefaultInstance();
            } else if (change.getForgetsRequestsBefore() > windows.getOldest()) {
                windows = windows.toBuilder()
                        .setOldest(change.getForgetsRequestsBefore())
                        .build();
            }
        }
        return windows;
    }

    static RequestWindows including(RequestWindows windows, int window) {
        if (window >= windows.getOldest() && window <= windows.getNewest()) {
            return windows;
        }
        return RequestWindows.newBuilder()
                .setOldest(isEmpty(windows) ? window : Math.min(window, windows.getOldest()))
                .setNewest(Math.max(window, windows.getNewest()))
                .build();
    }

    static void write(Change change, RowLayout.Writer rows) {
        if (change.hasRequest()) {
            rows.put(
                    change.getRequest().getKey().toByteArray(),
                    change.getRequest().getRow().toByteArray());
        } else if (change.getForgetsRequestsBefore() != 0) {
            SlotRange slots = SlotRanges.decode(change.getSlots());
            for (int bucket = slots.firstBucket(); bucket <= slots.lastBucket(); bucket++) {
                rows.deleteRange(
                        RowLayout.start(bucket, RowLayout.REQUEST),
                        key(bucket, change.getForgetsRequestsBefore(), ByteString.EMPTY));
            }
        }
    }
}
