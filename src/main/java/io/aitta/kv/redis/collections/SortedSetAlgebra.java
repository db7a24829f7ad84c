package io.aitta.kv.redis.collections;

import static io.aitta.kv.redis.DataCommand.Access.GROW;
import static io.aitta.kv.redis.DataCommand.Access.READ;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.kv.redis.DataCommand.Action;
import io.aitta.kv.redis.DataCommand.Definition;
import io.aitta.kv.redis.Invocation;
import io.aitta.kv.redis.Keys;
import io.aitta.kv.redis.Numbers;
import io.aitta.kv.redis.RedisException;
import io.aitta.kv.redis.Registry;
import io.aitta.kv.redis.Replies;
import io.aitta.kv.rows.ValueTypes;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.Rejected;
import io.aitta.kv.types.Elements;
import io.aitta.kv.types.SortedSetValue;
import io.aitta.kv.types.SortedSetValue.Entry;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.ValueType;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.function.DoubleBinaryOperator;
import java.util.function.Function;
import java.util.function.Predicate;

/** Unions, intersections and differences of sorted sets. A set counts as a sorted set whose scores are all 1. */
public final class SortedSetAlgebra implements Action {
    private static final List<DoubleBinaryOperator> AGGREGATES =
            List.of((one, other) -> zeroIfNan(one + other), Math::min, Math::max);

    private enum Operator {
        INTERSECTION(KeyspaceEvent.ZINTERSTORE),
        DIFFERENCE(KeyspaceEvent.ZDIFFSTORE),
        UNION(KeyspaceEvent.ZUNIONSTORE);

        final KeyspaceEvent storeEvent;

        Operator(KeyspaceEvent storeEvent) {
            this.storeEvent = storeEvent;
        }
    }

    private enum Output {
        REPLY,
        STORE,
        COUNT
    }

    private record Operand(
            long size, double weight, Function<ByteString, Optional<Double>> score, Consumer<Predicate<Entry>> visit) {}

    private final Invocation call;
    private final Operator operator;
    private final Output output;
    private final int firstKey;
    private final double[] weights;

    private DoubleBinaryOperator aggregate = AGGREGATES.get(0);

    /**
     * Whether the call has AGGREGATE COUNT. A member's score is then the sum of the weights of the sets that contain
     * it.
     */
    private boolean ignoresScores;

    private boolean withScores;
    private long limit;

    public static void register(Registry registry) {
        Map.of("zinter", Operator.INTERSECTION, "zdiff", Operator.DIFFERENCE, "zunion", Operator.UNION)
                .forEach((name, operator) -> {
                    registry.add(name, -3, READ, Keys.counted(1), of(operator, Output.REPLY));
                    registry.add(name + "store", -4, GROW, Keys.ONE.and(Keys.counted(2)), of(operator, Output.STORE));
                });
        registry.add("zintercard", -3, READ, Keys.counted(1), of(Operator.INTERSECTION, Output.COUNT));
    }

    private static Definition of(Operator operator, Output output) {
        return call -> new SortedSetAlgebra(call, operator, output);
    }

    private SortedSetAlgebra(Invocation call, Operator operator, Output output) {
        this.call = call;
        this.operator = operator;
        this.output = output;
        firstKey = output == Output.STORE ? 3 : 2;
        long count = call.integer(firstKey - 1);
        if (count < 1) {
            throw new RedisException("ERR at least 1 input key is needed for '" + call.text(0) + "' command");
        } else if (count > call.size() - firstKey) {
            throw RedisException.syntax();
        }
        weights = new double[(int) count];
        Arrays.fill(weights, 1);
        if (output == Output.COUNT) {
            limit = SetCommands.limit(call, firstKey + weights.length);
        } else {
            readOptions();
        }
    }

