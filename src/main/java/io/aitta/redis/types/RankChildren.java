package io.aitta.redis.types;

import static com.google.common.base.Preconditions.checkState;
import static com.google.protobuf.CodedOutputStream.computeUInt64SizeNoTag;
import static com.google.protobuf.CodedOutputStream.encodeZigZag64;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedInputStream;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.kv.rows.RowCodec;
import io.aitta.kv.types.Elements;
import io.aitta.redis.types.RankTree.Node;
import java.util.AbstractList;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * The children of an inner node of a {@link RankTree}, and the node's row. For each child, the row has the length of the
 * lower bound, that bound, the count, and either the id of an inner node or the negated split delay of a leaf. Numbers are
 * protobuf varints, and the last one is in ZigZag encoding.
 *
 * <p>A command needs one or two children of each node on its path. So a child becomes a {@link Node} only when {@link #get}
 * asks for it. From then on that object counts, and the other children are searched and copied as bytes.
 */
final class RankChildren extends AbstractList<Node> {
    private static final String MALFORMED = "a node of a sorted set's rank tree does not decode";

    private final byte[] row;

    /** Where each child begins in {@link #row}, followed by the end of the last child. */
    private final int[] offsets;

    /** Null for a child that is only in {@link #row}. */
    private final @Nullable Node[] nodes;

    private RankChildren(byte[] row, int[] offsets, @Nullable Node[] nodes) {
        this.row = row;
        this.offsets = offsets;
        this.nodes = nodes;
    }

    static RankChildren of(List<Node> children) {
        return new RankChildren(new byte[0], new int[children.size() + 1], children.toArray(Node[]::new));
    }

    /** @throws IllegalStateException if the row is malformed */
    static RankChildren decode(ByteString stored, int expectedSize) {
        byte[] row = stored.toByteArray();
        int[] offsets = new int[expectedSize + 1];
        int size = 0;
        for (int at = 0; at < row.length; offsets[size] = at) {
            at = afterNumber(row, afterNumber(row, afterLow(row, at)));
            if (++size == offsets.length) {
                offsets = Arrays.copyOf(offsets, 2 * size);
            }
        }
        return new RankChildren(row, offsets, new Node[size]);
    }

    @Override
    public int size() {
        return nodes.length;
    }

    @Override
    public Node get(int index) {
        var node = nodes[index];
        if (node == null) {
            int lowAt = afterNumber(row, offsets[index]);
            int countAt = afterLow(row, offsets[index]);
            long idOrDelay = CodedInputStream.decodeZigZag64(number(row, afterNumber(row, countAt)));
            var low = UnsafeByteOperations.unsafeWrap(row, lowAt, countAt - lowAt);
            node = new Node(low, number(row, countAt), Math.max(0, idOrDelay));
            node.splitDelay = Math.max(0, -idOrDelay);
            nodes[index] = node;
        }
        return node;
    }

    long countOf(int index) {
        var node = nodes[index];
        return node != null ? node.count : number(row, afterLow(row, offsets[index]));
    }

    boolean isChanged(int index) {
        var node = nodes[index];
        return node != null && node.isChanged;
    }

    /** The index of the child whose range has a name. */
    int childWith(ByteString name) {
        int first = 0;
        for (int last = size() - 1; first < last; ) {
            int middle = (first + last + 1) / 2;
            if (compareLow(middle, name) <= 0) {
                first = middle;
            } else {
                last = middle - 1;
            }
        }
        return first;
    }

    private int compareLow(int index, ByteString name) {
        var node = nodes[index];
        if (node != null) {
            return Elements.ORDER.compare(node.low, name);
        }
        int lowAt = afterNumber(row, offsets[index]);
        int length = (int) number(row, offsets[index]);
        for (int i = 0; i < Math.min(length, name.size()); i++) {
            if (row[lowAt + i] != name.byteAt(i)) {
                return Byte.compareUnsigned(row[lowAt + i], name.byteAt(i));
            }
        }
        return Integer.compare(length, name.size());
    }

    /** @param replacements for some indexes, the nodes that take the place of that child: any number */
    RankChildren replacing(Map<Integer, List<Node>> replacements) {
        if (replacements.isEmpty()) {
            return this;
        }
        var children = new ArrayList<Node>();
        for (int i = 0; i < size(); i++) {
            children.addAll(replacements.getOrDefault(i, List.of(get(i))));
        }
        return of(children);
    }

    ByteString encode() {
        int bytes = 0;
        for (int i = 0; i < size(); i++) {
            var node = nodes[i];
            bytes += node == null ? offsets[i + 1] - offsets[i] : encodedSize(node);
        }
        byte[] next = new byte[bytes];
        for (int i = 0, at = 0; i < size(); i++) {
            var node = nodes[i];
            if (node == null) {
                System.arraycopy(row, offsets[i], next, at, offsets[i + 1] - offsets[i]);
                at += offsets[i + 1] - offsets[i];
            } else {
                at = RowCodec.writeVarint(next, at, node.low.size());
                node.low.copyTo(next, at);
                at = RowCodec.writeVarint(next, at + node.low.size(), node.count);
                at = RowCodec.writeVarint(next, at, idOrDelayOf(node));
            }
        }
        return UnsafeByteOperations.unsafeWrap(next);
    }

    private static int encodedSize(Node node) {
        return computeUInt64SizeNoTag(node.low.size())
                + node.low.size()
                + computeUInt64SizeNoTag(node.count)
                + computeUInt64SizeNoTag(idOrDelayOf(node));
    }

    private static long idOrDelayOf(Node node) {
        return encodeZigZag64(node.isLeaf() ? -node.splitDelay : node.id);
    }

    // ---- reading the bytes --------------------------------------------------------------------------------------

    private static int afterLow(byte[] row, int childAt) {
        int lowAt = afterNumber(row, childAt);
        long length = number(row, childAt);
        checkState(length >= 0 && length <= row.length - lowAt, MALFORMED);
        return lowAt + (int) length;
    }

    private static int afterNumber(byte[] row, int offset) {
        int at = offset;
        while (at < row.length && row[at] < 0) {
            at++;
        }
        checkState(at < row.length, MALFORMED);
        return at + 1;
    }

    /** {@link #afterNumber} must have accepted the offset. */
    private static long number(byte[] row, int offset) {
        long number = 0;
        for (int at = offset, shift = 0; ; at++, shift += 7) {
            number |= (row[at] & 0x7fL) << shift;
            if (row[at] >= 0) {
                return number;
            }
        }
    }
}
