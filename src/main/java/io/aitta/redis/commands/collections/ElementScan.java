package io.aitta.redis.commands.collections;

import static io.aitta.redis.commands.DataCommand.Access.READ;

import com.google.protobuf.ByteString;
import io.aitta.common.SizeLimits;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.Rejected;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.Aggregate;
import io.aitta.redis.commands.Glob;
import io.aitta.redis.commands.Invocation;
import io.aitta.redis.commands.Keys;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Registry;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.commands.ScanOptions;
import io.aitta.redis.types.SortedSetValue;
import io.aitta.redis.types.SortedSetValue.Entry;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.stream.Stream;

/**
 * One page of SSCAN, ZSCAN or HSCAN. The cursors of SSCAN and ZSCAN are positions in the collection, so no node has to
 * remember them. A position in a hash is a field name, which does not fit into a numeric cursor. The HSCAN of this
 * class, which scripts, transactions and gRPC use, has {@link FieldCursors} for that. The Redis port has an HSCAN of its
 * own, which can ask other nodes for the name.
 */
public final class ElementScan {
    private static final long DEFAULT_COUNT = 10;

    /** Like Redis, a scan returns a sorted set of up to this size in one page. */
    private static final long SMALL = 128;

    private final Invocation call;
    private final long cursor;
    private final ScanOptions options;
    private final List<ByteString> found = new ArrayList<>();

    private long visited;
    private long visitedBytes;

    public static void register(Registry registry) {
        registry.add("hscan", -3, READ, Keys.ONE, call -> new ElementScan(call, true)::hash);
        registry.add("sscan", -3, READ, Keys.ONE, call -> new ElementScan(call, false)::set);
        registry.add("zscan", -3, READ, Keys.ONE, call -> new ElementScan(call, false)::sortedSet);
    }

    private ElementScan(Invocation call, boolean isHash) {
        this.call = call;
        cursor = ScanOptions.cursor(call, 2);
        options = ScanOptions.read(call, 3, true);
        if (options.namesOnly() && !isHash) {
            throw RedisException.syntax();
        }
    }

    private RedisReply hash(KeySpace keys) throws Rejected {
        var hash = HashCommands.open(call, keys);
        var id = FieldCursors.identify(call.table().getName(), call.bytes(1));
        var start = FieldCursors.resolve(keys, id, hash, cursor);
        boolean isSmall = cursor == 0 && HashCommands.isSmall(hash);
        long[] next = {0};
        hash.visit(start.from(), (name, value) -> {
            if (isFull(isSmall)) {
                next[0] = FieldCursors.issue(id, new FieldCursors.Position(name, start.restarts()));
                return false;
            }
            // The value counts even if the reply leaves it out, because it was read.
            visitedBytes += value.size();
            return options.namesOnly() ? add(keys, name) : add(keys, name, value);
        });
        return reply(next[0]);
    }

    private RedisReply set(KeySpace keys) throws Rejected {
        var set = SetCommands.open(call, keys, 1);
        long remaining = cursor == 0 ? set.size() : Math.min(cursor, set.size());
        boolean isSmall = set.size() <= SetCommands.MAX_ORDERED_INTEGERS;
        set.visitBelow(remaining, member -> add(keys, member) && !isFull(isSmall));
        Collections.reverse(found);
        return ScanOptions.reply(
                remaining - visited, isSmall ? SetCommands.inNumericOrder(found).orElse(found) : found);
    }

    private RedisReply sortedSet(KeySpace keys) throws Rejected {
        var set = SortedSetCommands.open(call, keys, 1);
        if (cursor == 0 && set.size() <= SMALL) {
            set.visit(SortedSetValue.ALL, entry -> add(keys, entry) && !isFull(true));
            if (visited == set.size()) {
                return reply(0);
            }
            found.clear();
            visited = 0;
            visitedBytes = 0;
        }
        long[] hash = {-1};
        boolean hasMore = set.visitByHash(cursor, entry -> {
            // The cursor is a member's hash, so a page must not end between two members with the same hash.
            long previous = hash[0];
            hash[0] = entry.hash();
            return (hash[0] == previous || !isFull(set.size() <= SMALL)) && add(keys, entry);
        });
        return reply(hasMore ? hash[0] : 0);
    }

    private boolean add(KeySpace keys, Entry entry) {
        return add(keys, entry.member(), Replies.number(entry.score()).getText());
    }

    /** Adds an element to the page if its first item, the name, matches the pattern. Always returns true. */
    private boolean add(KeySpace keys, ByteString... element) {
        visited++;
        visitedBytes += Aggregate.ITEM_BYTES + element[0].size();
        if (options.pattern().orElse(Glob.ALL).matches(element[0].toByteArray(), keys::checkTime)) {
            Stream.of(element).map(call::hold).forEach(found::add);
        }
        return true;
    }

    private boolean isFull(boolean isSmall) {
        return visitedBytes >= SizeLimits.FIELDS_READ || !isSmall && visited >= options.count(DEFAULT_COUNT);
    }

    private RedisReply reply(long next) {
        return ScanOptions.reply(next, found);
    }
}
