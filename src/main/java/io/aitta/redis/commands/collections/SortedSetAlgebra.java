package io.aitta.redis.commands.collections;

import static io.aitta.redis.commands.DataCommand.Access.GROW;
import static io.aitta.redis.commands.DataCommand.Access.READ;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.kv.rows.ValueTypes;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.Rejected;
import io.aitta.kv.types.Elements;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.ValueType;
import io.aitta.redis.commands.DataCommand.Action;
import io.aitta.redis.commands.DataCommand.Definition;
import io.aitta.redis.commands.Invocation;
import io.aitta.redis.commands.Keys;
import io.aitta.redis.commands.Numbers;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Registry;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.types.SetValue;
import io.aitta.redis.types.SortedSetValue;
import io.aitta.redis.types.SortedSetValue.Entry;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.DoubleBinaryOperator;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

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

    private interface Operand {
        long size();

        double weight();

        /** @param isMerged whether to visit the members in the order that {@link #scores} needs for a merge */
        void visit(boolean isMerged, Predicate<Entry> visitor);

        /** @param isMerged see {@link Candidates#areMerged} */
        List<Optional<Double>> scores(List<ByteString> members, boolean isMerged);
    }

    private record OfSet(SetValue set, double weight) implements Operand {
        @Override
        public long size() {
            return set.size();
        }

        @Override
        public void visit(boolean isMerged, Predicate<Entry> visitor) {
            set.visit(ByteString.EMPTY, member -> visitor.test(new Entry(member, 1)));
        }

        @Override
        public List<Optional<Double>> scores(List<ByteString> members, boolean isMerged) {
            List<Boolean> found = isMerged ? set.containsEach(members) : Lists.transform(members, set::contains);
            return Lists.transform(found, isFound -> isFound ? Optional.of(1.0) : Optional.empty());
        }
    }

    private record OfSortedSet(SortedSetValue set, double weight) implements Operand {
        @Override
        public long size() {
            return set.size();
        }

        @Override
        public void visit(boolean isMerged, Predicate<Entry> visitor) {
            if (isMerged) {
                set.visitByHash(0, visitor);
            } else {
                set.visit(SortedSetValue.ALL, visitor);
            }
        }

        @Override
        public List<Optional<Double>> scores(List<ByteString> members, boolean isMerged) {
            return isMerged ? set.scores(members) : Lists.transform(members, set::score);
        }
    }

    /** Comparable, so that members which were chosen to collide in a hash map still take logarithmic time. */
    private record Member(ByteString bytes) implements Comparable<Member> {
        // The generated methods of a record are slow until C2 has compiled them.
        @Override
        public boolean equals(@Nullable Object other) {
            return other instanceof Member member && bytes.equals(member.bytes);
        }

        @Override
        public int hashCode() {
            return bytes.hashCode();
        }

        @Override
        public int compareTo(Member other) {
            return Elements.ORDER.compare(bytes, other.bytes);
        }
    }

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
            visitResult(operands, entry -> ++count[0] != limit);
            return Replies.integer(count[0]);
        }
        var entries = combine(operands);
        entries.sort(Entry.ORDER);
        if (output == Output.REPLY) {
            var reply = withScores ? Replies.pairs() : Replies.array();
            entries.forEach(entry -> reply.addAllElements(List.of(SortedSetCommands.elements(entry, withScores))));
            return reply.build();
        }
        var result = new SortedSetValue(call.replace(keys, 1, ValueType.VALUE_TYPE_SORTED_SET));
        result.fill(entries);
        result.save(operator.storeEvent);
        return Replies.integer(result.size());
    }

    private Operand open(KeySpace keys, int position, double weight) throws Rejected {
        call.holdOperand(keys, position);
        return keys.get(call.bytes(position)).map(ValueTypes::of).orElse(null) == ValueType.VALUE_TYPE_SET
                ? new OfSet(SetCommands.open(call, keys, position), weight)
                : new OfSortedSet(SortedSetCommands.open(call, keys, position), weight);
    }

    /** The entries of the result, in any order. */
    private List<Entry> combine(List<Operand> operands) {
        var entries = new ArrayList<Entry>();
        if (operator != Operator.UNION) {
            visitResult(operands, entry -> entries.add(held(entry)));
            return entries;
        }
        // The list keeps the order by score of each operand, which saves most of the work of sorting it.
        var positions = new HashMap<Member, Integer>();
        for (var operand : operands) {
            operand.visit(false, unweighted -> {
                var entry = weighted(unweighted, operand);
                Integer at = positions.putIfAbsent(new Member(entry.member()), entries.size());
                if (at == null) {
                    entries.add(held(entry));
                } else {
                    var old = entries.get(at);
                    entries.set(at, new Entry(old.member(), aggregate.applyAsDouble(old.score(), entry.score())));
                }
                return true;
            });
        }
        return entries;
    }

    private Entry held(Entry entry) {
        call.hold(entry.member());
        return entry;
    }

    private Entry weighted(Entry entry, Operand operand) {
        return new Entry(entry.member(), zeroIfNan(weighted(entry.score(), operand)));
    }

    private double weighted(double score, Operand operand) {
        return ignoresScores ? operand.weight() : score * operand.weight();
    }

    /** Visits the intersection or the difference of the operands, with the aggregated scores. */
    private void visitResult(List<Operand> operands, Predicate<Entry> visitor) {
        var first = operands.get(0);
        var others = operands.subList(1, operands.size());
        boolean mergesAny = others.stream().anyMatch(other -> areMerged(first, other));
        Candidates.<Entry>inBatches(
                candidates -> first.visit(mergesAny, entry -> candidates.test(weighted(entry, first))),
                entry -> entry.member().size(),
                batch -> {
                    var remaining = batch;
                    for (int i = 0; i < others.size() && !remaining.isEmpty(); i++) {
                        remaining = joined(remaining, others.get(i), areMerged(first, others.get(i)));
                    }
                    return remaining.stream().allMatch(visitor);
                });
    }

    /** Sets and sorted sets store their members in different orders. */
    private static boolean areMerged(Operand first, Operand other) {
        return first.getClass() == other.getClass() && Candidates.areMerged(first.size(), other.size());
    }

    /** The candidates that another operand leaves in the result, with their new scores. */
    private List<Entry> joined(List<Entry> candidates, Operand other, boolean isMerged) {
        var scores = other.scores(Lists.transform(candidates, Entry::member), isMerged);
        var kept = new ArrayList<Entry>();
        for (int i = 0; i < candidates.size(); i++) {
            var entry = candidates.get(i);
            var found = scores.get(i);
            if (found.isEmpty() && operator == Operator.DIFFERENCE) {
                kept.add(entry);
            } else if (found.isPresent() && operator != Operator.DIFFERENCE) {
                double next = aggregate.applyAsDouble(entry.score(), weighted(found.get(), other));
                kept.add(Double.isNaN(next) ? entry : new Entry(entry.member(), next));
            }
        }
        return kept;
    }

    private static double zeroIfNan(double score) {
        return Double.isNaN(score) ? 0 : score;
    }
}
