package io.aitta.redis.types;

import com.google.common.collect.Lists;
import com.google.common.math.IntMath;
import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.kv.rows.BigEndian;
import io.aitta.kv.types.Elements;
import io.aitta.kv.types.Window;
import java.math.RoundingMode;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.function.BiPredicate;
import org.jspecify.annotations.Nullable;

/**
 * Translates between the names in the index of a sorted set and their ranks, in logarithmic time. It is a counted B+
 * tree. An inner node is a row with the lower bound and the count of each child. A leaf is only such a range of the
 * index, in which a rank is found by walking. A small set is one leaf, and has neither nodes nor metadata.
 *
 * <p>Counts are always exact, and sizes only affect speed. So leaves are split when the command saves, as far as its read
 * budget allows, and otherwise by a later command.
 *
 * <p>Nodes are freed when they are empty, and never merged (Sen and Tarjan, "Deletion Without Rebalancing in Multiway
 * Search Trees"). The range of a freed leaf becomes the end of the leaf before it. Walks start at the beginning of a leaf
 * and stop at its last row, so they do not step over those tombstones.
 */
final class RankTree {
    /**
     * @param leafRows a leaf with more rows is split into leaves of half this size. A set that shrinks to half this
     *     size drops its tree
     * @param fanOut the maximum number of children, at least 3. Each write logs the nodes on its path
     * @param boundBytes the maximum size of a bound. Names that share a prefix of this length cannot be separated, so
     *     they stay in one leaf, however large it gets
     */
    record Shape(int leafRows, int fanOut, int boundBytes) {
        static final Shape DEFAULT = new Shape(128, 32, 256);
    }

    /**
     * The part of the sorted set's metadata that describes the tree. The {@code lastId} is the highest node id assigned
     * so far.
     *
     * @param nodes the number of inner nodes, each of which is a row
     * @param rootId the id of the root; 0 if there are no inner nodes
     */
    record Summary(long nodes, long rootId, long lastId) {
        private static final Summary NONE = new Summary(0, 0, 0);

        /**
         * The first byte of an encoded summary. A set without a tree has only its {@link io.aitta.kv.types.Extents} in the metadata, and
         * their encoding never begins with this byte.
         */
        private static final byte MARKER = 0;

        private static final int NUMBER_BYTES = 6;

        static Summary of(ByteString metadata) {
            return metadata.isEmpty() || metadata.byteAt(0) != MARKER
                    ? NONE
                    : new Summary(number(metadata, 0), number(metadata, 1), number(metadata, 2));
        }

        private static long number(ByteString metadata, int index) {
            return BigEndian.decode(metadata, 1 + index * NUMBER_BYTES, NUMBER_BYTES);
        }

        int bytes() {
            return nodes == 0 ? 0 : 1 + 3 * NUMBER_BYTES;
        }

        ByteString encode() {
            if (nodes == 0) {
                return ByteString.EMPTY;
            }
            byte[] encoded = new byte[bytes()];
            encoded[0] = MARKER;
            BigEndian.write(nodes, NUMBER_BYTES, encoded, 1);
            BigEndian.write(rootId, NUMBER_BYTES, encoded, 1 + NUMBER_BYTES);
            BigEndian.write(lastId, NUMBER_BYTES, encoded, 1 + 2 * NUMBER_BYTES);
            return UnsafeByteOperations.unsafeWrap(encoded);
        }
    }

    /** The prefix of the row names of inner nodes. */
    static final ByteString NODE = ByteString.copyFromUtf8("j");

    /** A subtree, which covers a range of index names. The range ends where the range of the next subtree begins. */
    static final class Node {
        /**
         * The inclusive lower bound of the range. It is ignored for a first child, whose range begins where its
         * parent's begins.
         */
        ByteString low;

        long count;

        /** The id in the row name of an inner node; 0 for a leaf, which has no row. */
        final long id;

