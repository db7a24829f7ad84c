package io.aitta.redis.types;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedInputStream;
import com.google.protobuf.CodedOutputStream;
import io.aitta.kv.rows.BigEndian;
import io.aitta.kv.types.Elements;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Translates the indexes of a list into the names of its rows, without reading an item. The names are kept as <em>runs</em> of
 * consecutive positions, so their size depends on the edits in the middle of the list, and not on its length.
 *
 * <p>The runs are the leaves of a counted B+ tree. The root is part of the list's metadata, so a list with a few runs has no further
 * rows. Every other node is a row. As in {@link RankTree}, nodes are freed when they are empty, and never merged.
 *
 * <p>A node is encoded as its children. Each child is three protobuf values without tags: its number of items, the id of a node or 0,
 * and the first name of a run or nothing. The metadata has the number of node rows and the highest id before the root.
 */
final class ListRuns {
    /** The prefix of the row names of nodes, which sort after all positions. */
    static final ByteString NODE = ByteString.copyFromUtf8("j");

    private static final int ID_BYTES = 6;

    /** A node of this size has 32 runs with integer positions, or 64 nodes. Each write logs the nodes on its path. */
    private static final int MAX_NODE_BYTES = 512;

    private static final int MAX_ROOT_BYTES = 128;

    /** What is counted for a child in addition to the name of a run. */
    private static final int CHILD_BYTES = 8;

    /** A run or a node. */
    private static final class Part {
        /** The name of a run's first item; empty for a node. Invariant: a run that begins with a fraction has one item. */
        final ByteString first;

        long count;

        /** The id in the row name of a node; 0 if there is no such row yet. */
        long id;

        /** Null for a run, and for a node whose row has not been read. */
        @Nullable
        List<Part> children;

        boolean isChanged;

        Part(ByteString first, long count) {
            this.first = first;
            this.count = count;
        }

        static Part nodeOf(List<Part> children) {
            var node = new Part(ByteString.EMPTY, 0);
            node.setChildren(children);
            return node;
        }

        void setChildren(List<Part> next) {
            children = next;
            isChanged = true;
            count = 0;
            for (var child : next) {
                count += child.count;
            }
        }

        boolean isRun() {
            return !first.isEmpty();
        }

        ByteString nameAt(long offset) {
            return offset == 0 ? first : ListValue.name(ListValue.position(first) + offset);
        }

        boolean isInteger() {
            return first.size() == Long.BYTES;
        }

        boolean isContinuedBy(Part next) {
            return isInteger()
                    && next.isInteger()
                    && ListValue.position(first) + count == ListValue.position(next.first);
        }
    }

    private final Elements rows;
    private final Part root;
    private long nodeRows;
    private long lastId;

    /** @param encoded the result of an earlier {@link #save}; empty for no runs */
    ListRuns(Elements rows, ByteString encoded) {
        this.rows = rows;
        if (encoded.isEmpty()) {
            root = Part.nodeOf(List.of());
        } else {
            nodeRows = nodeRowsIn(encoded);
            lastId = BigEndian.decode(encoded, ID_BYTES, ID_BYTES);
            root = Part.nodeOf(decode(encoded.substring(2 * ID_BYTES)));
        }
    }

    /** @param encoded as in the constructor */
    static long nodeRowsIn(ByteString encoded) {
        return encoded.isEmpty() ? 0 : BigEndian.decode(encoded, 0, ID_BYTES);
    }

    /** The number of the list's rows that are nodes. */
    long nodeRows() {
        return nodeRows;
    }

    /** The number of items in all runs. */
    long size() {
        return root.count;
    }

    /** Whether all positions are consecutive integers. */
    boolean isOneRun() {
        var parts = children(root);
        return parts.size() == 1 && parts.get(0).isInteger();
    }

    /** @param index from 0 to {@link #size} (exclusive) */
    ByteString nameAt(long index) {
        long offset = index;
        var part = root;
        while (!part.isRun()) {
            var parts = children(part);
            int at = 0;
            while (offset >= parts.get(at).count) {
                offset -= parts.get(at++).count;
            }
            part = parts.get(at);
        }
        return part.nameAt(offset);
    }

    // ---- writing ------------------------------------------------------------------------------------------------

    /** Inserts a run before the item at an index, or at the end if the index is {@link #size}. */
    void insert(long index, ByteString first, long count) {
        insert(root, index, new Part(first, count));
        reshapeRoot();
    }

    private void insert(Part node, long index, Part run) {
        var parts = children(node);
        var next = new ArrayList<Part>(parts.size() + 2);
        if (parts.isEmpty()) {
            next.add(run);
        }
        long offset = index;
        for (var part : parts) {
            if (offset < 0 || offset > part.count) {
                addJoined(next, part);
                offset -= part.count;
                continue;
            }
            if (part.isRun()) {
                addSlice(next, part, 0, offset);
                addJoined(next, run);
                addSlice(next, part, offset, part.count);
            } else {
                insert(part, offset, run);
                addSplit(next, part);
            }
            offset = -1;
        }
        node.setChildren(next);
    }

