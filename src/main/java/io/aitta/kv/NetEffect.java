package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.space.Draft;
import io.aitta.proto.record.v1.Change;
import java.util.BitSet;
import java.util.HashSet;
import java.util.List;
import java.util.Map;

/**
 * Finds the changes of an operation that are <em>superseded</em>: a later change of the same operation deletes or replaces
 * their key. An operation is applied as a whole, so nobody can see what they have written, and the log needs only their
 * keyspace events.
 */
final class NetEffect {
    /**
     * Leaving out content makes the operation write its other rows a second time. That pays only if the content has at
     * least this many bytes, and is at least {@link #MIN_SHARE} of the operation's changes.
     */
    private static final int MIN_BYTES = 256;

    private static final double MIN_SHARE = 1.0 / 16;

    private final BitSet superseded = new BitSet();
    private long savedBytes;

    /** @param changes of one operation, in order */
    NetEffect(List<Change> changes) {
        var discarded = new HashSet<ByteString>();
        boolean isFlushed = false;
        for (int i = changes.size() - 1; i >= 0; i--) {
            var change = changes.get(i);
            var kind = change.getKind();
            if (kind == Change.Kind.KIND_UNSPECIFIED || kind == Change.Kind.RANGE_DELETED) {
                isFlushed |= RowLayout.deletesAllKeys(change);
            } else if (isFlushed || discarded.contains(change.getKey())) {
                superseded.set(i);
                savedBytes += change.getSerializedSize() - eventsOf(change).getSerializedSize();
            } else if (discardsValue(change)) {
                discarded.add(change.getKey());
            }
        }
    }

    /** Whether nothing of the key's previous value remains after a change. */
    static boolean discardsValue(Change change) {
        return switch (change.getKind()) {
            case SET, DELETE, EXPIRED -> true;
            default -> false;
        };
    }

    /** What is logged for a superseded change. */
    static Change eventsOf(Change change) {
        return Change.newBuilder()
                .setIsSuperseded(true)
                .setKind(change.getKind())
                .setKey(change.getKey())
                .setVersion(change.getVersion())
                .setType(change.getType())
                .setEvent(change.getEvent())
                .setExpiresAtMillis(change.getExpiresAtMillis())
                .setReplacesExpired(change.getReplacesExpired())
                .build();
    }

    boolean isSuperseded(int position) {
        return superseded.get(position);
    }

    /** @param loggedBytes the size of all changes of the operation */
    boolean isWorthwhile(long loggedBytes) {
        return savedBytes >= Math.max(MIN_BYTES, MIN_SHARE * loggedBytes);
    }

    /**
     * Logs the changes of the current operation anew: the superseded ones without their content, and the others with
     * their drafts. The rows are written anew too, because they must be those that a replica derives from the log.
     */
    void rewrite(WriteView keys, OldValues oldValues, Map<Integer, Draft> remaining) {
        var changes = keys.writes().takeOwnChanges();
        keys.rows().rollBack();
        keys.forgetStoredRow();
        var untouched = new HashSet<ByteString>();
        for (int i = 0; i < changes.size(); i++) {
            var change = changes.get(i);
            var draft = remaining.get(i);
            if (isSuperseded(i)) {
                untouched.add(change.getKey());
                keys.log(eventsOf(change));
            } else if (draft != null) {
                keys.rows().requireWritable(draft.bytes());
                var complete = change.toBuilder();
                draft.fields().accept(complete);
                keys.log(complete.build());
            } else {
                keys.log(
                        discardsValue(change) && untouched.remove(change.getKey())
                                ? oldValues.ofOldValue(change)
                                : change);
            }
        }
    }
}