        /**
         * For a large leaf that could not be split: how many insertions must pass before the next attempt. The delay
         * amortizes the cost of walking the leaf.
         */
        long splitDelay;

        /** The children of an inner node; null until {@link RankTree#children} has read them, and for a leaf. */
        private @Nullable RankChildren children;

        /** The node's row as it was last read or written; null if neither has happened. */
        private @Nullable ByteString stored;

        boolean isChanged;

        Node(ByteString low, long count, long id) {
            this.low = low;
            this.count = count;
            this.id = id;
        }

        boolean isLeaf() {
            return id == 0;
        }
    }

    /**
     * A node, its range of names from {@code from} to {@code to} (exclusive), and the number of names before that
     * range.
     */
    private record Subtree(Node node, ByteString from, ByteString to, long before) {}

    private final Elements rows;
    private final Window.Rows index;
    private final Window all;
    private final Shape shape;

    private Node root;
    private long nodes;
    private long lastId;

    /**
     * @param all a window that contains all names of the index
     * @param size the number of names in the index
     */
    RankTree(Elements rows, Window.Rows index, Window all, long size, Summary summary, Shape shape) {
        this.rows = rows;
        this.index = index;
        this.all = all;
        this.shape = shape;
        root = new Node(all.from(), size, summary.rootId());
        nodes = summary.nodes();
        lastId = summary.lastId();
    }

    Node root() {
        return root;
    }

    /** The number of names. */
    long size() {
        return root.count;
    }

    // ---- reading ------------------------------------------------------------------------------------------------

    /** The number of index names that sort before {@code name}, which need not be in the index. */
    long rank(ByteString name) {
        return Elements.ORDER.compare(name, all.to()) >= 0 ? size() : rank(leafOf(name), name);
    }

    private long rank(Subtree leaf, ByteString name) {
        return leaf.before() + walk(leaf.from(), name, leaf.node().count);
    }

    /** The number of names from {@code from} to {@code to} (exclusive). */
    long count(ByteString from, ByteString to) {
        if (Elements.ORDER.compare(from, to) >= 0) {
            return 0;
        }
        var leaf = leafOf(from);
        return Elements.ORDER.compare(to, leaf.to()) <= 0
                ? walk(from, to, leaf.node().count)
                : rank(to) - rank(leaf, from);
    }

    /**
     * The index name at a rank.
     *
     * @param rank from 0 to {@link #size} (exclusive)
     */
    ByteString nameAt(long rank) {
        var leaf = rootPlace();
        while (!leaf.node().isLeaf()) {
            var children = children(leaf.node());
            int at = 0;
            for (long end = leaf.before() + children.countOf(0); end <= rank; end += children.countOf(at)) {
                at++;
            }
            leaf = child(leaf, at);
        }
        return Window.between(leaf.from(), all.to()).nameAt(index, rank - leaf.before(), size() - leaf.before());
    }

    /**
     * Returns an equivalent window that is cheap to visit: a large offset is resolved through the tree into a starting
     * name.
     */
    Window seek(Window window) {
        if (window.offset() <= shape.leafRows() / 2 || window.limit() == 0 || root.isLeaf()) {
            return window;
        } else if (window.offset() >= size()) {
            return Window.EMPTY;
        }
        long first = window.reverse() ? rank(window.to()) - 1 - window.offset() : rank(window.from()) + window.offset();
        return first < 0 || first >= size() ? Window.EMPTY : window.beginningAt(nameAt(first), window.limit());
    }

    private long walk(ByteString from, ByteString to, long atMost) {
        long[] count = {0};
        if (atMost > 0) {
            index.visit(from, to, false, (name, empty) -> ++count[0] < atMost);
        }
        return count[0];
    }

    private Subtree leafOf(ByteString name) {
        var leaf = rootPlace();
        while (!leaf.node().isLeaf()) {
            leaf = child(leaf, children(leaf.node()).childWith(name));
        }
        return leaf;
    }

