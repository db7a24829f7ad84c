package io.aitta.redis.commands.collections;

import static io.aitta.proto.v1.ValueType.VALUE_TYPE_SET;
import static io.aitta.redis.commands.DataCommand.Access.GROW;
import static io.aitta.redis.commands.DataCommand.Access.READ;
import static io.aitta.redis.commands.DataCommand.Access.SHRINK;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.Rejected;
import io.aitta.kv.types.Elements;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.Aggregate;
import io.aitta.redis.commands.DataCommand.Action;
import io.aitta.redis.commands.Invocation;
import io.aitta.redis.commands.Keys;
import io.aitta.redis.commands.Numbers;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Registry;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.types.SetValue;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.BiPredicate;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/** Commands on sets.  */
public final class SetCommands {
    private enum Operator {
        INTERSECTION(KeyspaceEvent.SINTERSTORE),
        DIFFERENCE(KeyspaceEvent.SDIFFSTORE),
        UNION(KeyspaceEvent.SUNIONSTORE);

        final KeyspaceEvent storeEvent;

        Operator(KeyspaceEvent storeEvent) {
            this.storeEvent = storeEvent;
        }
    }

    /**
     * Redis keeps a set of up to this many integers (an intset) in numeric order, and scans such a set in one page.
     * Aitta's replies imitate both.
     */
    static final int MAX_ORDERED_INTEGERS = 512;

    private SetCommands() {}

    public static void register(Registry registry) {
        registry.add("sadd", -3, GROW, Keys.ONE, SetCommands::add);
        registry.add(
                "scard",
                2,
                READ,
                Keys.ONE,
                call -> keys -> Replies.integer(open(call, keys, 1).size()));
        registry.add("sdiff", -2, READ, Keys.ALL, call -> filter(call, Operator.DIFFERENCE));
        registry.add("sdiffstore", -3, GROW, Keys.ALL, call -> store(call, Operator.DIFFERENCE));
        registry.add("sinter", -2, READ, Keys.ALL, call -> filter(call, Operator.INTERSECTION));
        registry.add("sintercard", -3, READ, Keys.counted(1), SetCommands::countIntersection);
        registry.add("sinterstore", -3, GROW, Keys.ALL, call -> store(call, Operator.INTERSECTION));
        registry.add(
                "sismember",
                3,
                READ,
                Keys.ONE,
                call -> keys -> contains(call, keys).getElements(0));
        registry.add("smembers", 2, READ, Keys.ONE, call -> filter(call, Operator.INTERSECTION));
        registry.add("smismember", -3, READ, Keys.ONE, call -> keys -> contains(call, keys));
        registry.add("smove", 4, GROW, Keys.TWO, SetCommands::move);
        registry.add("spop", -2, SHRINK, Keys.ONE, SetCommands::pop);
        registry.add("srem", -3, SHRINK, Keys.ONE, SetCommands::remove);
        registry.add("sunion", -2, READ, Keys.ALL, SetCommands::union);
        registry.add("sunionstore", -3, GROW, Keys.ALL, call -> store(call, Operator.UNION));
    }

    static SetValue open(Invocation call, KeySpace keys, int position) throws Rejected {
        return new SetValue(call.open(keys, position, VALUE_TYPE_SET));
    }

    private static RedisReply contains(Invocation call, KeySpace keys) throws Rejected {
        var set = open(call, keys, 1);
        var flags = Replies.array();
        call.from(2).forEach(member -> flags.addElements(Replies.flag(set.contains(member))));
        return flags.build();
    }

    private static Action add(Invocation call) {
        return change(call, call.newMembersFrom(2), SetValue::add, KeyspaceEvent.SADD);
    }

    private static Action remove(Invocation call) {
        return change(call, call.from(2), SetValue::remove, KeyspaceEvent.SREM);
    }

    private static Action change(
            Invocation call, List<ByteString> members, BiPredicate<SetValue, ByteString> change, KeyspaceEvent event) {
        return keys -> {
            var set = open(call, keys, 1);
            long changed =
                    members.stream().filter(member -> change.test(set, member)).count();
            set.save(event);
            return Replies.integer(changed);
        };
    }