    private void readOptions() {
        boolean aggregates = operator != Operator.DIFFERENCE;
        for (int i = firstKey + weights.length; i < call.size(); i++) {
            String option = call.word(i);
            if (aggregates && option.equals("WEIGHTS") && i + weights.length < call.size()) {
                for (int key = 0; key < weights.length; key++) {
                    weights[key] = Numbers.score(call.bytes(++i), "ERR weight value is not a float");
                }
            } else if (aggregates && option.equals("AGGREGATE") && call.hasAfter(i)) {
                ignoresScores = call.word(++i).equals("COUNT");
                aggregate = AGGREGATES.get(ignoresScores ? 0 : call.choice(i, "SUM", "MIN", "MAX"));
            } else if (output == Output.REPLY && option.equals("WITHSCORES")) {
                withScores = true;
            } else {
                throw RedisException.syntax();
            }
        }
    }

    @Override
    public RedisReply run(KeySpace keys) throws Rejected {
        var operands = new ArrayList<Operand>();
        for (int i = 0; i < weights.length; i++) {
            operands.add(open(keys, firstKey + i, weights[i]));
        }
        if (operator != Operator.DIFFERENCE) {
            operands.sort(Comparator.comparingLong(Operand::size));
        }
        if (output == Output.COUNT) {
            long[] count = {0};
            operands.get(0)
                    .visit()
                    .accept(entry -> scoreInResult(entry, operands).isEmpty() || ++count[0] != limit);
            return Replies.integer(count[0]);
        }
        var entries = combine(operands).entrySet().stream()
                .map(scored -> new Entry(scored.getKey(), scored.getValue()))
                .sorted(Entry.ORDER);
        if (output == Output.REPLY) {
            var reply = withScores ? Replies.pairs() : Replies.array();
            entries.forEach(entry -> reply.addAllElements(List.of(SortedSetCommands.elements(entry, withScores))));
            return reply.build();
        }
        var result = new SortedSetValue(call.replace(keys, 1, ValueType.VALUE_TYPE_SORTED_SET));
        entries.forEach(result::insert);
        result.save(operator.storeEvent);
        return Replies.integer(result.size());
    }

    private Operand open(KeySpace keys, int position, double weight) throws Rejected {
        call.holdOperand(keys, position);
        if (keys.get(call.bytes(position)).map(ValueTypes::of).orElse(null) == ValueType.VALUE_TYPE_SET) {
            var set = SetCommands.open(call, keys, position);
            return new Operand(
                    set.size(),
                    weight,
                    member -> set.contains(member) ? Optional.of(1.0) : Optional.empty(),
                    visitor -> set.visit(ByteString.EMPTY, member -> visitor.test(new Entry(member, 1))));
        }
        var set = SortedSetCommands.open(call, keys, position);
        return new Operand(set.size(), weight, set::score, visitor -> set.visit(SortedSetValue.ALL, visitor));
    }

    private Map<ByteString, Double> combine(List<Operand> operands) {
        var scores = new TreeMap<ByteString, Double>(Elements.ORDER);
        for (var group : operator == Operator.UNION ? Lists.partition(operands, 1) : List.of(operands)) {
            group.get(0).visit().accept(entry -> {
                var member = entry.member();
                scoreInResult(entry, group)
                        .ifPresent(score -> scores.merge(
                                scores.containsKey(member) ? member : call.hold(member),
                                score,
                                aggregate::applyAsDouble));
                return true;
            });
        }
        return scores;
    }

    private double weighted(double score, Operand operand) {
        return ignoresScores ? operand.weight() : score * operand.weight();
    }

    /**
     * Returns the aggregated score of a member of the first operand, which is looked up in the other operands; empty if
     * the member is not in the result.
     */
    private Optional<Double> scoreInResult(Entry entry, List<Operand> operands) {
        double score = zeroIfNan(weighted(entry.score(), operands.get(0)));
        for (var other : operands.subList(1, operands.size())) {
            var found = other.score().apply(entry.member());
            if (found.isPresent() == (operator == Operator.DIFFERENCE)) {
                return Optional.empty();
            } else if (found.isPresent()) {
                double next = aggregate.applyAsDouble(score, weighted(found.get(), other));
                score = Double.isNaN(next) ? score : next;
            }
        }
        return Optional.of(score);
    }

    private static double zeroIfNan(double score) {
        return Double.isNaN(score) ? 0 : score;
    }
}
