package io.aitta.redis.search.query.match;

import io.aitta.redis.search.query.syntax.Node.Proximity;
import java.io.IOException;
import java.util.Arrays;
import java.util.List;

/**
 * Evaluates a part of a query for the documents of one segment, in ascending order. The other methods are about the
 * document of the latest call of {@link #matches}, which must have returned true.
 */
interface Matcher {

    boolean matches(int doc) throws IOException;

    /** @param norm see {@link Scorer#norm} */
    default double score(Scorer scorer, double norm) throws IOException {
        return 0;
    }

    /** How far apart the parts of the query are in the document: at least 1. */
    default int spread(DistancePenalty spread) throws IOException {
        return 1;
    }

    /** Adds the positions of the matching words. */
    default void addPositions(Positions positions) throws IOException {}

    /** An intersection. Children without words, such as a numeric range, have no part in its proximity. */
    final class All implements Matcher {
        private final List<Matcher> children;
        private final Proximity proximity;

        /** One for each child; empty if the proximity does not matter. */
        private final List<Positions> positions;

        All(List<Matcher> children, Proximity proximity, List<Positions> positions) {
            this.children = children;
            this.proximity = proximity;
            this.positions = positions;
        }

        @Override
        public boolean matches(int doc) throws IOException {
            for (var child : children) {
                if (!child.matches(doc)) {
                    return false;
                }
            }
            for (int i = 0; i < positions.size(); i++) {
                positions.get(i).clear();
                children.get(i).addPositions(positions.get(i));
            }
            return positions.isEmpty() || Positions.areClose(positions, proximity);
        }

        @Override
        public double score(Scorer scorer, double norm) throws IOException {
            double sum = 0;
            for (var child : children) {
                sum += child.score(scorer, norm);
            }
            return sum;
        }

        @Override
        public int spread(DistancePenalty spread) throws IOException {
            return spread.of(children);
        }

        @Override
        public void addPositions(Positions all) throws IOException {
            for (var child : children) {
                child.addPositions(all);
            }
        }
    }

    /** A union. Only the children that match contribute scores and positions. */
    final class Any implements Matcher {
        private final List<Matcher> children;
        private final boolean matchesAlways;
        private final double weight;
        private final Matcher[] matching;
        private int count;

        Any(List<Matcher> children, boolean matchesAlways, double weight) {
            this.children = children;
            this.matchesAlways = matchesAlways;
            this.weight = weight;
            this.matching = new Matcher[children.size()];
        }

        @Override
        public boolean matches(int doc) throws IOException {
            count = 0;
            for (var child : children) {
                if (child.matches(doc)) {
                    matching[count++] = child;
                }
            }
            return matchesAlways || count > 0;
        }

        @Override
        public double score(Scorer scorer, double norm) throws IOException {
            double sum = 0;
            for (int i = 0; i < count; i++) {
                double score = matching[i].score(scorer, norm);
                sum = scorer == Scorer.DISMAX ? Math.max(sum, score) : sum + score;
            }
            return weight * sum;
        }

        @Override
        public int spread(DistancePenalty spread) throws IOException {
            // A union of one child only gives that child a weight, or makes it optional.
            return children.size() == 1 && count == 1
                    ? matching[0].spread(spread)
                    : spread.of(Arrays.asList(matching).subList(0, count));
        }

        @Override
        public void addPositions(Positions positions) throws IOException {
            for (int i = 0; i < count; i++) {
                matching[i].addPositions(positions);
            }
        }
    }
}
