package io.aitta.redis.search.query.rows;

import io.aitta.redis.commands.RedisException;
import io.aitta.redis.search.fields.QueryBudget;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The stage GROUPBY. A row whose value is a list joins the group of each item, and a row without a value joins the
 * group of null. Groups leave in the order of their values, which is the same on all replicas.
 */
public final class Grouper implements Stage {

    /** The heap size of a group, and what each reducer adds. */
    private static final int GROUP_BYTES = 160;

    private static final int REDUCER_BYTES = 96;

    /** Ends the name of a property that only this class uses. */
    private static final String SHOWN = "\0shown";

    /** A REDUCE clause. */
    public record Reduction(String function, List<String> arguments, String name) {}

    private final QueryBudget budget;
    private final List<Column> keys = new ArrayList<>();
    private final List<Reducers.Factory> reducers = new ArrayList<>();

    /** @param columns are replaced by those of the groups */
    public Grouper(List<String> names, List<Reduction> clauses, Columns columns, QueryBudget budget) {
        this.budget = budget;
        var reductions = withShownValues(names, clauses, columns);
        for (String name : names) {
            keys.add(columns.find(name).orElseThrow(() -> new RedisException("No such property `" + name + "`")));
        }
        reductions.forEach(each -> reducers.add(Reducers.of(each.function(), each.arguments(), columns)));
        columns.startGroups();
        var outputs = new ArrayList<>(names);
        reductions.forEach(each -> outputs.add(each.name()));
        for (String name : outputs) {
            if (columns.has(name)) {
                throw new RedisException("Property `" + name + "` specified more than once");
            }
            columns.addComputed(name);
        }
        names.stream()
                .filter(name -> columns.has(name + SHOWN))
                .forEach(name -> columns.showInstead(name, name + SHOWN));
    }

    /** In dialect 3, rows are grouped by the first value of a JSON path, and a group shows all values of its first row. */
    private static List<Reduction> withShownValues(List<String> names, List<Reduction> clauses, Columns columns) {
        var all = new ArrayList<>(clauses);
        for (String name : names) {
            if (columns.find(name).orElse(null) instanceof Column.Shown column) {
                columns.put(name + SHOWN, column.inReply());
                all.add(new Reduction("FIRST_VALUE", List.of("@" + name + SHOWN), name + SHOWN));
            }
        }
        return all;
    }

    @Override
    public Rows over(Rows input) {
        return new Groups(input);
    }

    private final class Group {
        private final Value.Items key;
        private final Window<Value.Items, Group> window;
        private final List<Reducers.Reducer> states;
        private long bytes;

        Group(Value.Items key, Window<Value.Items, Group> window) {
            this.key = key;
            this.window = window;
            hold(GROUP_BYTES + key.heapBytes() + (long) REDUCER_BYTES * reducers.size());
            states =
                    reducers.stream().map(factory -> factory.create(this::hold)).toList();
        }

        private void hold(long more) {
            bytes += more;
            window.hold(more);
        }
    }

    private final class Groups implements Rows {
        private final Window<Value.Items, Group> window;

        /** The most groups that were known at any time. */
        private long total;

        Groups(Rows input) {
            window = new Window<>(input, Value::compare, group -> group.bytes, Long.MAX_VALUE, budget);
        }

        private void collect(Row row) {
            var values = new Value[keys.size()];
            for (int i = 0; i < values.length; i++) {
                var value = keys.get(i).get(row);
                values[i] = value == null ? Value.Null.INSTANCE : value;
            }
            join(row, values, 0);
        }

        /** Replaces each list from {@code first} on by each of its items, one at a time. */
        private void join(Row row, Value[] values, int first) {
            for (int i = first; i < values.length; i++) {
                if (values[i] instanceof Value.Items list) {
                    for (var item : list.items().isEmpty() ? List.of(Value.Null.INSTANCE) : list.items()) {
                        budget.checkTime();
                        values[i] = item;
                        join(row, values, i);
                    }
                    values[i] = list;
                    return;
                }
            }
            var group = window.find(new Value.Items(List.of(values)), key -> new Group(key, window));
            if (group != null) {
                group.states.forEach(reducer -> reducer.add(row));
                window.evict();
            }
        }

        @Override
        public @Nullable Row next() {
            var group = window.take(this::collect);
            if (group == null) {
                return null;
            }
            total = Math.max(total, window.seen());
            var row = new Row(null);
            int slot = 0;
            for (var value : group.key.items()) {
                row.set(slot++, value);
            }
            for (var reducer : group.states) {
                row.set(slot++, reducer.result());
            }
            row.setSequence(window.takenCount());
            return row;
        }

        @Override
        public long total() {
            return total;
        }

        @Override
        public void rewind() {
            window.rewind();
        }

        @Override
        public void shrinkTo(long bytes) {
            window.shrinkTo(bytes);
        }
    }
}
