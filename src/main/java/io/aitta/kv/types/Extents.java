package io.aitta.kv.types;

import static java.util.Objects.requireNonNull;

import com.google.common.collect.Comparators;
import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.PriorityQueue;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.BiPredicate;
import java.util.function.IntToDoubleFunction;
import java.util.function.ToDoubleBiFunction;
import org.jspecify.annotations.Nullable;

/**
 * A few ranges of row names (<em>extents</em>) that together contain all rows of an index: a sorted set's index by
 * score, or a hash's index by expiry time. An LSM tree steps over tombstones one by one until they are compacted, and a
 * queue leaves a trail of them: before its head, and with priorities or a stuck job also between its members. Iteration
 * seeks from extent to extent, and so never enters these trails.
 */
public final class Extents {
    private static final int MAX_EXTENTS = 4;

    /**
     * The bounds of an extent are row names truncated to this length, because each change of the collection logs all
     * bounds.
     */
    private static final int BOUND_BYTES = 40;

    /** Both bounds are inclusive. */
    private record Extent(ByteString low, ByteString high) {
        ByteString end() {
            return high.size() < BOUND_BYTES
                    ? Elements.after(high)
                    : ByteString.copyFrom(Elements.afterPrefix(high.toByteArray()));
        }
    }

    private final Elements rows;
    private final ToDoubleBiFunction<ByteString, ByteString> distance;

    /** Disjoint and in order. */
    private final List<Extent> extents = new ArrayList<>();

    /** The bounds of the names that this command has removed; null if there are none. */
    private @Nullable Set<ByteString> removed;

    /**
     * @param encoded the result of an earlier {@link #shrink}; empty for a new index
     * @param distance measures the gap between a lower and a higher bound. When there are too many extents, the two
     *     with the narrowest gap are merged
     */
    public Extents(Elements rows, ByteString encoded, ToDoubleBiFunction<ByteString, ByteString> distance) {
        this.rows = rows;
        this.distance = distance;
        for (int at = 0; at < encoded.size(); ) {
            var low = boundAt(encoded, at);
            var high = boundAt(encoded, at + 1 + low.size());
            extents.add(new Extent(low, high));
            at += 2 + low.size() + high.size();
        }
    }

    /** A bound is stored with its length in one byte. */
    private static ByteString boundAt(ByteString encoded, int at) {
        return encoded.substring(at + 1, at + 1 + encoded.byteAt(at));
    }

    /** As {@link Elements#visit}. */
    public void visit(ByteString from, ByteString to, boolean reverse, BiPredicate<ByteString, ByteString> visitor) {
        for (var extent : reverse ? Lists.reverse(extents) : extents) {
            var start = requireNonNull(Comparators.max(from, extent.low(), Elements.ORDER));
            if (rows.visit(start, Comparators.min(to, extent.end(), Elements.ORDER), reverse, visitor)) {
                return;
            }
        }
    }

    public void insert(ByteString name) {
        rows.insert(name, ByteString.EMPTY);
        var bound = bound(name);
        int at = 0;
        while (at < extents.size() && Elements.ORDER.compare(extents.get(at).high(), bound) < 0) {
            at++;
        }
        if (at == extents.size()
                || Elements.ORDER.compare(bound, extents.get(at).low()) < 0) {
            extents.add(at, new Extent(bound, bound));
        }
        if (extents.size() > MAX_EXTENTS) {
            closeNarrowestGap();
        }
    }

    /**
     * Makes the extents of an empty index cover rows that the caller inserts, and leaves out the widest gaps.
     *
     * @param names at least one, in ascending order
     * @param gapBefore the distance between the name at a position and the previous name
     */
    public void cover(List<ByteString> names, IntToDoubleFunction gapBefore) {
        var widest = new PriorityQueue<Integer>(Comparator.comparingDouble(gapBefore::applyAsDouble));
        double narrowest = 0;
        for (int i = 1; i < names.size(); i++) {
            if (gapBefore.applyAsDouble(i) > narrowest && widest.add(i) && widest.size() == MAX_EXTENTS) {
                widest.remove();
                narrowest = gapBefore.applyAsDouble(widest.element());
            }
        }
        var ends = new TreeSet<>(widest);
        ends.add(names.size());
        int first = 0;
        for (int end : ends) {
            extents.add(new Extent(bound(names.get(first)), bound(names.get(end - 1))));
            first = end;
        }
    }

    private void closeNarrowestGap() {
        int narrowest = 0;
        for (int i = 1; i < extents.size() - 1; i++) {
            narrowest = gapAfter(i) <= gapAfter(narrowest) ? i : narrowest;
        }
        var next = extents.remove(narrowest + 1);
        extents.set(narrowest, new Extent(extents.get(narrowest).low(), next.high()));
    }

    private double gapAfter(int index) {
        return distance.applyAsDouble(
                extents.get(index).high(), extents.get(index + 1).low());
    }

    public void remove(ByteString name) {
        rows.remove(name);
        noteRemoval(name);
    }

    private void noteRemoval(ByteString name) {
        if (removed == null) {
            removed = new HashSet<>();
        }
        removed.add(bound(name));
    }

    public void removeConsecutive(List<ByteString> names) {
        rows.deleteRange(names.get(0), Elements.after(names.get(names.size() - 1)), names.size());
        names.forEach(this::noteRemoval);
    }

    /**
     * Shrinks the extents whose first or last row was removed, and returns the encoding of all extents for the
     * collection's metadata.
     */
    public ByteString shrink() {
        var before = List.copyOf(extents);
        extents.clear();
        for (var extent : before) {
            edge(extent, false)
                    .ifPresent(low ->
                            extents.add(new Extent(low, edge(extent, true).orElse(low))));
        }
        int bytes = 0;
        for (var extent : extents) {
            bytes += 2 + extent.low().size() + extent.high().size();
        }
        byte[] encoded = new byte[bytes];
        int at = 0;
        for (var extent : extents) {
            at = writeBound(extent.high(), encoded, writeBound(extent.low(), encoded, at));
        }
        return UnsafeByteOperations.unsafeWrap(encoded);
    }

    private static int writeBound(ByteString bound, byte[] encoded, int at) {
        encoded[at] = (byte) bound.size();
        bound.copyTo(encoded, at + 1);
        return at + 1 + bound.size();
    }

    /**
     * The first name of the index, truncated to {@link #BOUND_BYTES}. Valid only after {@link #shrink}, and the index
     * must not be empty.
     */
    ByteString lowest() {
        return extents.get(0).low();
    }

    /** As {@link #lowest}, for the last name. */
    ByteString highest() {
        return extents.get(extents.size() - 1).high();
    }

    /** The low or high bound of an extent after this command's removals; empty if the extent has no rows left. */
    private Optional<ByteString> edge(Extent extent, boolean isHigh) {
        var bound = isHigh ? extent.high() : extent.low();
        return removed != null && removed.contains(bound)
                ? rows.firstName(extent.low(), extent.end(), isHigh).map(Extents::bound)
                : Optional.of(bound);
    }

    private static ByteString bound(ByteString name) {
        return name.substring(0, Math.min(name.size(), BOUND_BYTES));
    }
}
