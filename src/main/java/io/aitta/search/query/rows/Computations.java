package io.aitta.search.query.rows;

import io.aitta.search.fields.QueryBudget;
import java.util.function.Consumer;

/** The stages APPLY and FILTER. */
public final class Computations {

    private Computations() {}

    public static Stage apply(String expression, String name, Columns columns, QueryBudget budget) {
        var scratch = new Scratch(budget);
        var parsed = ExpressionParser.parse(expression, columns, scratch);
        int slot = columns.addComputed(name);
        return (row, next) -> {
            row.set(slot, parsed.of(row));
            next.accept(row);
            scratch.release();
        };
    }

    public static Stage filter(String expression, Columns columns, QueryBudget budget) {
        var scratch = new Scratch(budget);
        var parsed = ExpressionParser.parse(expression, columns, scratch);
        return new Stage() {
            private long removed;

            @Override
            public void accept(Row row, Consumer<Row> next) {
                boolean passes = parsed.of(row).isTrue();
                scratch.release();
                if (passes) {
                    next.accept(row);
                } else {
                    removed++;
                }
            }

            @Override
            public long total(long before) {
                return before - removed;
            }
        };
    }
}
