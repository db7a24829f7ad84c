package io.aitta.redis.commands.collections;

import static io.aitta.proto.v1.ValueType.VALUE_TYPE_SORTED_SET;
import static io.aitta.redis.commands.DataCommand.Access.GROW;
import static io.aitta.redis.commands.DataCommand.Access.READ;
import static io.aitta.redis.commands.DataCommand.Access.SHRINK;

import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.Rejected;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.DataCommand.Action;
import io.aitta.redis.commands.Invocation;
import io.aitta.redis.commands.Keys;
import io.aitta.redis.commands.Numbers;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Registry;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.types.SortedSetValue;
import io.aitta.redis.types.SortedSetValue.Entry;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.UnaryOperator;

/** Commands on the members of a sorted set. See also {@link SortedSetRanges} and {@link SortedSetAlgebra}. */
public final class SortedSetCommands {
    private static final Set<String> ADD_OPTIONS = Set.of("NX", "XX", "GT", "LT", "CH", "INCR");

    private SortedSetCommands() {}

    public static void register(Registry registry) {
        registry.add("zadd", -4, GROW, Keys.ONE, call -> new Add(call, Set.of()));
        registry.add(
                "zcard",
                2,
                READ,
                Keys.ONE,
                call -> keys -> Replies.integer(open(call, keys, 1).size()));
        registry.add("zincrby", 4, GROW, Keys.ONE, call -> new Add(call, Set.of("INCR")));
        registry.add("zmpop", -4, SHRINK, Keys.counted(1), call -> popMany(call, 1));
        registry.add("zmscore", -3, READ, Keys.ONE, call -> keys -> scores(call, keys));
        registry.add("zpopmax", -2, SHRINK, Keys.ONE, call -> pop(call, true));
        registry.add("zpopmin", -2, SHRINK, Keys.ONE, call -> pop(call, false));
        registry.add("zrank", -3, READ, Keys.ONE, call -> rank(call, false));
        registry.add("zrem", -3, SHRINK, Keys.ONE, SortedSetCommands::remove);
        registry.add("zrevrank", -3, READ, Keys.ONE, call -> rank(call, true));
        registry.add(
                "zscore", 3, READ, Keys.ONE, call -> keys -> scores(call, keys).getElements(0));

        var onAny = BlockingPops.waitingOn(Keys.ALL_BUT_LAST, -1, VALUE_TYPE_SORTED_SET);
        var onCounted = BlockingPops.waitingOn(Keys.counted(2), 1, VALUE_TYPE_SORTED_SET);
        registry.addBlocking("bzmpop", -5, SHRINK, Keys.counted(2), call -> popMany(call, 2), onCounted);
        registry.addBlocking("bzpopmax", -3, SHRINK, Keys.ALL_BUT_LAST, call -> popAny(call, true), onAny);
        registry.addBlocking("bzpopmin", -3, SHRINK, Keys.ALL_BUT_LAST, call -> popAny(call, false), onAny);
    }

    static SortedSetValue open(Invocation call, KeySpace keys, int position) throws Rejected {
        return new SortedSetValue(call.open(keys, position, VALUE_TYPE_SORTED_SET));
    }

    /** The elements that stand for a member in a reply: the member, and its score if {@code withScore}. */
    static RedisReply[] elements(Entry entry, boolean withScore) {
        var member = Replies.bulk(entry.member());
        return withScore ? new RedisReply[] {member, Replies.number(entry.score())} : new RedisReply[] {member};
    }

    private static RedisReply scores(Invocation call, KeySpace keys) throws Rejected {
        var set = open(call, keys, 1);
        var scores = Replies.array();
        call.from(2)
                .forEach(member -> scores.addElements(
                        set.score(member).map(Replies::number).orElse(Replies.NIL)));
        return scores.build();
    }

    private static Action rank(Invocation call, boolean reverse) {
        if (call.size() > 4) {
            throw call.wrongArity();
        }
        boolean withScore = call.endsWithOption(3, "WITHSCORE");
        return keys -> {
            var set = open(call, keys, 1);
            var score = set.score(call.bytes(2));
            if (score.isEmpty()) {
                return withScore ? Replies.NIL_ARRAY : Replies.NIL;
            }
            var rank = Replies.integer(set.rank(new Entry(call.bytes(2), score.get()), reverse));
            return withScore ? Replies.array(rank, Replies.number(score.get())) : rank;
        };
    }

    /** ZADD, for a command such as GEOADD that has parsed and checked its own options and entries. */
    static Action add(Invocation call, Set<String> options, List<Entry> entries) {
        return new Add(call, options, entries);
    }

    /** ZADD with its options. */
    private static final class Add implements Action {
        private final Invocation call;
        private final Set<String> options;
        private final List<Entry> entries = new ArrayList<>();

