package io.aitta.redis.types;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.kv.rows.BigEndian;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.MeteredRows;
import io.aitta.kv.types.Elements;
import io.aitta.kv.types.Window;
import java.math.BigInteger;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.function.BiPredicate;
import java.util.function.LongPredicate;
import java.util.function.Predicate;

/**
 * The list type. An item's row is named by its position, and the metadata has the positions of both ends, so a queue
 * never reads the tombstones outside of them.
 *
 * <p>Positions are normally consecutive, and an index leads straight to its row. An insertion or removal near an end
 * keeps them so, by moving the items up to that end. One in the middle of a long list moves nothing: it uses a
 * fractional position or leaves a hole. The list is then <em>sparse</em>, and finds an index through its {@link ListRuns}.
 *
 * <p>The metadata has one of three forms:
 *
 * <pre>
 * head             the positions are consecutive
 * head tail runs   sparse
 * head tail        sparse, and written before cluster version 5
 * </pre>
 *
 * The runs of a list in the third form are empty. Each later write extends them from the left, with a bounded effort. An item
 * that the runs do not cover yet is found by walking.
 */
public final class ListValue {
    private static final long ORIGIN = 1L << 62;
    private static final int MAX_MOVED_ITEMS = 128;
    private static final int MAX_MOVED_BYTES = 32 << 10;
    private static final int RUNS_AT = 2 * Long.BYTES;

    /** One write adds runs for the items of an older release until their names have this size. */
    private static final int MAX_ADOPTED_NAME_BYTES = 32 << 10;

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

    /** Invariant: the runs have the names of the first {@code runs.size()} items. */
    private final ListRuns runs;

    /** Whether the stored metadata is that of a sparse list. */
    private final boolean wasSparse;

    /**
     * Whether this handle has deleted a range of a sparse list. The change must then have the metadata of a sparse list, because
     * {@code RedisEdits} would otherwise take the range's positions for consecutive, and delete too many items.
     */
    private boolean hasCutSparseRange;

    public ListValue(Elements rows) {
        this.rows = rows;
        var metadata = rows.size() > 0 ? rows.metadata() : ByteString.EMPTY;
        runs = new ListRuns(rows, runsIn(metadata));
        wasSparse = metadata.size() > Long.BYTES;
        if (wasSparse) {
            head = position(metadata);
            tail = position(metadata.substring(Long.BYTES));
        } else if (!metadata.isEmpty()) {
            head = position(metadata);
            tail = head + rows.size();
            runs.insert(0, metadata, rows.size());
        }
    }

    private static ByteString runsIn(ByteString metadata) {
        return metadata.size() > RUNS_AT ? metadata.substring(RUNS_AT) : ByteString.EMPTY;
    }

    /** The number of items of a list with this many rows. */
    public static long size(long rows, ByteString metadata) {
        return rows - ListRuns.nodeRowsIn(runsIn(metadata));
    }

    /** Whether a row holds an item, and not a node of the list's runs. */
    public static boolean isItem(ByteString name) {
        return !name.startsWith(ListRuns.NODE);
    }

    /** Makes {@link #save} log a change even if nothing was written. */
    public void touch() {
        rows.touch();
    }

    /** See {@link Elements#save}. */
    public void save(KeyspaceEvent event) {
        if (size() > 0 && rows.isChanged()) {
            if (runs.size() < size()) {
                extendRuns();
            }
            rows.setMetadata(
                    isSparse() || hasCutSparseRange
                            ? name(head).concat(name(tail)).concat(runs.save())
                            : name(head));
        }
        rows.save(event);
    }

    /** Adds the next items that the runs do not cover, as far as the operation has a budget for optional work. */
    private void extendRuns() {
        var keys = rows.keySpace();
        long[] nameBytes = {0};
        ByteString[] previous = {ByteString.EMPTY};
        var firstNames = new ArrayList<Row>();
        long[] index = {runs.size()};
        if (!keys.shouldYield()) {
            uncovered().limited(0, size() - runs.size()).visit(rows::visit, (name, item) -> {
                if (previous[0].size() != Long.BYTES || !name.equals(name(position(previous[0]) + 1))) {
                    firstNames.add(new Row(index[0], name));
                    nameBytes[0] += name.size();
                }
                previous[0] = name;
                index[0]++;
                return nameBytes[0] < MAX_ADOPTED_NAME_BYTES && !keys.shouldYield();
            });
        }
        for (int i = 0; i < firstNames.size(); i++) {
            var first = firstNames.get(i);
            long end = i + 1 < firstNames.size() ? firstNames.get(i + 1).index() : index[0];
            runs.insert(first.index(), first.name(), end - first.index());
        }
    }

