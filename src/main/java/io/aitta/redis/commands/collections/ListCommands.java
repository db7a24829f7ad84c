package io.aitta.redis.commands.collections;

import static io.aitta.proto.v1.ValueType.VALUE_TYPE_LIST;
import static io.aitta.redis.commands.DataCommand.Access.GROW;
import static io.aitta.redis.commands.DataCommand.Access.READ;
import static io.aitta.redis.commands.DataCommand.Access.SHRINK;
import static io.aitta.redis.types.ListValue.End.LEFT;
import static io.aitta.redis.types.ListValue.End.RIGHT;

import com.google.protobuf.ByteString;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.Rejected;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.Aggregate;
import io.aitta.redis.commands.DataCommand.Action;
import io.aitta.redis.commands.DataCommand.Definition;
import io.aitta.redis.commands.Invocation;
import io.aitta.redis.commands.Keys;
import io.aitta.redis.commands.Ranks;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Registry;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.types.ListValue;
import io.aitta.redis.types.ListValue.End;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;

/** Commands on lists. */
public final class ListCommands {
    private ListCommands() {}

    public static void register(Registry registry) {
        Definition move = call -> move(call, end(call, 3), end(call, 4));
        Definition rotate = call -> move(call, RIGHT, LEFT);
        registry.add("lindex", 3, READ, Keys.ONE, ListCommands::get);
        registry.add("linsert", 5, GROW, Keys.ONE, ListCommands::insert);
        registry.add(
                "llen",
                2,
                READ,
                Keys.ONE,
                call -> keys -> Replies.integer(open(call, keys, 1).size()));
        registry.add("lmove", 5, GROW, Keys.TWO, move);
        registry.add("lmpop", -4, SHRINK, Keys.counted(1), call -> popMany(call, 1));
        registry.add("lpop", -2, SHRINK, Keys.ONE, call -> pop(call, LEFT));
        registry.add("lpos", -3, READ, Keys.ONE, Search::new);
        registry.add("lpush", -3, GROW, Keys.ONE, call -> push(call, LEFT, true));
        registry.add("lpushx", -3, GROW, Keys.ONE, call -> push(call, LEFT, false));
        registry.add("lrange", 4, READ, Keys.ONE, ListCommands::range);
        registry.add("lrem", 4, SHRINK, Keys.ONE, ListCommands::remove);
        registry.add("lset", 4, GROW, Keys.ONE, ListCommands::set);
        registry.add("ltrim", 4, SHRINK, Keys.ONE, ListCommands::trim);
        registry.add("rpop", -2, SHRINK, Keys.ONE, call -> pop(call, RIGHT));
        registry.add("rpoplpush", 3, GROW, Keys.TWO, rotate);
        registry.add("rpush", -3, GROW, Keys.ONE, call -> push(call, RIGHT, true));
        registry.add("rpushx", -3, GROW, Keys.ONE, call -> push(call, RIGHT, false));

        var onSource = BlockingPops.waitingOn(Keys.ONE, -1, VALUE_TYPE_LIST);
        var onAny = BlockingPops.waitingOn(Keys.ALL_BUT_LAST, -1, VALUE_TYPE_LIST);
        var onCounted = BlockingPops.waitingOn(Keys.counted(2), 1, VALUE_TYPE_LIST);
        registry.addBlocking("blmove", 6, GROW, Keys.TWO, move, onSource);
        registry.addBlocking("blmpop", -5, SHRINK, Keys.counted(2), call -> popMany(call, 2), onCounted);
        registry.addBlocking("blpop", -3, SHRINK, Keys.ALL_BUT_LAST, call -> popAny(call, LEFT), onAny);
        registry.addBlocking("brpop", -3, SHRINK, Keys.ALL_BUT_LAST, call -> popAny(call, RIGHT), onAny);
        registry.addBlocking("brpoplpush", 4, GROW, Keys.TWO, rotate, onSource);
    }

