package io.aitta.redis.search.query.rows;

import com.google.common.base.Ascii;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.search.query.syntax.Decimals;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.TreeSet;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Consumer;
import java.util.function.DoubleConsumer;
import java.util.function.LongConsumer;
import java.util.function.Supplier;
import java.util.function.ToDoubleFunction;
import org.jspecify.annotations.Nullable;

/** The functions of REDUCE. COUNT_DISTINCTISH and QUANTILE, which Redis estimates, are exact. */
final class Reducers {

    private static final int MAX_SAMPLE = 1000;

    /** Computes one value for one group. */
    interface Reducer {
        void add(Row row);

        Value result();
    }

    interface Factory {
        /** @param memory is told by how many bytes the reducer grows or shrinks */
        Reducer create(LongConsumer memory);
    }

    private final String function;
    private final List<String> arguments;
    private final Columns columns;

    private Reducers(String function, List<String> arguments, Columns columns) {
        this.function = Ascii.toUpperCase(function);
        this.arguments = arguments;
        this.columns = columns;
    }

    static Factory of(String function, List<String> arguments, Columns columns) {
        return new Reducers(function, arguments, columns).parse();
    }

    private Factory parse() {
        return switch (function) {
            case "COUNT" -> count();
            case "SUM" -> statistic(all -> all.count == 0 ? Double.NaN : all.sum);
            case "AVG" -> statistic(all -> all.sum / all.count);
            case "MIN" -> statistic(all -> all.min);
            case "MAX" -> statistic(all -> all.max);
            case "STDDEV" -> statistic(all -> all.count < 2 ? 0 : Math.sqrt(all.squares / (all.count - 1)));
            case "COUNT_DISTINCT", "COUNT_DISTINCTISH" -> distinct(false);
            case "TOLIST" -> distinct(true);
            case "QUANTILE" -> quantile();
            case "RANDOM_SAMPLE" -> sample();
            case "FIRST_VALUE" -> firstValue();
            default -> throw new RedisException("No such reducer: " + function);
        };
    }

    private void requireArguments(Integer... counts) {
        if (!List.of(counts).contains(arguments.size())) {
            throw badArguments("wrong number of arguments");
        }
    }

    private RedisException badArguments(String reason) {
        return new RedisException("Bad arguments for " + function + ": " + reason);
    }

    private Column column(int position) {
        String argument = arguments.get(position);
        String name = argument.startsWith("@") ? argument.substring(1) : argument;
        return columns.find(name)
                .orElseThrow(() -> new RedisException("Property `" + name + "` not present in document or pipeline"));
    }

    private static Reducer reducer(Consumer<Row> add, Supplier<Value> result) {
        return new Reducer() {
            @Override
            public void add(Row row) {
                add.accept(row);
            }

            @Override
            public Value result() {
                return result.get();
            }
        };
    }

    /** Visits a value, or the items of a list. Skips null. */
    private static void forEachItem(@Nullable Value value, Consumer<Value> visitor) {
        if (value instanceof Value.Items list) {
            list.items().forEach(visitor);
        } else if (value != null && value != Value.Null.INSTANCE) {
            visitor.accept(value);
        }
    }

    private static Consumer<Row> numbersOf(Column column, DoubleConsumer visitor) {
        return row -> forEachItem(column.get(row), value -> {
            if (value.isNumber()) {
                visitor.accept(value.toNumber());
            }
        });
    }

    private Factory count() {
        if (!arguments.isEmpty()) {
            throw new RedisException("Count accepts 0 values only");
        }
        return memory -> {
            long[] count = {0};
            return reducer(row -> count[0]++, () -> Value.of((double) count[0]));
        };
    }

    /** Running statistics. The squared deviations from the mean are summed by Welford's method. */
    private static final class Statistics {
        private long count;
        private double sum;
        private double min = Double.POSITIVE_INFINITY;
        private double max = Double.NEGATIVE_INFINITY;
        private double mean;
        private double squares;

        void add(double number) {
            count++;
            sum += number;
            min = Math.min(min, number);
            max = Math.max(max, number);
            double deviation = number - mean;
            mean += deviation / count;
            squares += deviation * (number - mean);
        }
    }

    private Factory statistic(ToDoubleFunction<Statistics> result) {
        requireArguments(1);
        var column = column(0);
        return memory -> {
            var all = new Statistics();
            return reducer(numbersOf(column, all::add), () -> Value.of(result.applyAsDouble(all)));
        };
    }

