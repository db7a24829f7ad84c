package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.RowBatch;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.space.Draft;
import io.aitta.kv.space.MeteredRows;
import io.aitta.proto.record.v1.Change;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** The {@link Draft}s of one operation. A draft is forgotten once a change supersedes it. Not thread-safe. */
final class Drafts {
    /**
     * @param position the position of the change that lacks the draft's rows, among the changes of the operation
     * @param edits what later commands have written to the collection
     */
    private record Open(Draft draft, int position, RowBatch edits) {}

    private final MeteredRows rows;
    private final Map<ByteString, Open> byKey = new HashMap<>();

    /** The drafts that no change has superseded, by their position. */
    private final Map<Integer, Draft> byPosition = new HashMap<>();

    private boolean hasHadAny;

    Drafts(MeteredRows rows) {
        this.rows = rows;
    }

    /** Whether any change of the operation lacks its rows, and so must not be logged as it is. */
    boolean hasHadAny() {
        return hasHadAny;
    }

    Map<Integer, Draft> byPosition() {
        return byPosition;
    }

    /** The key must have no draft. */
    void add(ByteString key, int position, Draft draft) {
        hasHadAny = true;
        byKey.put(key, new Open(draft, position, new RowBatch()));
        byPosition.put(position, draft);
        rows.countDrafted(draft.size(), Draft.countedBytes(draft.bytes()));
    }

    /** See {@link io.aitta.kv.space.KeySpace#rowsOf}. */
    RowReader rowsOf(ByteString key) {
        var open = byKey.isEmpty() ? null : byKey.get(key);
        return open == null ? rows : open.edits.over(open.draft.rows());
    }

    /** Must be called with each change of the operation. */
    void follow(Change change) {
        if (byKey.isEmpty()) {
            return;
        }
        var open = byKey.get(change.getKey());
        if (RowLayout.deletesAllKeys(change)) {
            List.copyOf(byKey.keySet()).forEach(this::forget);
        } else if (change.getKind() == Change.Kind.RANGE_DELETED) {
            // Such a deletion supersedes nothing, so the drafts are still logged.
            byKey.keySet().removeIf(new KeySpan(change.getKey(), change.getTo())::contains);
        } else if (NetEffect.discardsValue(change)) {
            forget(change.getKey());
        } else if (open != null) {
            RowLayout.write(change, open.edits);
        }
    }

    private void forget(ByteString key) {
        var open = byKey.remove(key);
        if (open != null) {
            byPosition.remove(open.position);
            rows.countDrafted(-open.draft.size(), -Draft.countedBytes(open.draft.bytes()));
        }
    }
}
