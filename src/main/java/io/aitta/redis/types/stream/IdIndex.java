package io.aitta.redis.types.stream;

import com.google.protobuf.ByteString;
import io.aitta.kv.types.Elements;
import io.aitta.proto.record.v1.StreamIndex;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.BiPredicate;

/**
 * A set of rows that are ordered by stream id, because each name is a common prefix followed by an id. Examples are a
 * stream's entries, and the pending entries of a group or consumer. Such rows are mostly deleted oldest first, as in a
 * queue. So the owner of the index stores the first id, and reads start there instead of iterating over the tombstones
 * before it.
 */
public final class IdIndex {
    private final Elements rows;
    private final ByteString prefix;
    private long size;
    private StreamId first;

    /**
     * Whether {@link #first} is only a lower bound for the lowest id, because the first row was removed.
     * {@link #first()} then looks up the real lowest id.
     */
    private boolean isFirstStale;

    IdIndex(Elements rows, ByteString prefix, StreamIndex state) {
        this.rows = rows;
        this.prefix = prefix;
        size = state.getSize();
        first = StreamId.decode(state.getFirstId());
    }

    StreamIndex state() {
        return StreamIndex.newBuilder()
                .setSize(size)
                .setFirstId(first().encode())
                .build();
    }

    public long size() {
        return size;
    }

    /** The lowest id; {@link StreamId#ZERO} if the index is empty. */
    public StreamId first() {
        if (isFirstStale) {
            first = edge(false);
            isFirstStale = false;
        }
        return first;
    }

    /** The highest id; {@link StreamId#ZERO} if the index is empty. */
    public StreamId last() {
        return edge(size > 1);
    }

    private StreamId edge(boolean isLast) {
        return size == 0
                ? StreamId.ZERO
                : StreamId.decode(
                        rows.firstName(name(first), end(StreamId.MAX), isLast).orElseThrow());
    }

    Optional<ByteString> get(StreamId id) {
        return size == 0 || first.isAfter(id) ? Optional.empty() : rows.get(name(id));
    }

    /** Visits the rows between two ids, both included, while the visitor returns true. The visitor must not write. */
    public void visit(StreamId min, StreamId max, boolean reverse, BiPredicate<StreamId, ByteString> visitor) {
        long[] unseen = {size};
        if (size > 0) {
            rows.visit(
                    name(min.isAfter(first) ? min : first),
                    end(max),
                    reverse,
                    (name, value) -> visitor.test(StreamId.decode(name), value) && --unseen[0] > 0);
        }
    }

    /**
     * Returns up to {@code limit} ids that are at least {@code min}, in ascending order. The limit must be positive.
     */
    public List<StreamId> ids(StreamId min, long limit) {
        var ids = new ArrayList<StreamId>();
        visit(min, StreamId.MAX, false, (id, value) -> ids.add(id) && ids.size() < limit);
        return ids;
    }

    /** Adds a row. The index must not contain the id yet. */
    void insert(StreamId id, ByteString value) {
        rows.insert(name(id), value);
        if (size++ == 0 || !id.isAfter(first)) {
            first = id;
            isFirstStale = false;
        }
    }

    /** Removes a row. The index must contain the id. */
    void remove(StreamId id) {
        rows.remove(name(id));
        size--;
        isFirstStale |= id.equals(first);
    }

    /**
     * Removes all rows up to and including an id.
     *
     * @param count the exact number of those rows
     */
    void removeThrough(StreamId id, long count) {
        if (count > 0) {
            rows.deleteRange(name(first), end(id), count);
            size -= count;
            first = id.next();
            isFirstStale = true;
        }
    }

    private ByteString name(StreamId id) {
        return prefix.concat(id.encode());
    }

    private ByteString end(StreamId last) {
        return Elements.after(name(last));
    }
}
