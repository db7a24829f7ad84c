package io.aitta.search.query;

import io.aitta.search.query.match.Matches;
import io.aitta.search.query.rows.Column;
import io.aitta.search.query.rows.Columns;
import io.aitta.search.query.rows.Row;
import io.aitta.search.query.rows.Stage;
import io.aitta.search.query.rows.Value;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.function.Consumer;

/** Passes the hits of a query through stages. */
final class Pipeline {

    static final Column SCORE = row -> Value.of(row.hit().score());

    private Pipeline() {}

    /** @param index into {@link Matches#distanceNames} */
    static Column distance(int index) {
        return row -> Float.isNaN(row.hit().distance(index))
                ? null
                : Value.of(row.hit().distance(index));
    }

    static void addDistances(Matches matches, Columns columns) {
        var names = matches.distanceNames();
        for (int i = 0; i < names.size(); i++) {
            columns.put(names.get(i), distance(i));
        }
    }

    /** Returns the number of results that the reply reports. */
    static long run(Matches matches, boolean needsScores, List<Stage> stages, Consumer<Row> output) {
        List<Consumer<Row>> inputs = new ArrayList<>(List.of(output));
        for (int i = stages.size() - 1; i >= 0; i--) {
            var stage = stages.get(i);
            var next = inputs.get(inputs.size() - 1);
            inputs.add(row -> stage.accept(row, next));
        }
        Collections.reverse(inputs);
        var first = inputs.get(0);
        long total = matches.forEach(needsScores, hit -> first.accept(new Row(hit)));
        for (int i = 0; i < stages.size(); i++) {
            stages.get(i).finish(inputs.get(i + 1));
            total = stages.get(i).total(total);
        }
        return total;
    }
}