        Add(Invocation call, Set<String> options, List<Entry> entries) {
            this.call = call;
            this.options = options;
            this.entries.addAll(entries);
        }

        Add(Invocation call, Set<String> implied) {
            this.call = call;
            options = new HashSet<>(implied);
            int first = 2;
            while (first < call.size() && ADD_OPTIONS.contains(call.word(first))) {
                options.add(call.word(first++));
            }
            check(call.size() - first);
            for (int i = first; i < call.size(); i += 2) {
                entries.add(new Entry(
                        call.newMember(i + 1), Numbers.score(call.bytes(i), "ERR value is not a valid float")));
            }
        }

        private void check(int arguments) {
            if (arguments == 0 || arguments % 2 != 0) {
                throw RedisException.syntax();
            } else if (has("NX") && has("XX")) {
                throw new RedisException("ERR XX and NX options at the same time are not compatible");
            } else if (has("GT") && has("LT") || has("NX") && (has("GT") || has("LT"))) {
                throw new RedisException("ERR GT, LT, and/or NX options at the same time are not compatible");
            } else if (has("INCR") && arguments > 2) {
                throw new RedisException("ERR INCR option supports a single increment-element pair");
            }
        }

        private boolean has(String option) {
            return options.contains(option);
        }

        @Override
        public RedisReply run(KeySpace keys) throws Rejected {
            var set = open(call, keys, 1);
            var sum = Replies.NIL;
            long changed = 0;
            for (var entry : entries) {
                var old = set.score(entry.member());
                double score = entry.score() + (has("INCR") ? old.orElse(0.0) : 0);
                if (old.isEmpty() ? has("XX") : !mayUpdate(old.get(), score)) {
                    continue;
                }
                if (old.isEmpty() || old.get() != score) {
                    old.ifPresent(previous -> set.remove(new Entry(entry.member(), previous)));
                    set.insert(new Entry(entry.member(), score));
                    changed += old.isEmpty() || has("CH") ? 1 : 0;
                }
                sum = has("INCR") ? Replies.number(score) : sum;
            }
            set.save(has("INCR") ? KeyspaceEvent.ZINCR : KeyspaceEvent.ZADD);
            return has("INCR") ? sum : Replies.integer(changed);
        }

        private boolean mayUpdate(double old, double score) {
            if (Double.isNaN(score) && !has("NX")) {
                throw new RedisException("ERR resulting score is not a number (NaN)");
            }
            return has("GT") ? score > old : has("LT") ? score < old : !has("NX");
        }
    }

    private static Action remove(Invocation call) {
        return keys -> {
            var set = open(call, keys, 1);
            long removed = call.from(2).stream().filter(set::remove).count();
            set.save(KeyspaceEvent.ZREM);
            return Replies.integer(removed);
        };
    }

    private static Action pop(Invocation call, boolean highest) {
        call.requireAtMost(3);
        long count = call.size() == 3 ? call.count(2) : 1;
        return keys -> {
            var reply = call.size() == 3 ? Replies.pairs() : Replies.array();
            take(open(call, keys, 1), highest, count).forEach(pair -> reply.addAllElements(pair.getElementsList()));
            return reply.build();
        };
    }

    private static Action popAny(Invocation call, boolean highest) {
        return fromFirstSet(
                call,
                new MultiPop(Keys.ALL_BUT_LAST.positions(call), highest, 1),
                pairs -> pairs.get(0).getElementsList());
    }

    private static Action popMany(Invocation call, int position) {
        return fromFirstSet(
                call,
                MultiPop.at(call, position, "MIN", "MAX"),
                pairs -> List.of(Replies.array().addAllElements(pairs).build()));
    }

    /** @param afterKey turns the popped pairs into the elements that follow the key in the reply */
    private static Action fromFirstSet(Invocation call, MultiPop pop, UnaryOperator<List<RedisReply>> afterKey) {
        return keys -> {
            for (int position : pop.keys()) {
                var pairs = take(open(call, keys, position), pop.fromEnd(), pop.count());
                if (!pairs.isEmpty()) {
                    return Replies.array()
                            .addElements(Replies.bulk(call.bytes(position)))
                            .addAllElements(afterKey.apply(pairs))
                            .build();
                }
            }
            return Replies.NIL_ARRAY;
        };
    }

    /** Pops up to {@code count} members, and returns an array of member and score for each. */
    private static List<RedisReply> take(SortedSetValue set, boolean highest, long count) {
        var entries = set.take(SortedSetValue.ALL.directed(highest).limited(0, count));
        set.save(highest ? KeyspaceEvent.ZPOPMAX : KeyspaceEvent.ZPOPMIN);
        return entries.stream()
                .map(entry -> Replies.array(elements(entry, true)))
                .toList();
    }
}