    /** The items that the runs do not cover. */
    private Window uncovered() {
        return Window.between(runs.size() == 0 ? name(head) : Elements.after(runs.nameAt(runs.size() - 1)), name(tail));
    }

    private boolean isSparse() {
        return runs.size() < size() || !runs.isOneRun();
    }

    public long size() {
        return rows.size() - runs.nodeRows();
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

    /**
     * Visits the indexes of the items that equal {@code wanted}, among the {@code maxItems} items at one end.
     *
     * @param visitor returns whether to continue
     */
    public void visitIndexesOf(ByteString wanted, End end, long maxItems, LongPredicate visitor) {
        search(wanted, end, Math.min(maxItems, size()), (name, index) -> visitor.test(index));
    }

    private void search(ByteString wanted, End end, long maxItems, BiPredicate<ByteString, Long> visitor) {
        if (maxItems > 0) {
            rows.search(
                    from(end),
                    maxItems,
                    wanted,
                    (name, passed) -> visitor.test(name, end == End.LEFT ? passed : size() - 1 - passed));
        }
    }

    public void set(long index, ByteString item) {
        rows.update(nameAt(index), item);
    }

    public void push(End end, ByteString item) {
        insertAt(end == End.LEFT ? 0 : size(), name(end == End.LEFT ? --head : tail++), item);
    }

    private void insertAt(long index, ByteString name, ByteString item) {
        rows.insert(name, item);
        if (index <= runs.size()) {
            runs.insert(index, name, 1);
        }
    }

    public ByteString pop(End end) {
        var item = get(end == End.LEFT ? 0 : size() - 1);
        drop(end, 1);
        return item;
    }

    /** Deletes {@code count} items at one end. The count must not exceed the size of the list. */
    public void drop(End end, long count) {
        if (count == 0) {
            return;
        }
        long first = end == End.LEFT ? 0 : size() - count;
        if (count <= Elements.FEW_ROWS && first + count <= runs.size()) {
            for (long index = first; index < first + count; index++) {
                rows.remove(runs.nameAt(index));
            }
        } else {
            hasCutSparseRange = wasSparse;
            rows.deleteRange(
                    first == 0 ? name(head) : Elements.after(nameAt(first - 1)),
                    first + count == size() ? name(tail) : nameAt(count),
                    count);
        }
        runs.remove(first, first + count);
        tighten();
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
            insertAt(index, midpoint(name, neighbor.get()), item);
            renumber(index + 1, size() - index);
        }
        return true;
    }

    /** Removes the first {@code limit} occurrences of an item, as seen from one end. Returns their number. */
    public int remove(ByteString item, End end, long limit) {
        var found = find(item, end, limit);
        if (!found.isEmpty()) {
            var indexes = found.stream().mapToLong(Row::index).summaryStatistics();
            // From right to left, so that a removal does not change the indexes of the later ones.
            for (var row : end == End.LEFT ? Lists.reverse(found) : found) {
                rows.remove(row.name());
                runs.remove(row.index(), row.index() + 1);
            }
            renumber(indexes.getMax() + 1 - found.size(), size() - indexes.getMin());
        }
        return found.size();
    }

    private List<Row> find(ByteString wanted, End end, long limit) {
        var found = new ArrayList<Row>();
        search(wanted, end, size(), (name, index) -> {
            found.add(new Row(index, name));
            rows.hold((long) MeteredRows.ROW_OVERHEAD * found.size(), MeteredRows.ROW_OVERHEAD);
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
        long count = wasSparse && size() <= MAX_MOVED_ITEMS ? size() : Math.min(left, right);
        var moved = new ArrayList<Map.Entry<ByteString, ByteString>>();
        long[] bytes = {0};
        if (count <= MAX_MOVED_ITEMS) {
            from(end).limited(0, count).visit(rows::visit, (name, item) -> {
                bytes[0] += item.size();
                return bytes[0] <= MAX_MOVED_BYTES && moved.add(Map.entry(name, item));
            });
        }
        if (moved.size() < count) {
            moved.clear();
        }
        if (!moved.isEmpty()) {
            long first = end == End.LEFT ? 0 : size() - count;
            moved.forEach(row -> rows.remove(row.getKey()));
            runs.remove(first, first + count);
        }
        tighten();
        Lists.reverse(moved).forEach(row -> push(end, row.getValue()));
    }

    /** Moves both ends inwards to the items that remain. */
    private void tighten() {
        if (size() == 0) {
            tail = head;
        } else {
            head = position(nameAt(0));
            tail = position(nameAt(size() - 1)) + 1;
        }
    }

    private ByteString nameAt(long index) {
        return index < runs.size()
                ? runs.nameAt(index)
                : uncovered().nameAt(rows::visit, index - runs.size(), size() - runs.size());
    }

    static ByteString name(long position) {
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
