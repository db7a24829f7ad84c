package io.aitta.kv.types;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.kv.rows.BigEndian;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.MeteredRows;
import java.math.BigInteger;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;

/**
 * The list type. An item's row is named by its position, and the metadata has the positions of both ends, so a queue
 * never reads the tombstones outside of them.
 *
 * <p>Positions are normally consecutive, and an index leads straight to its row. An insertion or removal near an end
 * keeps them so, by moving the items up to that end. One in the middle of a long list moves nothing: it uses a
 * fractional position or leaves a hole. The list is then <em>sparse</em>, and finds an index by walking from the nearer
 * end, as Redis always does.
 */
public final class ListValue {
    private static final long ORIGIN = 1L << 62;
    private static final int MAX_MOVED_ITEMS = 128;
    private static final int MAX_MOVED_BYTES = 32 << 10;

    public enum End {
        LEFT,
        RIGHT
    }

    private record Row(long index, ByteString name) {}

    private final Elements rows;

    /**
     * All items have positions from {@code head} (inclusive) to {@code tail} (exclusive). Both bounds are integers,
     * even if items have fractional positions.
     */
    private long head = ORIGIN;

    private long tail = ORIGIN;
    private boolean isSparse;

    public ListValue(Elements rows) {
        this.rows = rows;
        if (rows.size() > 0) {
            head = position(rows.metadata());
            isSparse = rows.metadata().size() > Long.BYTES;
            tail = isSparse ? position(rows.metadata().substring(Long.BYTES)) : head + rows.size();
        }
    }

    /** Makes {@link #save} log a change even if nothing was written. */
    public void touch() {
        rows.touch();
    }

    /** See {@link Elements#save}. */
    public void save(KeyspaceEvent event) {
        if (size() > 0) {
            rows.setMetadata(isSparse ? name(head).concat(name(tail)) : name(head));
        }
        rows.save(event);
    }

    public long size() {
        return rows.size();
    }

    /**
     * The item at an index, counted from 0 at the left end. The index must exist, here and in the other methods that
     * take one.
     */
    public ByteString get(long index) {
        return rows.get(nameAt(index)).orElseThrow();
    }

    public Window from(End end) {
        return Window.between(name(head), name(tail)).directed(end == End.RIGHT);
    }

    public Window range(long first, long count) {
        return count == 0 ? Window.EMPTY : from(End.LEFT).beginningAt(nameAt(first), count);
    }

    /** @param visitor returns whether to continue */
    public void visit(Window window, Predicate<ByteString> visitor) {
        window.visit(rows::visit, (name, item) -> visitor.test(item));
    }

    public void set(long index, ByteString item) {
        rows.update(nameAt(index), item);
    }

    public void push(End end, ByteString item) {
        rows.insert(name(end == End.LEFT ? --head : tail++), item);
    }

    public ByteString pop(End end) {
        var item = get(end == End.LEFT ? 0 : size() - 1);
        drop(end, 1);
        return item;
    }

    /** Deletes {@code count} items at one end. The count must not exceed the size of the list. */
    public void drop(End end, long count) {
        if (!isSparse && count <= Elements.FEW_ROWS) {
            for (int i = 0; i < count; i++) {
                rows.remove(name(end == End.LEFT ? head++ : --tail));
            }
        } else if (count == size()) {
            rows.deleteRange(name(head), name(tail), count);
            tighten();
        } else if (end == End.LEFT) {
            var first = nameAt(count);
            rows.deleteRange(name(head), first, count);
            head = position(first);
        } else {
            var last = nameAt(size() - count - 1);
            rows.deleteRange(Elements.after(last), name(tail), count);
            tail = position(last) + 1;
        }
    }

