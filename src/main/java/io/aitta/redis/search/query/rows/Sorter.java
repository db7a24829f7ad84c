package io.aitta.redis.search.query.rows;

import io.aitta.redis.search.fields.QueryBudget;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * The stage for SORTBY and LIMIT. It keeps only the best rows up to the end of the page. Rows without a value come
 * last in both directions. Rows of equal rank keep their order, or reverse it if the last key descends, as in Redis.
 */
public final class Sorter implements Stage {

    public static final long UNLIMITED = Long.MAX_VALUE;

    /** @param reversesTies whether rows of equal rank are reversed if this is the last key */
    public record Key(Column column, boolean descends, boolean reversesTies) {
        public Key(Column column, boolean descends) {
            this(column, descends, descends);
        }
    }

    private final QueryBudget budget;
    private final List<Key> keys = new ArrayList<>();
    private long offset;
    private long count = UNLIMITED;

    public Sorter(QueryBudget budget) {
        this.budget = budget;
    }

    /** Must be called before {@link #over}, like {@link #limit}. */
    public void addKey(Key key) {
        keys.add(key);
    }

    public boolean hasKeys() {
        return !keys.isEmpty();
    }

    public boolean isLimited() {
        return count != UNLIMITED;
    }

    /** The sum of the arguments must not overflow. */
    public void limit(long first, long rows) {
        offset = first;
        count = rows;
    }

    @Override
    public Rows over(Rows input) {
        var window = new Window<RankedRow, RankedRow>(
                input, RankedRow::compare, RankedRow::bytes, count == 0 ? 0 : offset + count, budget);
        return new Rows() {
            @Override
            public @Nullable Row next() {
                for (RankedRow ranked; (ranked = window.take(this::collect)) != null; ) {
                    if (window.takenCount() > offset) {
                        ranked.row.setSequence(window.takenCount());
                        return ranked.row;
                    }
                }
                return null;
            }

            private void collect(Row row) {
                var ranked = window.find(new RankedRow(row, keys), Function.identity());
                if (ranked != null) {
                    window.hold(ranked.retain());
                    window.evict();
                }
            }

            @Override
            public long total() {
                return input.total();
            }

            @Override
            public void rewind() {
                window.rewind();
            }

            @Override
            public void shrinkTo(long bytes) {
                window.shrinkTo(bytes);
            }
        };
    }
}