    static ListValue open(Invocation call, KeySpace keys, int position) throws Rejected {
        return new ListValue(call.open(keys, position, VALUE_TYPE_LIST));
    }

    private static End end(Invocation call, int position) {
        return call.choice(position, "LEFT", "RIGHT") == 0 ? LEFT : RIGHT;
    }

    private static KeyspaceEvent pushEvent(End end) {
        return end == LEFT ? KeyspaceEvent.LPUSH : KeyspaceEvent.RPUSH;
    }

    private static KeyspaceEvent popEvent(End end) {
        return end == LEFT ? KeyspaceEvent.LPOP : KeyspaceEvent.RPOP;
    }

    // ---- reading ------------------------------------------------------------------------------------------------

    /**
     * Converts the index argument, which may count from the end, to an index from the start. The result is negative if
     * the list has no such item.
     */
    private static long index(Invocation call, ListValue list) {
        long index = call.integer(2);
        return index < 0 ? list.size() + index : index < list.size() ? index : -1;
    }

    private static Action get(Invocation call) {
        return keys -> {
            var list = open(call, keys, 1);
            long index = list.size() == 0 ? -1 : index(call, list);
            return index < 0 ? Replies.NIL : Replies.bulk(list.get(index));
        };
    }

    private static Action range(Invocation call) {
        var ranks = Ranks.at(call, 2);
        return keys -> {
            var list = open(call, keys, 1);
            var items = new Aggregate(call, Replies.array());
            list.visit(
                    list.range(ranks.first(list.size()), ranks.count(list.size())),
                    item -> items.add(Replies.bulk(item)));
            return items.build();
        };
    }

    /** LPOS with its options. */
    private static final class Search implements Action {
        private final Invocation call;
        private long rank = 1;

        /**
         * The COUNT option: the maximum number of matches, or 0 for all. -1 without the option, when the reply is a
         * single index.
         */
        private long count = -1;

        private long maxLength;

        Search(Invocation call) {
            this.call = call;
            for (int i = 3; i < call.size(); i += 2) {
                switch (call.hasAfter(i) ? call.word(i) : "") {
                    case "RANK" -> rank = call.negatable(i + 1);
                    case "COUNT" -> count = call.atLeast(i + 1, 0, "ERR COUNT can't be negative");
                    case "MAXLEN" -> maxLength = call.atLeast(i + 1, 0, "ERR MAXLEN can't be negative");
                    default -> throw RedisException.syntax();
                }
                if (rank == 0) {
                    throw new RedisException("ERR RANK can't be zero: use 1 to start from the first match, 2 from the"
                            + " second ... or use negative to start from the end of the list");
                }
            }
        }

        @Override
        public RedisReply run(KeySpace keys) throws Rejected {
            var list = open(call, keys, 1);
            var found = Replies.array();
            long[] matches = {0};
            list.visitIndexesOf(
                    call.bytes(2), rank > 0 ? LEFT : RIGHT, maxLength == 0 ? list.size() : maxLength, index -> {
                        if (++matches[0] >= Math.abs(rank)) {
                            call.hold(ByteString.EMPTY);
                            found.addElements(Replies.integer(index));
                        }
                        return count == 0 || found.getElementsCount() < Math.abs(count);
                    });
            return count >= 0 ? found.build() : Replies.firstOrNil(found.build());
        }
    }

    // ---- at the ends --------------------------------------------------------------------------------------------

    private static Action push(Invocation call, End end, boolean creates) {
        var items = call.newValuesFrom(2);
        return keys -> {
            var list = open(call, keys, 1);
            if (creates || list.size() > 0) {
                items.forEach(item -> list.push(end, item));
                list.save(pushEvent(end));
            }
            return Replies.integer(list.size());
        };
    }

    private static Action pop(Invocation call, End end) {
        if (call.size() > 3) {
            throw call.wrongArity();
        }
        boolean hasCount = call.size() == 3;
        long count = hasCount ? call.count(2) : 1;
        return keys -> {
            var list = open(call, keys, 1);
            if (list.size() == 0) {
                return hasCount ? Replies.NIL_ARRAY : Replies.NIL;
            }
            return hasCount ? take(call, list, end, count) : take(list, end);
        };
    }

