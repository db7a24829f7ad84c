package io.aitta.redis.search.query;

import io.aitta.redis.search.query.match.Hits;
import io.aitta.redis.search.query.match.Matches;
import io.aitta.redis.search.query.rows.Column;
import io.aitta.redis.search.query.rows.Columns;
import io.aitta.redis.search.query.rows.Row;
import io.aitta.redis.search.query.rows.Rows;
import io.aitta.redis.search.query.rows.Stage;
import io.aitta.redis.search.query.rows.Value;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** Passes the hits of a query through stages. */
final class Pipeline {

    static final Column SCORE = row -> Value.of(row.hit().score());

    private Pipeline() {}

    /** @param index into {@link Matches#distanceNames} */
    static Column distance(int index) {
        return row -> Double.isNaN(row.hit().distance(index))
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
        var rows = open(matches.hits(needsScores), 0, stages);
        for (Row row; (row = rows.next()) != null; ) {
            output.accept(row);
        }
        return rows.total();
    }

    /** @param knownHits the number of hits, if the total is needed before all have been read; otherwise 0 */
    static Rows open(Hits hits, long knownHits, List<Stage> stages) {
        Rows rows = new Rows() {
            private long count;

            @Override
            public @Nullable Row next() {
                var hit = hits.next();
                if (hit == null) {
                    return null;
                }
                count++;
                return new Row(hit);
            }

            @Override
            public void rewind() {
                count = 0;
                hits.rewind();
            }

            @Override
            public long total() {
                return Math.max(knownHits, count);
            }

            @Override
            public void shrinkTo(long bytes) {}
        };
        for (var stage : stages) {
            rows = stage.over(rows);
        }
        return rows;
    }
}
