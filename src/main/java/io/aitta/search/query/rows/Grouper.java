package io.aitta.search.query.rows;

import io.aitta.kv.redis.RedisException;
import io.aitta.search.fields.QueryBudget;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * The stage GROUPBY. A row whose value is a list joins the group of each item, and a row without a value joins the
 * group of null. Groups leave in the order of their values, which is the same on all replicas.
 */
public final class Grouper implements Stage {

    /** The heap size of a group, and what each reducer adds. */
    private static final int GROUP_BYTES = 128;

    private static final int REDUCER_BYTES = 96;

    /** A REDUCE clause. */
    public record Reduction(String function, List<String> arguments, String name) {}

    private final QueryBudget budget;
    private final List<Column> keys = new ArrayList<>();
    private final List<Supplier<Reducers.Reducer>> reducers = new ArrayList<>();
    private final Map<Value.Items, List<Reducers.Reducer>> groups = new TreeMap<>(Value::compare);

    /** @param columns are replaced by those of the groups */
    public Grouper(List<String> names, List<Reduction> reductions, Columns columns, QueryBudget budget) {
        this.budget = budget;
        for (String name : names) {
            keys.add(columns.find(name).orElseThrow(() -> new RedisException("No such property `" + name + "`")));
        }
        reductions.forEach(each -> reducers.add(Reducers.of(each.function(), each.arguments(), columns, budget)));
        columns.startGroups();
        var outputs = new ArrayList<>(names);
        reductions.forEach(each -> outputs.add(each.name()));
        for (String name : outputs) {
            if (columns.has(name)) {
                throw new RedisException("Property `" + name + "` specified more than once");
            }
            columns.addComputed(name);
        }
    }

    @Override
    public void accept(Row row, Consumer<Row> next) {
        var values = new Value[keys.size()];
        for (int i = 0; i < values.length; i++) {
            var value = keys.get(i).get(row);
            values[i] = value == null ? Value.Null.INSTANCE : value;
        }
        join(row, values, 0);
    }

    /** Replaces each list from {@code first} on by each of its items in turn. */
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
        groups.computeIfAbsent(new Value.Items(List.of(values)), this::newGroup).forEach(reducer -> reducer.add(row));
    }

    private List<Reducers.Reducer> newGroup(Value.Items key) {
        budget.hold(GROUP_BYTES + key.heapBytes() + (long) REDUCER_BYTES * reducers.size());
        return reducers.stream().map(Supplier::get).toList();
    }

    @Override
    public void finish(Consumer<Row> next) {
        long place = 0;
        for (var group : groups.entrySet()) {
            budget.checkTime();
            var row = new Row(null);
            int slot = 0;
            for (var value : group.getKey().items()) {
                row.set(slot++, value);
            }
            for (var reducer : group.getValue()) {
                row.set(slot++, reducer.result());
            }
            row.setSequence(++place);
            next.accept(row);
        }
    }

    @Override
    public long total(long before) {
        return groups.size();
    }
}
