package io.aitta.redis.commands.collections;

import static io.aitta.redis.commands.DataCommand.Access.GROW;
import static io.aitta.redis.commands.DataCommand.Access.READ;
import static io.aitta.redis.commands.DataCommand.Access.SHRINK;
import static io.aitta.redis.commands.collections.SortedSetCommands.elements;
import static io.aitta.redis.commands.collections.SortedSetCommands.open;

import com.google.protobuf.ByteString;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.types.Elements;
import io.aitta.kv.types.Window;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.ValueType;
import io.aitta.redis.commands.Aggregate;
import io.aitta.redis.commands.DataCommand.Action;
import io.aitta.redis.commands.Invocation;
import io.aitta.redis.commands.Keys;
import io.aitta.redis.commands.Numbers;
import io.aitta.redis.commands.Ranks;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Registry;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.types.SortedSetValue;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/** Commands on ranges of a sorted set. */
public final class SortedSetRanges {
    private static final ByteString EXCLUSIVE = ByteString.copyFromUtf8("(");
    private static final ByteString INCLUSIVE = ByteString.copyFromUtf8("[");

    private enum By {
        RANK(KeyspaceEvent.ZREMRANGEBYRANK),
        SCORE(KeyspaceEvent.ZREMRANGEBYSCORE),
        LEX(KeyspaceEvent.ZREMRANGEBYLEX);

        final KeyspaceEvent removalEvent;

        By(KeyspaceEvent removalEvent) {
            this.removalEvent = removalEvent;
        }
    }

    /** A parsed range argument, which can be resolved to a {@link Window} once the set is open. */
    @FunctionalInterface
    private interface Range {
        Window in(SortedSetValue set);
    }

    private SortedSetRanges() {}

    public static void register(Registry registry) {
        registry.add("zcount", 4, READ, Keys.ONE, call -> count(call, By.SCORE));
        registry.add("zlexcount", 4, READ, Keys.ONE, call -> count(call, By.LEX));
        registry.add("zrange", -4, READ, Keys.ONE, call -> read(call, null, false));
        registry.add("zrangebylex", -4, READ, Keys.ONE, call -> read(call, By.LEX, false));
        registry.add("zrangebyscore", -4, READ, Keys.ONE, call -> read(call, By.SCORE, false));
        registry.add("zrangestore", -5, GROW, Keys.TWO, SortedSetRanges::store);
        registry.add("zremrangebylex", 4, SHRINK, Keys.ONE, call -> remove(call, By.LEX));
        registry.add("zremrangebyrank", 4, SHRINK, Keys.ONE, call -> remove(call, By.RANK));
        registry.add("zremrangebyscore", 4, SHRINK, Keys.ONE, call -> remove(call, By.SCORE));
        registry.add("zrevrange", -4, READ, Keys.ONE, call -> read(call, By.RANK, true));
        registry.add("zrevrangebylex", -4, READ, Keys.ONE, call -> read(call, By.LEX, true));
        registry.add("zrevrangebyscore", -4, READ, Keys.ONE, call -> read(call, By.SCORE, true));
    }

    private static Action count(Invocation call, By by) {
        var range = range(call, 2, by, false);
        return keys -> {
            var set = open(call, keys, 1);
            return Replies.integer(set.count(range.in(set)));
        };
    }

    private static Action remove(Invocation call, By by) {
        var range = range(call, 2, by, false);
        return keys -> {
            var set = open(call, keys, 1);
            long removed = set.remove(range.in(set));
            set.save(by.removalEvent);
            return Replies.integer(removed);
        };
    }

    private static Action read(Invocation call, @Nullable By by, boolean reverse) {
        var query = new Query(call, 2, by, reverse);
        return keys -> {
            var set = open(call, keys, 1);
            return reply(call, set, query.in(set), query.withScores);
        };
    }

    static RedisReply reply(Invocation call, SortedSetValue set, Window window, boolean withScores) {
        var members = new Aggregate(call, withScores ? Replies.pairs() : Replies.array());
        set.visit(window, entry -> members.add(elements(entry, withScores)));
        return members.build();
    }

