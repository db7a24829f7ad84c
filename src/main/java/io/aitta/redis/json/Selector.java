package io.aitta.redis.json;

import io.aitta.redis.json.JsonPath.Match;
import java.util.List;
import java.util.function.Predicate;

/** One step of a {@link JsonPath}. */
sealed interface Selector {
    /** Passes what this step selects in {@code at} to a test, in order, and stops as soon as the test returns true. */
    boolean anyMatch(Match at, JsonValue root, Predicate<Match> test);

    /** Whether the step is one name or one index. */
    default boolean isStatic() {
        return false;
    }

    /** As in Redis, a negative index counts from the end, and stops at the first element. */
    private static int position(long index, int size) {
        return (int) (index < 0 ? Math.max(0, index + size) : Math.min(index, size));
    }

    /** {@code .name} or {@code ['a','b']}. */
    record Names(List<String> names) implements Selector {
        @Override
        public boolean anyMatch(Match at, JsonValue root, Predicate<Match> test) {
            for (String name : names) {
                root.budget().step();
                var member = at.value().members().get(name);
                if (member != null && test.test(at.child(member))) {
                    return true;
                }
            }
            return false;
        }

        @Override
        public boolean isStatic() {
            return names.size() == 1;
        }
    }

    /** {@code [0,-1]}. */
    record Indexes(List<Long> indexes) implements Selector {
        @Override
        public boolean anyMatch(Match at, JsonValue root, Predicate<Match> test) {
            var elements = at.value().elements();
            for (long index : indexes) {
                root.budget().step();
                int position = position(index, elements.size());
                if (position < elements.size() && test.test(at.child(elements.get(position)))) {
                    return true;
                }
            }
            return false;
        }

        @Override
        public boolean isStatic() {
            return indexes.size() == 1;
        }
    }

    /** {@code [start:end:step]}, without the element at {@code end}. The step is positive. */
    record Slice(long start, long end, int step) implements Selector {
        @Override
        public boolean anyMatch(Match at, JsonValue root, Predicate<Match> test) {
            var elements = at.value().elements();
            for (long i = position(start, elements.size()); i < position(end, elements.size()); i += step) {
                if (test.test(at.child(elements.get((int) i)))) {
                    return true;
                }
            }
            return false;
        }
    }

    /** {@code [?filter]}, or {@code *} with a filter that accepts everything. */
    record Children(Filter filter) implements Selector {
        @Override
        public boolean anyMatch(Match at, JsonValue root, Predicate<Match> test) {
            for (var child : at.value().children()) {
                if (filter.accepts(child, root) && test.test(at.child(child))) {
                    return true;
                }
            }
            return false;
        }
    }

    /** {@code ..}: the value itself, and then the containers below it. Another selector always follows. */
    record Descendants() implements Selector {
        @Override
        public boolean anyMatch(Match at, JsonValue root, Predicate<Match> test) {
            if (test.test(at)) {
                return true;
            }
            for (var child : at.value().children()) {
                root.budget().step();
                if (child.isContainer() && anyMatch(at.child(child), root, test)) {
                    return true;
                }
            }
            return false;
        }
    }
}