    private Factory distinct(boolean lists) {
        requireArguments(1);
        var column = column(0);
        return memory -> {
            Set<Value> seen = new TreeSet<>(Value::compare);
            Consumer<Value> add = value -> memory.accept(seen.add(value) ? Value.BYTES + value.heapBytes() : 0);
            return reducer(
                    row -> {
                        var value = column.get(row);
                        if (!lists && value instanceof Value.Items) {
                            add.accept(value);
                        } else {
                            forEachItem(value, add);
                        }
                    },
                    () -> lists ? new Value.Items(List.copyOf(seen)) : Value.of(seen.size()));
        };
    }

    private static final class Quantile {
        private final LongConsumer memory;
        private double[] numbers = new double[2];
        private int size;

        Quantile(LongConsumer memory) {
            this.memory = memory;
        }

        void add(double number) {
            if (size == numbers.length) {
                memory.accept(2L * Double.BYTES * size);
                numbers = Arrays.copyOf(numbers, 2 * size);
            }
            numbers[size++] = number;
        }

        /** By the nearest rank. */
        Value at(double share) {
            Arrays.sort(numbers, 0, size);
            return Value.of(size == 0 ? Double.NaN : numbers[Math.max(0, (int) Math.ceil(share * size) - 1)]);
        }
    }

    /** A third argument sets the accuracy of Redis's estimate. */
    private Factory quantile() {
        requireArguments(2, 3);
        var column = column(0);
        double share = Decimals.parse(arguments.get(1));
        if (!(share >= 0 && share <= 1)) {
            throw new RedisException("Percentage must be between 0.0 and 1.0");
        }
        return memory -> {
            var quantile = new Quantile(memory);
            return reducer(numbersOf(column, quantile::add), () -> quantile.at(share));
        };
    }

    private Factory sample() {
        requireArguments(2);
        var column = column(0);
        double size = Decimals.parse(arguments.get(1));
        if (!(size >= 0 && size <= MAX_SAMPLE && size == Math.rint(size))) {
            throw badArguments("the sample size must be an integer from 0 to " + MAX_SAMPLE);
        }
        long seed = ThreadLocalRandom.current().nextLong();
        return memory -> {
            var reservoir = new ArrayList<Value>();
            long[] seen = {0};
            return reducer(
                    row -> {
                        var value = column.get(row);
                        if (value == null) {
                            return;
                        }
                        // Each pass over the rows must draw the same sample.
                        long place = new SplittableRandom(seed + (++seen[0] << Integer.SIZE) + value.hashCode())
                                .nextLong(seen[0]);
                        if (reservoir.size() < size) {
                            memory.accept(value.heapBytes());
                            reservoir.add(value);
                        } else if (place < size) {
                            memory.accept(value.heapBytes()
                                    - reservoir.set((int) place, value).heapBytes());
                        }
                    },
                    () -> new Value.Items(reservoir));
        };
    }

    /** {@code FIRST_VALUE property [BY property [ASC | DESC]]}. */
    private Factory firstValue() {
        requireArguments(1, 3, 4);
        var column = column(0);
        boolean descends = arguments.size() == 4 && arguments.get(3).equalsIgnoreCase("DESC");
        if ((arguments.size() > 1 && !arguments.get(1).equalsIgnoreCase("BY"))
                || (arguments.size() == 4 && !descends && !arguments.get(3).equalsIgnoreCase("ASC"))) {
            throw badArguments("expected a property, BY, a property, and ASC or DESC");
        }
        var keys = arguments.size() == 1 ? List.<Sorter.Key>of() : List.of(new Sorter.Key(column(2), descends, false));
        return memory -> {
            var best = new ArrayList<RankedRow>(1);
            Consumer<Row> add = row -> {
                var ranked = new RankedRow(row, keys);
                if (best.isEmpty()) {
                    memory.accept(Value.BYTES + ranked.retain());
                    best.add(ranked);
                } else if (RankedRow.compare(ranked, best.get(0)) < 0) {
                    memory.accept(ranked.retain() - best.set(0, ranked).bytes());
                }
            };
            return reducer(add, () -> {
                var value = column.get(best.get(0).row);
                return value == null ? Value.Null.INSTANCE : value;
            });
        };
    }
}