    private static Action move(Invocation call) {
        var member = call.bytes(3);
        return keys -> {
            var source = open(call, keys, 1);
            if (source.size() == 0 || call.bytes(1).equals(call.bytes(2))) {
                return Replies.flag(source.contains(member));
            }
            var destination = open(call, keys, 2);
            if (!source.remove(member)) {
                return Replies.flag(false);
            }
            source.save(KeyspaceEvent.SREM);
            destination.add(member);
            destination.save(KeyspaceEvent.SADD);
            return Replies.flag(true);
        };
    }

    private static Action pop(Invocation call) {
        call.requireAtMost(3);
        long count = call.size() == 3 ? call.count(2) : 1;
        return keys -> {
            var set = open(call, keys, 1);
            var popped = Replies.set();
            boolean takesAll = count >= set.size();
            while (popped.getElementsCount() < count && set.size() > 0) {
                var member = set.get(takesAll ? set.size() - 1 : keys.random().nextLong(set.size()));
                set.remove(member);
                popped.addElements(Replies.bulk(member));
            }
            set.save(KeyspaceEvent.SPOP);
            return call.size() == 3 ? popped.build() : Replies.firstOrNil(popped.build());
        };
    }

    // ---- several sets -------------------------------------------------------------------------------------------

    private record Operands(Operator operator, List<SetValue> sets) {
        /** Opens the sets whose keys are at the positions {@code from} (inclusive) to {@code to} (exclusive). */
        static Operands of(Invocation call, KeySpace keys, int from, int to, Operator operator) throws Rejected {
            var sets = new ArrayList<SetValue>();
            for (int i = from; i < to; i++) {
                call.holdOperand(keys, i);
                sets.add(open(call, keys, i));
            }
            if (operator == Operator.INTERSECTION) {
                sets.sort(Comparator.comparingLong(SetValue::size));
            }
            return new Operands(operator, sets);
        }

        /** Visits the members of each set from {@code first} on. */
        void visitEach(ByteString first, Predicate<ByteString> visitor) {
            sets.forEach(set -> set.visit(first, visitor));
        }

        /** Visits the members of the result. In a union, a member is visited once for each set that contains it. */
        void visitResult(Predicate<ByteString> visitor) {
            if (operator == Operator.UNION || sets.size() == 1) {
                visitEach(ByteString.EMPTY, visitor);
                return;
            }
            Candidates.<ByteString>inBatches(
                    candidates -> sets.get(0).visit(ByteString.EMPTY, candidates),
                    ByteString::size,
                    batch -> accepted(batch).stream().allMatch(visitor));
        }

        private List<ByteString> accepted(List<ByteString> candidates) {
            var remaining = candidates;
            for (int i = 1; i < sets.size() && !remaining.isEmpty(); i++) {
                var set = sets.get(i);
                List<Boolean> isContained = Candidates.areMerged(sets.get(0).size(), set.size())
                        ? set.containsEach(remaining)
                        : Lists.transform(remaining, set::contains);
                var kept = new ArrayList<ByteString>();
                for (int at = 0; at < remaining.size(); at++) {
                    if (isContained.get(at) == (operator == Operator.INTERSECTION)) {
                        kept.add(remaining.get(at));
                    }
                }
                remaining = kept;
            }
            return remaining;
        }
    }

    private static Action filter(Invocation call, Operator operator) {
        return keys -> {
            var operands = Operands.of(call, keys, 1, call.size(), operator);
            var members = new Aggregate(call, Replies.set());
            operands.visitResult(member -> members.add(Replies.bulk(member)));
            return inRedisOrder(members.build());
        };
    }

    private static RedisReply inRedisOrder(RedisReply members) {
        var texts = Lists.transform(members.getElementsList(), RedisReply::getText);
        return inNumericOrder(texts)
                .map(sorted -> Replies.set()
                        .addAllElements(Lists.transform(sorted, Replies::bulk))
                        .build())
                .orElse(members);
    }

