package io.aitta.redis.search.query.syntax;

import io.aitta.redis.commands.RedisException;
import io.aitta.redis.search.schema.SchemaField;

/** One end of a numeric range. */
public record Bound(double value, boolean isExclusive) {

    /** Reads {@code 5}, {@code (5} or {@code -inf}. */
    public static Bound parse(String text) {
        boolean isExclusive = text.startsWith("(");
        double value = Decimals.parse(text.substring(isExclusive ? 1 : 0));
        if (Double.isNaN(value)) {
            throw new RedisException("Bad range: " + text);
        }
        return new Bound(value, isExclusive);
    }

    public static Node range(SchemaField field, Bound lower, Bound upper) {
        boolean isEmpty =
                lower.value > upper.value || (lower.value == upper.value && (lower.isExclusive || upper.isExclusive));
        return isEmpty
                ? Node.Constant.NONE
                : new Node.Range(
                        field,
                        lower.isExclusive ? Math.nextUp(lower.value) : lower.value,
                        upper.isExclusive ? Math.nextDown(upper.value) : upper.value);
    }
}
