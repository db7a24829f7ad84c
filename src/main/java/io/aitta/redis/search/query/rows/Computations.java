package io.aitta.redis.search.query.rows;

import io.aitta.redis.search.fields.QueryBudget;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/** The stages APPLY and FILTER. */
public final class Computations {
    private Computations() {}

    public static Stage apply(String expression, String name, Columns columns, QueryBudget budget) {
        var scratch = new Scratch(budget);
        var parsed = ExpressionParser.parse(expression, columns, scratch);
        int slot = columns.addComputed(name);
        return input -> new Filtered(input, scratch, row -> {
            row.set(slot, parsed.of(row));
            return true;
        });
    }

    public static Stage filter(String expression, Columns columns, QueryBudget budget) {
        var scratch = new Scratch(budget);
        var parsed = ExpressionParser.parse(expression, columns, scratch);
        return input -> new Filtered(input, scratch, row -> {
            boolean passes = parsed.of(row).isTrue();
            scratch.release();
            return passes;
        });
    }

    /** The rows for which a computation returns true. */
    private static final class Filtered implements Rows {
        private final Rows input;
        private final Scratch scratch;
        private final Predicate<Row> computation;
        private long removed;

        Filtered(Rows input, Scratch scratch, Predicate<Row> computation) {
            this.input = input;
            this.scratch = scratch;
            this.computation = computation;
        }

        @Override
        public @Nullable Row next() {
            scratch.release();
            for (Row row; (row = input.next()) != null; removed++) {
                if (computation.test(row)) {
                    return row;
                }
            }
            return null;
        }

        @Override
        public void rewind() {
            removed = 0;
            input.rewind();
        }

        @Override
        public long total() {
            return input.total() - removed;
        }

        @Override
        public void shrinkTo(long bytes) {
            input.shrinkTo(bytes);
        }
    }
}