    /**
     * Inserts an item on one side of the first item that equals the pivot. Returns false if the pivot is not in the
     * list.
     */
    public boolean insert(ByteString pivot, End side, ByteString item) {
        var found = find(pivot, End.LEFT, 1);
        if (found.isEmpty()) {
            return false;
        }
        var name = found.get(0).name();
        var neighbor = side == End.LEFT
                ? rows.firstName(name(head), name, true)
                : rows.firstName(Elements.after(name), name(tail), false);
        if (neighbor.isEmpty()) {
            push(side, item);
        } else {
            long index = found.get(0).index() + (side == End.LEFT ? 0 : 1);
            rows.insert(midpoint(name, neighbor.get()), item);
            renumber(index + 1, size() - index);
        }
        return true;
    }

    /** Removes the first {@code limit} occurrences of an item, as seen from one end. Returns their number. */
    public int remove(ByteString item, End end, long limit) {
        var found = find(item, end, limit);
        if (!found.isEmpty()) {
            var indexes = found.stream().mapToLong(Row::index).summaryStatistics();
            found.forEach(row -> rows.remove(row.name()));
            renumber(indexes.getMax() + 1 - found.size(), size() - indexes.getMin());
        }
        return found.size();
    }

    private List<Row> find(ByteString wanted, End end, long limit) {
        var found = new ArrayList<Row>();
        long[] seen = {0};
        rows.visit(name(head), name(tail), end == End.RIGHT, (name, item) -> {
            if (item.equals(wanted)) {
                found.add(new Row(end == End.LEFT ? seen[0] : size() - 1 - seen[0], name));
                rows.hold((long) MeteredRows.ROW_OVERHEAD * found.size(), MeteredRows.ROW_OVERHEAD);
            }
            seen[0]++;
            return found.size() < limit;
        });
        return found;
    }

    /**
     * After an insertion or removal, restores consecutive positions by moving the items between the edit and the nearer
     * end. If too many items or bytes would have to move, the list becomes sparse instead.
     *
     * @param left how many items would have to move at the left end; likewise {@code right}
     */
    private void renumber(long left, long right) {
        var end = left <= right ? End.LEFT : End.RIGHT;
        long count = isSparse && size() <= MAX_MOVED_ITEMS ? size() : Math.min(left, right);
        var moved = new ArrayList<Map.Entry<ByteString, ByteString>>();
        long[] bytes = {0};
        if (count <= MAX_MOVED_ITEMS) {
            from(end).limited(0, count).visit(rows::visit, (name, item) -> {
                bytes[0] += item.size();
                return bytes[0] <= MAX_MOVED_BYTES && moved.add(Map.entry(name, item));
            });
        }
        if (moved.size() < count) {
            isSparse = true;
            moved.clear();
        }
        moved.forEach(row -> rows.remove(row.getKey()));
        tighten();
        Lists.reverse(moved).forEach(row -> push(end, row.getValue()));
    }

    /** Moves both ends inwards to the items that remain. */
    private void tighten() {
        if (size() == 0) {
            tail = head;
            isSparse = false;
        } else {
            head = position(rows.firstName(name(head), name(tail), false).orElseThrow());
            tail = position(rows.firstName(name(head), name(tail), true).orElseThrow()) + 1;
        }
    }

    private ByteString nameAt(long index) {
        return isSparse ? from(End.LEFT).nameAt(rows::visit, index, size()) : name(head + index);
    }

    private static ByteString name(long position) {
        return BigEndian.encode(position, Long.BYTES);
    }

    /**
     * The integer part of the position in a row name, which is its first eight bytes. Any further bytes are the digits
     * of a fraction, in base 256.
     */
    public static long position(ByteString name) {
        return BigEndian.decode(name, 0, Long.BYTES);
    }

    /**
     * The name of the position halfway between two positions. Positions stay near {@link #ORIGIN}, so the halved sum
     * has the same number of bytes as the operands.
     */
    private static ByteString midpoint(ByteString one, ByteString other) {
        int length = Math.max(one.size(), other.size()) + 1;
        byte[] digits = new BigInteger(Arrays.copyOf(one.toByteArray(), length))
                .add(new BigInteger(Arrays.copyOf(other.toByteArray(), length)))
                .shiftRight(1)
                .toByteArray();
        return ByteString.copyFrom(digits, 0, digits[length - 1] == 0 ? length - 1 : length);
    }
}