    private Subtree rootPlace() {
        return new Subtree(root, all.from(), all.to(), 0);
    }

    private Subtree child(Subtree parent, int at) {
        var children = children(parent.node());
        long before = parent.before();
        for (int i = 0; i < at; i++) {
            before += children.countOf(i);
        }
        return new Subtree(
                children.get(at),
                at == 0 ? parent.from() : children.get(at).low,
                at == children.size() - 1 ? parent.to() : children.get(at + 1).low,
                before);
    }

    // ---- writing ------------------------------------------------------------------------------------------------

    /** @param change 1 for a name that is added to the index, -1 for one that is removed */
    void add(ByteString name, int change) {
        for (var node = root; ; node = children(node).get(children(node).childWith(name))) {
            node.count += change;
            node.isChanged = true;
            if (node.isLeaf()) {
                node.splitDelay = Math.min(node.count, Math.max(0, node.splitDelay - (change > 0 ? 1 : 0)));
                return;
            }
        }
    }

    /**
     * Like {@link #add} for all names of an empty tree. It reads only the names at which a leaf begins or ends.
     *
     * @param names in ascending order
     */
    void fill(List<ByteString> names) {
        List<Node> level = new ArrayList<>();
        var low = all.from();
        int first = 0;
        for (int cut = shape.leafRows() / 2; cut < names.size(); cut += shape.leafRows() / 2) {
            int length = commonBytes(names.get(cut - 1), names.get(cut)) + 1;
            if (length <= shape.boundBytes()) {
                level.add(new Node(low, cut - first, 0));
                low = names.get(cut).substring(0, length);
                first = cut;
            }
        }
        level.add(new Node(low, names.size() - first, 0));
        level.forEach(leaf -> leaf.isChanged = true);
        while (level.size() > 1) {
            level = parentsOf(level);
        }
        root = level.get(0);
    }

    /** Forgets all names and nodes. The caller deletes their rows. */
    void clear() {
        root = new Node(all.from(), 0, 0);
        nodes = 0;
        lastId = 0;
    }

    /** Restores the tree's shape, and writes the nodes that have changed. */
    Summary save() {
        if (root.isChanged && size() <= shape.leafRows() / 2) {
            free(root);
            root = new Node(all.from(), size(), 0);
            lastId = 0;
        } else if (root.isChanged) {
            var level = reshape(rootPlace());
            while (level.size() > 1 || isLargeLeaf(level.get(0))) {
                level = parentsOf(level);
            }
            root = level.get(0);
            // Collapse roots that have one child. A large leaf keeps its parent, because the parent's row stores the
            // leaf's splitDelay.
            while (!root.isLeaf()
                    && children(root).size() == 1
                    && !isLargeLeaf(children(root).get(0))) {
                delete(root);
                root = children(root).get(0);
            }
            write(root);
        }
        return new Summary(nodes, root.id, lastId);
    }

    private boolean isLargeLeaf(Node node) {
        return node.isLeaf() && node.count > shape.leafRows();
    }

    /**
     * Restores the shape of a changed subtree, and returns the nodes that replace it: none if it is empty, and several
     * if it was split.
     */
    private List<Node> reshape(Subtree place) {
        var node = place.node();
        if (node.count == 0) {
            free(node);
            return List.of();
        } else if (node.isLeaf()) {
            return isLargeLeaf(node) && node.splitDelay == 0 && rows.mayReadMore()
                    ? new LeafSplit(node).run(place)
                    : List.of(node);
        }
        var oldChildren = children(node);
        var replacements = new HashMap<Integer, List<Node>>();
        for (int i = 0; i < oldChildren.size(); i++) {
            if (oldChildren.isChanged(i)) {
                var reshaped = reshape(child(place, i));
                if (reshaped.size() != 1 || reshaped.get(0) != oldChildren.get(i)) {
                    replacements.put(i, reshaped);
                }
            }
        }
        var children = oldChildren.replacing(replacements);
        if (children.size() > shape.fanOut()) {
            delete(node);
            return parentsOf(children);
        }
        node.children = children;
        node.low = children.get(0).low;
        return List.of(node);
    }

