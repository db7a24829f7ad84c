package io.aitta.kv.rows;

import com.google.protobuf.ByteString;
import io.aitta.common.SlotRange;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.EffectsOrBuilder;
import io.aitta.proto.record.v1.RequestPeriod;
import io.aitta.proto.record.v1.RequestWindows;
import java.nio.ByteBuffer;

/**
 * The rows that remember the outcomes of writes with a request id: {@code bucket 6 window hash}. A row is in the bucket of its
 * request's first key, so splits, snapshots and merges move the row with that key.
 *
 * <p>A <em>window</em> groups the rows that are deleted together, with one range tombstone for each bucket, which costs far less than
 * an entry in the expiry index for each row. A primary writes to {@link #FIRST_WINDOW} and {@link #SECOND_WINDOW} in turn, and a retry is
 * looked up in both. So finding a row takes no clock, and nothing that a split, a merge or a coordinator would have to pass on.
 * The apply state says which windows may have rows.
 *
 * <p>The window of a row that was written below cluster version 7 follows from the wall clock instead: see {@link #windowOf}.
 */
public final class RequestRows {
    public static final long WINDOW_MILLIS = 600_000;
    public static final int FIRST_WINDOW = Integer.MAX_VALUE - 2;
    public static final int SECOND_WINDOW = FIRST_WINDOW + 1;
    public static final int HASH_BYTES = 16;
    /** The length of a row key. */
    public static final int KEY_BYTES = RowLayout.PREFIX_BYTES + Integer.BYTES + HASH_BYTES;

    private RequestRows() {}

    /** The window of a time in Unix milliseconds. At least 1, because 0 stands for no window. */
    public static int windowOf(long millis) {
        return (int) (Math.max(0, millis) / WINDOW_MILLIS) + 1;
    }

    /** The window of the row that a change writes. */
    public static int windowIn(Change row) {
        return windowIn(row.getRequest().getKey().toByteArray());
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

    /** The same row in another window. */
    public static Change movedTo(int window, Change change) {
        byte[] key = change.getRequest().getKey().toByteArray();
        ByteBuffer.wrap(key).putInt(RowLayout.PREFIX_BYTES, window);
        return change.toBuilder()
                .setRequest(change.getRequest().toBuilder().setKey(ByteString.copyFrom(key)))
                .build();
    }

    public static boolean forgets(Change change) {
        return change.getForgetsRequestsBefore() != 0 || change.getForgetsRequestsAfter() != 0;
    }

    public static boolean contains(RequestWindows windows, int window) {
        return window >= windows.getOldest() && window <= windows.getNewest();
    }

    public static boolean isEmpty(RequestWindows windows) {
        return windows.getNewest() == 0;
    }

    /** The windows that may have rows after a log entry, and their period. */
    public static RequestWindows after(RequestWindows before, EffectsOrBuilder effects) {
        var windows = windowsAfter(before, effects);
        return alternate(windows)
                ? windows.toBuilder()
                        .setPeriod(periodAfter(before, effects, windows))
                        .build()
                : windows;
    }

    /** Only a cluster of version 7 has rows in the alternating windows, and so may store that version's fields. */
    public static boolean alternate(RequestWindows windows) {
        return windows.getNewest() >= FIRST_WINDOW;
    }

    /** The window to which a period writes if it begins with rows in these windows. */
    public static int next(RequestWindows windows) {
        return windows.getNewest() == FIRST_WINDOW ? SECOND_WINDOW : FIRST_WINDOW;
    }

    /** A new period begins with a deletion, with a load's rows, and with a row in another window. */
    private static RequestPeriod periodAfter(RequestWindows before, EffectsOrBuilder effects, RequestWindows after) {
        var period = before.hasPeriod() ? before.getPeriod() : null;
        for (Change change : effects.getChangesList()) {
            if (change.hasRequestPeriod()) {
                period = change.getRequestPeriod();
            } else if (period != null
                    && (change.hasRequest() ? windowIn(change) != period.getWindow() : forgets(change))) {
                period = null;
            }
        }
        return period == null || effects.hasRequestWindows()
                ? RequestPeriod.newBuilder().setWindow(next(after)).build()
                : period;
    }

    private static RequestWindows windowsAfter(RequestWindows before, EffectsOrBuilder effects) {
        var windows = before;
        if (effects.hasRequestWindows()) {
            var ofRun = effects.getRequestWindows();
            windows = including(including(windows, ofRun.getOldest()), ofRun.getNewest());
        }
        for (Change change : effects.getChangesList()) {
            if (change.hasRequest()) {
                windows = including(windows, windowIn(change));
            } else if (forgets(change)) {
                int after = change.getForgetsRequestsAfter();
                int oldest = Math.max(windows.getOldest(), change.getForgetsRequestsBefore());
                int newest = after == 0 ? windows.getNewest() : Math.min(windows.getNewest(), after);
                windows = oldest > newest
                        ? RequestWindows.getDefaultInstance()
                        : RequestWindows.newBuilder()
                                .setOldest(oldest)
                                .setNewest(newest)
                                .build();
            }
        }
        return windows;
    }

    public static RequestWindows including(RequestWindows windows, int window) {
        if (contains(windows, window)) {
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
        } else if (forgets(change)) {
            SlotRange slots = SlotRanges.decode(change.getSlots());
            for (int bucket = slots.firstBucket(); bucket <= slots.lastBucket(); bucket++) {
                if (change.getForgetsRequestsBefore() != 0) {
                    rows.deleteRange(
                            RowLayout.start(bucket, RowLayout.REQUEST),
                            key(bucket, change.getForgetsRequestsBefore(), ByteString.EMPTY));
                }
                if (change.getForgetsRequestsAfter() != 0) {
                    rows.deleteRange(
                            key(bucket, change.getForgetsRequestsAfter() + 1, ByteString.EMPTY),
                            key(bucket, SECOND_WINDOW + 1, ByteString.EMPTY));
                }
            }
        }
    }
}
