package io.aitta.kv.types;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.kv.rows.RowLayout;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.random.RandomGenerator;

/**
 * Draws a random row of a large collection that has no index by rank, with a few hundred seeks.
 *
 * <p>Halving the range of names again and again makes a binary tree whose leaves are the rows. The tree is not balanced, so
 * a random path would favor the rows near its root. An attempt therefore follows a few paths, level by level. When it has no
 * spare path for a branch, it chooses one half at random, and doubles that half's weight. The expected weight of every row is
 * then 1 (Knuth, "Estimating the Efficiency of Backtrack Programs", 1975).
 *
 * <p>The attempt lays the weights of the rows that it meets end to end, and returns the row at a random point below twice
 * the number of rows, or none. So all rows are equally likely, as long as the weights add up to no more than that. They
 * rarely do, unless the tree is very uneven. Even then, no row is drawn more than five times as often as it should be, if
 * the caller chooses uniformly after all attempts have failed.
 */
final class RowSampler {
    /** The number of paths that an attempt follows. */
    private static final int PATHS = 8;

    /** The number of attempts for one draw. Half of the attempts find a row, so one draw in 256 fails. */
    private static final int ATTEMPTS = 8;

    /** A node of the tree: the rows from {@code first} to {@code last}, both of which exist and are included. */
    private record Range(ByteString first, ByteString last, double weight) {}

    private final Elements rows;
    private final Range all;
    private final long count;
    private final RandomGenerator random;

    /**
     * @param end rows with this name or a later one are not drawn
     * @param count the number of rows before {@code end}; at least 2
     */
    RowSampler(Elements rows, ByteString end, long count, RandomGenerator random) {
        this.rows = rows;
        this.count = count;
        this.random = random;
        all = new Range(firstIn(ByteString.EMPTY, end), lastIn(ByteString.EMPTY, end), 1);
    }

    /** The name of a row that the predicate accepts; empty if all attempts have failed. */
    Optional<ByteString> draw(Predicate<ByteString> isEligible) {
        for (int i = 0; i < ATTEMPTS; i++) {
            var name = attempt().filter(isEligible);
            if (name.isPresent()) {
                return name;
            }
        }
        return Optional.empty();
    }

    private Optional<ByteString> attempt() {
        double remaining = random.nextDouble(2.0 * count);
        for (var level = List.of(all); !level.isEmpty(); ) {
            var next = new ArrayList<Range>();
            int sparePaths = PATHS - level.size();
            for (var range : level) {
                var branches = new ArrayList<Range>(2);
                for (var half : halves(range)) {
                    if (!half.first().equals(half.last())) {
                        branches.add(half);
                    } else if ((remaining -= half.weight()) < 0) {
                        return Optional.of(half.first());
                    }
                }
                if (branches.size() < 2 || sparePaths-- > 0) {
                    next.addAll(branches);
                } else {
                    var chosen = branches.get(random.nextInt(2));
                    next.add(new Range(chosen.first(), chosen.last(), 2 * chosen.weight()));
                }
            }
            level = next;
        }
        return Optional.empty();
    }

    private List<Range> halves(Range range) {
        var middle = UnsafeByteOperations.unsafeWrap(
                RowLayout.between(range.first().toByteArray(), range.last().toByteArray()));
        return List.of(
                new Range(range.first(), lastIn(range.first(), middle), range.weight()),
                new Range(firstIn(middle, Elements.after(range.last())), range.last(), range.weight()));
    }

    private ByteString firstIn(ByteString from, ByteString to) {
        return rows.firstName(from, to, false).orElseThrow();
    }

    private ByteString lastIn(ByteString from, ByteString to) {
        return rows.firstName(from, to, true).orElseThrow();
    }
}
