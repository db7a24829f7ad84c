package io.aitta.redis.commands.collections;

import static io.aitta.redis.commands.DataCommand.Access.READ;

import com.google.protobuf.ByteString;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.Rejected;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.Aggregate;
import io.aitta.redis.commands.DataCommand.Action;
import io.aitta.redis.commands.Invocation;
import io.aitta.redis.commands.Keys;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Registry;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.types.SortedSetValue;
import io.aitta.redis.types.SortedSetValue.Entry;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.random.RandomGenerator;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * HRANDFIELD, SRANDMEMBER and ZRANDMEMBER. A positive count asks for distinct elements. With a negative count, elements
 * may repeat.
 */
public final class RandomCommands {
    private static final long MAX_REPEATED = 1_000_000;

    /** Elements that may repeat are drawn in batches of this size. */
    private static final int BATCH = 8192;

    /** Finding a member of a sorted set by its rank costs about as much as iterating over this many members. */
    private static final int STEPS_PER_RANK = 64;

    /** Drawing a random field of a hash by seeks costs about as much as iterating over this many fields. */
    private static final int STEPS_PER_FIELD = 8192;

    /**
     * The collection from which elements are drawn.
     *
     * @param fetch returns, for each of the given ranks in ascending order, the reply's elements: a member, perhaps
     *     with its score or value
     * @param all returns a reply with the whole collection
     */
    private record Population(long size, Function<SortedSet<Long>, List<RedisReply[]>> fetch, Action all) {}

    @FunctionalInterface
    private interface Type {
        Population open(Invocation call, KeySpace keys, boolean withValues) throws Rejected;
    }

    private RandomCommands() {}

    public static void register(Registry registry) {
        registry.add("hrandfield", -2, READ, Keys.ONE, call -> sample(call, "WITHVALUES", RandomCommands::hash));
        registry.add("srandmember", -2, READ, Keys.ONE, call -> sample(call, null, RandomCommands::set));
        registry.add("zrandmember", -2, READ, Keys.ONE, call -> sample(call, "WITHSCORES", RandomCommands::sortedSet));
    }

    private static Action sample(Invocation call, @Nullable String option, Type type) {
        long count = call.size() > 2 ? call.negatable(2) : 1;
        boolean withValues = call.endsWithOption(3, option);
        if (withValues && Math.abs(count) > Long.MAX_VALUE / 2) {
            throw new RedisException("ERR value is out of range");
        } else if (count < -MAX_REPEATED) {
            throw RedisException.limit("value is out of range: the count is at least " + -MAX_REPEATED);
        }
        return keys -> {
            var population = type.open(call, keys, withValues);
            var reply = withValues ? Replies.pairs() : Replies.array();
            if (count < 0) {
                return repeated(call, population, -count, new Aggregate(call, reply), keys.random());
            } else if (count >= population.size()) {
                reply.mergeFrom(
                        population.all().run(keys).toBuilder().clearKind().build());
            } else {
                var chosen = population.fetch().apply(distinctRanks(call, population.size(), count, keys.random()));
                while (!chosen.isEmpty()) {
                    Collections.swap(chosen, keys.random().nextInt(chosen.size()), chosen.size() - 1);
                    reply.addAllElements(List.of(chosen.remove(chosen.size() - 1)));
                }
            }
            return call.size() > 2 ? reply.build() : Replies.firstOrNil(reply.build());
        };
    }

    /** Draws {@code count} distinct ranks below {@code size}, by Floyd's sampling algorithm. */
    private static SortedSet<Long> distinctRanks(Invocation call, long size, long count, RandomGenerator random) {
        var ranks = new TreeSet<Long>();
        for (long highest = size - count; highest < size; highest++) {
            call.hold(ByteString.EMPTY);
            if (!ranks.add(random.nextLong(highest + 1))) {
                ranks.add(highest);
            }
        }
        return ranks;
    }

    private static RedisReply repeated(
            Invocation call, Population population, long count, Aggregate reply, RandomGenerator random) {
        for (long remaining = count; remaining > 0 && population.size() > 0; remaining -= BATCH) {
            var drawn = random.longs(Math.min(remaining, BATCH), 0, population.size())
                    .boxed()
                    .toList();
            var ranks = new TreeSet<>(drawn);
            var fetched = population.fetch().apply(ranks);
            var sorted = List.copyOf(ranks);
            drawn.forEach(rank -> reply.add(fetched.get(Collections.binarySearch(sorted, rank))));
            call.releaseHeld();
        }
        return reply.build();
    }

    private static Population set(Invocation call, KeySpace keys, boolean withValues) throws Rejected {
        var set = SetCommands.open(call, keys, 1);
        Function<SortedSet<Long>, List<RedisReply[]>> fetch = ranks -> {
            var found = new ArrayList<RedisReply[]>();
            ranks.forEach(rank -> found.add(held(call, Replies.bulk(set.get(rank)))));
            return found;
        };
        return new Population(set.size(), fetch, same -> {
            var members = new Aggregate(call, Replies.array());
            set.visit(ByteString.EMPTY, member -> members.add(Replies.bulk(member)));
            return members.build();
        });
    }

    private static Population hash(Invocation call, KeySpace keys, boolean withValues) throws Rejected {
        var hash = HashCommands.open(call, keys);
        long size = hash.size();
        Function<SortedSet<Long>, List<RedisReply[]>> fetch = ranks -> {
            var found = new ArrayList<RedisReply[]>();
            BiConsumer<ByteString, ByteString> add = (name, value) -> found.add(
                    withValues ? held(call, Replies.bulk(name), Replies.bulk(value)) : held(call, Replies.bulk(name)));
            // A hash has no index by rank. The ranks are random, so any distinct random fields can stand for them.
            if (size / STEPS_PER_FIELD >= ranks.size() && !ranks.isEmpty()) {
                hash.sample(ranks.size(), keys.random())
                        .ifPresent(names -> names.forEach(
                                name -> add.accept(name, hash.get(name).orElseThrow())));
            }
            if (found.size() == ranks.size()) {
                return found;
            }
            long[] rank = {0};
            hash.visit(ByteString.EMPTY, (name, value) -> {
                if (ranks.contains(rank[0]++)) {
                    add.accept(name, value);
                }
                return found.size() < ranks.size();
            });
            return found;
        };
        return new Population(size, fetch, HashCommands.all(call, true, withValues));
    }

    private static Population sortedSet(Invocation call, KeySpace keys, boolean withScores) throws Rejected {
        var set = SortedSetCommands.open(call, keys, 1);
        Function<SortedSet<Long>, List<RedisReply[]>> fetch = ranks -> {
            var found = new ArrayList<RedisReply[]>();
            Consumer<Entry> add = entry -> found.add(held(call, SortedSetCommands.elements(entry, withScores)));
            if (set.size() / STEPS_PER_RANK >= ranks.size()) {
                ranks.forEach(rank -> add.accept(set.get(rank)));
            } else {
                long[] rank = {0};
                set.visit(SortedSetValue.ALL, entry -> {
                    if (ranks.contains(rank[0]++)) {
                        add.accept(entry);
                    }
                    return found.size() < ranks.size();
                });
            }
            return found;
        };
        return new Population(
                set.size(), fetch, same -> SortedSetRanges.reply(call, set, SortedSetValue.ALL, withScores));
    }

    private static RedisReply[] held(Invocation call, RedisReply... elements) {
        Stream.of(elements).forEach(element -> call.hold(element.getText()));
        return elements;
    }
}