    private List<Node> parentsOf(List<Node> level) {
        int count = IntMath.divide(level.size(), shape.fanOut(), RoundingMode.UP);
        var parents = new ArrayList<Node>(count);
        for (var children : Lists.partition(level, IntMath.divide(level.size(), count, RoundingMode.UP))) {
            var parent = new Node(
                    children.get(0).low,
                    children.stream().mapToLong(child -> child.count).sum(),
                    ++lastId);
            parent.children = RankChildren.of(children);
            parent.isChanged = true;
            parents.add(parent);
        }
        return parents;
    }

    /**
     * Splits a large leaf by walking its names and cutting new leaves off its beginning, until the remainder is small
     * enough.
     */
    private final class LeafSplit implements BiPredicate<ByteString, ByteString> {
        private final List<Node> leaves = new ArrayList<>();
        private Node rest;

        /** The number of names that were visited since the last cut. {@link #previous} is the last visited name. */
        private long walked;

        private ByteString previous = ByteString.EMPTY;

        LeafSplit(Node leaf) {
            rest = leaf;
        }

        List<Node> run(Subtree place) {
            index.visit(place.from(), place.to(), false, this);
            leaves.add(rest);
            for (var leaf : leaves) {
                // Delay the next attempt for a leaf that is still large. The exception is a remainder that was not
                // walked at all: its split has only stopped at the read budget.
                leaf.splitDelay = isLargeLeaf(leaf) && (leaf != rest || walked > 0) ? leaf.count : 0;
            }
            return leaves;
        }

        @Override
        public boolean test(ByteString name, ByteString empty) {
            boolean mayContinue = rows.mayReadMore();
            if (walked >= (mayContinue ? shape.leafRows() / 2 : 1)) {
                int length = commonBytes(previous, name) + 1;
                if (length <= shape.boundBytes()) {
                    leaves.add(new Node(rest.low, walked, 0));
                    rest = new Node(name.substring(0, length), rest.count - walked, 0);
                    walked = 0;
                    if (!mayContinue || !isLargeLeaf(rest)) {
                        return false;
                    }
                }
            }
            previous = name;
            return ++walked < rest.count && mayContinue;
        }
    }

    private int commonBytes(ByteString lower, ByteString higher) {
        int length = 0;
        while (length < Math.min(lower.size(), shape.boundBytes()) && lower.byteAt(length) == higher.byteAt(length)) {
            length++;
        }
        return length;
    }

    // ---- rows ---------------------------------------------------------------------------------------------------

    /** The children of an inner node, which are read from its row on first use. */
    RankChildren children(Node parent) {
        if (parent.children == null) {
            parent.stored = rows.get(name(parent)).orElseThrow();
            parent.children = RankChildren.decode(parent.stored, shape.fanOut());
        }
        return parent.children;
    }

    private void write(Node node) {
        if (node.isChanged && !node.isLeaf()) {
            var children = children(node);
            for (int i = 0; i < children.size(); i++) {
                if (children.isChanged(i)) {
                    write(children.get(i));
                }
            }
            var row = children.encode();
            if (node.stored == null) {
                rows.insert(name(node), row);
                nodes++;
            } else if (!row.equals(node.stored)) {
                rows.update(name(node), row);
            }
            node.stored = row;
        }
        node.isChanged = false;
    }

    private void free(Node node) {
        if (!node.isLeaf()) {
            children(node).forEach(this::free);
            delete(node);
        }
    }

    private void delete(Node node) {
        if (node.stored != null) {
            rows.remove(name(node));
            nodes--;
        }
    }

    private static ByteString name(Node node) {
        return NODE.concat(BigEndian.encode(node.id, Summary.NUMBER_BYTES));
    }
}
