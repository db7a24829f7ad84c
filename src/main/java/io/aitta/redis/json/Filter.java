package io.aitta.redis.json;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.protobuf.ByteString;
import io.aitta.redis.json.JsonPath.Match;
import io.aitta.redis.json.JsonValue.Type;
import java.util.Arrays;
import java.util.List;
import java.util.OptionalInt;
import java.util.function.BiPredicate;
import java.util.function.IntPredicate;
import java.util.function.Predicate;

/** The condition in {@code [?condition]}. A comparison holds if it holds for any of the values that its paths select. */
@FunctionalInterface
interface Filter {
    Filter ALL = (current, root) -> true;

    boolean accepts(JsonValue current, JsonValue root);

    /** A side of a comparison. */
    sealed interface Term {
        boolean anyValue(JsonValue current, JsonValue root, Predicate<JsonValue> test);
    }

    /** A path from {@code $} or from {@code @}. */
    record Query(boolean isFromRoot, List<Selector> selectors) implements Term {
        @Override
        public boolean anyValue(JsonValue current, JsonValue root, Predicate<JsonValue> test) {
            var start = new Match(isFromRoot ? root : current, null, 0);
            return JsonPath.anyMatch(selectors, 0, start, root, match -> test.test(match.value()));
        }
    }

    /** @param text the canonical text of a scalar */
    record Constant(ByteString text) implements Term {
        @Override
        public boolean anyValue(JsonValue current, JsonValue root, Predicate<JsonValue> test) {
            root.budget().scan(text.size());
            return test.test(value());
        }

        /** The value is dropped after one comparison, so its memory is not charged. */
        JsonValue value() {
            return JsonValue.ofCanonical(text, JsonBudget.unlimited());
        }
    }

    static Filter allOf(List<Filter> parts) {
        return parts.size() == 1
                ? parts.get(0)
                : (current, root) -> parts.stream().allMatch(part -> part.accepts(current, root));
    }

    static Filter anyOf(List<Filter> parts) {
        return parts.size() == 1
                ? parts.get(0)
                : (current, root) -> parts.stream().anyMatch(part -> part.accepts(current, root));
    }

    static Filter exists(Term term) {
        return (current, root) -> term.anyValue(current, root, value -> true);
    }

    static Filter equal(Term left, Term right) {
        return pairs(left, right, (one, other) -> one.isEqual(other, ordered(order -> order == 0)));
    }

    /** Unlike the other comparisons, this one holds if a side selects nothing. */
    static Filter notEqual(Term left, Term right) {
        var equal = equal(left, right);
        return (current, root) -> !equal.accepts(current, root);
    }

    /** @param holds tests the sign of the comparison of the left side with the right side */
    static Filter order(Term left, Term right, IntPredicate holds) {
        return pairs(left, right, ordered(holds));
    }

    static Filter matches(Term subject, Term pattern) {
        if (pattern instanceof Constant constant && constant.value().type() == Type.STRING) {
            // Only checks the expression. A path does not keep the program, which may be thousands of times its size.
            String source = constant.value().asString();
            Regex.check(source);
            return (current, root) ->
                    subject.anyValue(current, root, root.budget().regex(source)::isFoundIn);
        }
        return (current, root) -> pattern.anyValue(current, root, text -> {
            if (text.type() != Type.STRING) {
                return false;
            }
            return subject.anyValue(current, root, root.budget().regex(text.asString())::isFoundIn);
        });
    }

    private static Filter pairs(Term left, Term right, BiPredicate<JsonValue, JsonValue> test) {
        return (current, root) ->
                left.anyValue(current, root, one -> right.anyValue(current, root, other -> test.test(one, other)));
    }

    private static BiPredicate<JsonValue, JsonValue> ordered(IntPredicate holds) {
        return (one, other) -> {
            var order = compare(one, other);
            return order.isPresent() && holds.test(order.getAsInt());
        };
    }

    /** Empty for containers, and for values of different types. Strings are in the order of their code points. */
    private static OptionalInt compare(JsonValue one, JsonValue other) {
        if (one.isLong() && other.isLong()) {
            return OptionalInt.of(Long.compare(one.asLong(), other.asLong()));
        } else if (one.isNumeric() && other.isNumeric()) {
            // Adding zero turns -0 into 0.
            return OptionalInt.of(Double.compare(one.asDouble() + 0.0, other.asDouble() + 0.0));
        } else if (one.isContainer() || one.type() != other.type()) {
            return OptionalInt.empty();
        }
        return OptionalInt.of(Arrays.compareUnsigned(
                one.asString().getBytes(UTF_8), other.asString().getBytes(UTF_8)));
    }
}