    private static Action popAny(Invocation call, End end) {
        return fromFirstList(call, Keys.ALL_BUT_LAST.positions(call), list -> take(list, end));
    }

    private static Action popMany(Invocation call, int position) {
        var pop = MultiPop.at(call, position, "LEFT", "RIGHT");
        return fromFirstList(call, pop.keys(), list -> take(call, list, pop.fromEnd() ? RIGHT : LEFT, pop.count()));
    }

    private static Action fromFirstList(Invocation call, List<Integer> positions, Function<ListValue, RedisReply> pop) {
        return keys -> {
            for (int position : positions) {
                var list = open(call, keys, position);
                if (list.size() > 0) {
                    return Replies.array(Replies.bulk(call.bytes(position)), pop.apply(list));
                }
            }
            return Replies.NIL_ARRAY;
        };
    }

    private static RedisReply take(ListValue list, End end) {
        var item = list.pop(end);
        list.save(popEvent(end));
        return Replies.bulk(item);
    }

    private static RedisReply take(Invocation call, ListValue list, End end, long count) {
        var items = new ArrayList<ByteString>();
        list.visit(list.from(end).limited(0, count), item -> items.add(call.hold(item)));
        list.drop(end, items.size());
        list.save(popEvent(end));
        return Replies.bulks(items);
    }

    private static Action move(Invocation call, End from, End to) {
        return keys -> {
            var source = open(call, keys, 1);
            if (source.size() == 0) {
                return Replies.NIL;
            }
            // Pushing first keeps the key and its expiry time if a list of one item is rotated.
            var destination = open(call, keys, 2);
            destination.push(to, source.get(from == LEFT ? 0 : source.size() - 1));
            destination.save(pushEvent(to));
            return take(call.bytes(1).equals(call.bytes(2)) ? open(call, keys, 1) : source, from);
        };
    }

    private static Action trim(Invocation call) {
        var ranks = Ranks.at(call, 2);
        return keys -> {
            var list = open(call, keys, 1);
            long kept = ranks.count(list.size());
            list.drop(LEFT, kept == 0 ? list.size() : ranks.first(list.size()));
            list.drop(RIGHT, list.size() - kept);
            if (kept > 0) {
                // As in Redis, this aborts the transactions that WATCH the key, even if no element is removed.
                list.touch();
            }
            list.save(KeyspaceEvent.LTRIM);
            return Replies.OK;
        };
    }

    // ---- in the middle ------------------------------------------------------------------------------------------

    private static Action set(Invocation call) {
        var item = call.newValue(3);
        return keys -> {
            var list = open(call, keys, 1);
            if (list.size() == 0 || index(call, list) < 0) {
                throw new RedisException(list.size() == 0 ? "ERR no such key" : "ERR index out of range");
            }
            list.set(index(call, list), item);
            list.save(KeyspaceEvent.LSET);
            return Replies.OK;
        };
    }

    private static Action insert(Invocation call) {
        var side = call.choice(2, "BEFORE", "AFTER") == 0 ? LEFT : RIGHT;
        var item = call.newValue(4);
        return keys -> {
            var list = open(call, keys, 1);
            if (list.size() > 0 && !list.insert(call.bytes(3), side, item)) {
                return Replies.integer(-1);
            }
            list.save(KeyspaceEvent.LINSERT);
            return Replies.integer(list.size());
        };
    }

    private static Action remove(Invocation call) {
        long count = call.negatable(2);
        return keys -> {
            var list = open(call, keys, 1);
            int removed =
                    list.remove(call.bytes(3), count < 0 ? RIGHT : LEFT, count == 0 ? list.size() : Math.abs(count));
            list.save(KeyspaceEvent.LREM);
            return Replies.integer(removed);
        };
    }
}