    /** Removes the indexes from {@code from} to {@code to} (exclusive). Those beyond {@link #size} are ignored. */
    void remove(long from, long to) {
        remove(root, from, to);
        reshapeRoot();
    }

    private void remove(Part node, long from, long to) {
        var parts = children(node);
        var next = new ArrayList<Part>(parts.size() + 1);
        long end = 0;
        for (var part : parts) {
            long begin = end;
            end += part.count;
            if (end <= from || begin >= to) {
                next.add(part);
            } else if (part.isRun()) {
                addSlice(next, part, 0, from - begin);
                addSlice(next, part, to - begin, part.count);
            } else if (from <= begin && end <= to) {
                free(part);
            } else {
                remove(part, from - begin, to - begin);
                addSplit(next, part);
            }
        }
        node.setChildren(next);
    }

    /** Adds the items of a run from {@code from} to {@code to} (exclusive), if there are any. */
    private static void addSlice(List<Part> parts, Part run, long from, long to) {
        if (from < to) {
            addJoined(parts, new Part(run.nameAt(from), to - from));
        }
    }

    private static void addJoined(List<Part> parts, Part next) {
        var last = parts.isEmpty() ? null : parts.get(parts.size() - 1);
        if (last != null && last.isContinuedBy(next)) {
            last.count += next.count;
        } else {
            parts.add(next);
        }
    }

    /** Adds a changed node, in two halves if it has become too large. */
    private void addSplit(List<Part> parts, Part node) {
        var all = children(node);
        parts.add(node);
        if (all.size() > 1 && bytesOf(all) > MAX_NODE_BYTES) {
            node.setChildren(List.copyOf(all.subList(0, all.size() / 2)));
            parts.add(Part.nodeOf(List.copyOf(all.subList(all.size() / 2, all.size()))));
        }
    }

    private void reshapeRoot() {
        var parts = children(root);
        if (bytesOf(parts) > MAX_ROOT_BYTES) {
            root.setChildren(List.of(Part.nodeOf(parts)));
            return;
        }
        while (parts.size() == 1 && !parts.get(0).isRun() && bytesOf(children(parts.get(0))) <= MAX_ROOT_BYTES / 2) {
            delete(parts.get(0));
            parts = children(parts.get(0));
            root.setChildren(parts);
        }
    }

    private static int bytesOf(List<Part> parts) {
        int bytes = 0;
        for (var part : parts) {
            bytes += CHILD_BYTES + part.first.size();
        }
        return bytes;
    }

    // ---- rows ---------------------------------------------------------------------------------------------------

    /** Writes the nodes that have changed, and returns the bytes for the list's metadata. */
    ByteString save() {
        var encodedRoot = write(children(root));
        return BigEndian.encode(nodeRows, ID_BYTES)
                .concat(BigEndian.encode(lastId, ID_BYTES))
                .concat(encodedRoot);
    }

    private ByteString write(List<Part> parts) {
        for (var part : parts) {
            if (part.isChanged) {
                var row = write(requireNonNull(part.children));
                if (part.id == 0) {
                    part.id = ++lastId;
                    nodeRows++;
                    rows.insert(name(part), row);
                } else {
                    rows.update(name(part), row);
                }
            }
        }
        return encode(parts);
    }

    private List<Part> children(Part node) {
        if (node.children == null) {
            node.children = decode(rows.get(name(node)).orElseThrow());
        }
        return node.children;
    }

    private void free(Part part) {
        if (!part.isRun()) {
            children(part).forEach(this::free);
            delete(part);
        }
    }

    private void delete(Part node) {
        if (node.id != 0) {
            rows.remove(name(node));
            nodeRows--;
        }
    }

    private static ByteString name(Part node) {
        return NODE.concat(BigEndian.encode(node.id, ID_BYTES));
    }

    private static ByteString encode(List<Part> parts) {
        var bytes = ByteString.newOutput();
        var out = CodedOutputStream.newInstance(bytes, MAX_NODE_BYTES);
        try {
            for (var part : parts) {
                out.writeUInt64NoTag(part.count);
                out.writeUInt64NoTag(part.id);
                out.writeBytesNoTag(part.first);
            }
            out.flush();
        } catch (IOException impossible) {
            throw new UncheckedIOException(impossible);
        }
        return bytes.toByteString();
    }

    private List<Part> decode(ByteString encoded) {
        var parts = new ArrayList<Part>();
        CodedInputStream in = encoded.newCodedInput();
        try {
            while (!in.isAtEnd()) {
                long count = in.readUInt64();
                long id = in.readUInt64();
                var part = new Part(in.readBytes(), count);
                part.id = id;
                parts.add(part);
            }
        } catch (IOException malformed) {
            throw new IllegalStateException("a node of a list's runs does not decode", malformed);
        }
        return parts;
    }
}