    /** Sorts the members numerically if they are a small set of integers. Returns empty for any other set. */
    static Optional<List<ByteString>> inNumericOrder(List<ByteString> members) {
        if (members.size() > MAX_ORDERED_INTEGERS) {
            return Optional.empty();
        }
        var sorted = new TreeMap<Long, ByteString>();
        for (var member : members) {
            // Most sets hold no numbers, and the first byte shows that without the cost of a failed parse.
            boolean mayBeNumber = !member.isEmpty() && (member.byteAt(0) == '-' || Character.isDigit(member.byteAt(0)));
            var number = mayBeNumber ? Numbers.read(member) : OptionalLong.empty();
            if (number.isEmpty()) {
                return Optional.empty();
            }
            sorted.put(number.getAsLong(), member);
        }
        return Optional.of(List.copyOf(sorted.values()));
    }

    /**
     * SUNION. Merges the sets in passes, each of which collects the next smallest members, so that only a bounded part
     * of the result is on the heap as objects.
     */
    private static Action union(Invocation call) {
        return keys -> {
            var operands = Operands.of(call, keys, 1, call.size(), Operator.UNION);
            var members = new Aggregate(call, Replies.set());
            for (var from = ByteString.EMPTY; from != null; ) {
                var pass = new SmallestMembers();
                operands.visitEach(from, pass);
                pass.members.forEach(member -> members.add(Replies.bulk(member)));
                from = pass.next;
            }
            return inRedisOrder(members.build());
        };
    }

    /**
     * A visitor that keeps the smallest members of several sets, up to {@link Invocation#SAMPLE_BYTES}. Each set must
     * be visited in ascending order.
     */
    private static final class SmallestMembers implements Predicate<ByteString> {
        final TreeSet<ByteString> members = new TreeSet<>(Elements.ORDER);
        /** The smallest member that did not fit, at which the next pass begins; null if all members fit. */
        @Nullable
        ByteString next;

        private long bytes;

        @Override
        public boolean test(ByteString member) {
            if (next != null && Elements.ORDER.compare(member, next) >= 0) {
                return false;
            }
            bytes += members.add(member) ? Aggregate.ITEM_BYTES + member.size() : 0;
            while (members.size() > 1 && bytes > Invocation.SAMPLE_BYTES) {
                next = members.pollLast();
                bytes -= Aggregate.ITEM_BYTES + next.size();
            }
            return true;
        }
    }

    private static Action store(Invocation call, Operator operator) {
        return keys -> {
            var operands = Operands.of(call, keys, 2, call.size(), operator);
            var result = new SetValue(call.replace(keys, 1, VALUE_TYPE_SET));
            operands.visitResult(member -> {
                result.add(member);
                return true;
            });
            result.save(operator.storeEvent);
            return Replies.integer(result.size());
        };
    }

    private static Action countIntersection(Invocation call) {
        long keyCount = call.atLeast(1, 1, "ERR numkeys should be greater than 0");
        if (keyCount > call.size() - 2) {
            throw new RedisException("ERR Number of keys can't be greater than number of args");
        }
        int options = 2 + (int) keyCount;
        long limit = limit(call, options);
        return keys -> {
            var operands = Operands.of(call, keys, 2, options, Operator.INTERSECTION);
            long[] count = {0};
            operands.visitResult(member -> ++count[0] != limit);
            return Replies.integer(count[0]);
        };
    }

    /** Reads the LIMIT option of SINTERCARD and ZINTERCARD. Returns 0 for no limit. */
    static long limit(Invocation call, int position) {
        long limit = 0;
        for (int i = position; i < call.size(); i += 2) {
            if (!call.word(i).equals("LIMIT") || !call.hasAfter(i)) {
                throw RedisException.syntax();
            }
            limit = call.atLeast(i + 1, 0, "ERR LIMIT can't be negative");
        }
        return limit;
    }
}