    private static Action store(Invocation call) {
        var query = new Query(call, 3, null, false);
        if (query.withScores) {
            throw RedisException.syntax();
        }
        return keys -> {
            var source = open(call, keys, 2);
            var result = new SortedSetValue(call.replace(keys, 1, ValueType.VALUE_TYPE_SORTED_SET));
            source.visit(query.in(source), entry -> {
                result.insert(entry);
                return true;
            });
            result.save(KeyspaceEvent.ZRANGESTORE);
            return Replies.integer(result.size());
        };
    }

    /** A range with the options of ZRANGE. */
    private static final class Query implements Range {
        private final Range range;
        private By by;
        private boolean withScores;
        private long offset;
        private long limit = -1;

        /**
         * @param position the position of the range's first bound
         * @param fixed the kind of range that the command's name implies, as in ZRANGEBYSCORE; null if the options
         *     BYSCORE, BYLEX and REV choose the kind and the direction
         */
        Query(Invocation call, int position, @Nullable By fixed, boolean isReverse) {
            by = Objects.requireNonNullElse(fixed, By.RANK);
            boolean reverse = isReverse;
            for (int i = position + 2; i < call.size(); i++) {
                String option = call.word(i);
                if (option.equals("WITHSCORES")) {
                    withScores = true;
                } else if (option.equals("LIMIT") && call.hasAfter(i + 1)) {
                    offset = call.integer(++i);
                    limit = call.integer(++i);
                } else if (fixed == null && !reverse && option.equals("REV")) {
                    reverse = true;
                } else if (fixed == null && by == By.RANK) {
                    by = call.choice(i, "BYSCORE", "BYLEX") == 0 ? By.SCORE : By.LEX;
                } else {
                    throw RedisException.syntax();
                }
            }
            if (by == By.RANK && limit != -1) {
                throw new RedisException(
                        "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX");
            } else if (by == By.LEX && withScores) {
                throw new RedisException("ERR syntax error, WITHSCORES not supported in combination with BYLEX");
            }
            range = range(call, position, by, reverse);
        }

        @Override
        public Window in(SortedSetValue set) {
            if (by == By.RANK) {
                return range.in(set);
            }
            return offset < 0 ? Window.EMPTY : range.in(set).limited(offset, limit < 0 ? Long.MAX_VALUE : limit);
        }
    }

    private static Range range(Invocation call, int position, By by, boolean reverse) {
        var min = call.bytes(reverse ? position + 1 : position);
        var max = call.bytes(reverse ? position : position + 1);
        return switch (by) {
            case RANK -> {
                var ranks = Ranks.at(call, position);
                yield set -> set.byRank(ranks.first(set.size()), ranks.count(set.size()), reverse);
            }
            case SCORE -> {
                var window = SortedSetValue.byScore(
                        score(min), min.startsWith(EXCLUSIVE), score(max), max.startsWith(EXCLUSIVE));
                yield set -> window.directed(reverse);
            }
            case LEX -> {
                var from = member(min, EXCLUSIVE);
                var to = member(max, INCLUSIVE);
                yield set -> set.byMember(from, to).directed(reverse);
            }
        };
    }

    /**
     * Parses a score bound, without its "(". As with C's strtod, leading spaces are skipped and an empty text means 0.
     */
    private static double score(ByteString bound) {
        String text = bound.substring(bound.startsWith(EXCLUSIVE) ? 1 : 0).toStringUtf8();
        return text.isEmpty()
                ? 0
                : Numbers.score(ByteString.copyFromUtf8(text.stripLeading()), "ERR min or max is not a float");
    }

    /**
     * Converts a lexicographic bound to an inclusive start or an exclusive end. Returns null for "+", which is
     * unbounded.
     *
     * @param after the bracket for which the boundary lies just after the member: "(" for a minimum, and "[" for a
     *     maximum
     */
    private static @Nullable ByteString member(ByteString bound, ByteString after) {
        if (bound.startsWith(EXCLUSIVE) || bound.startsWith(INCLUSIVE)) {
            return bound.startsWith(after) ? Elements.after(bound.substring(1)) : bound.substring(1);
        }
        return switch (bound.toStringUtf8()) {
            case "-" -> ByteString.EMPTY;
            case "+" -> null;
            default -> throw new RedisException("ERR min or max not valid string range item");
        };
    }
}
