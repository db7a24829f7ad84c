package io.aitta.redis.commands;

import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.ValueTypes;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.WrongPartition;
import io.aitta.proto.v1.RedisReply;
import java.util.ArrayList;
import java.util.Optional;

/**
 * KEYS, SCAN and DBSIZE as atomic operations: in a script, and at the
 * coordinator, over all partitions. A cursor is the number of the next bucket to scan. Otherwise the Redis port serves
 * these commands from snapshots, which delay no write.
 */
public record KeyScan(KeySpace keys, Runnable checkLimits, int maxBytes) {

    public static void register(Registry registry) {
        registry.add(
                "keys",
                2,
                DataCommand.Access.READ,
                Keys.TABLE,
                call -> keys -> new KeyScan(keys, keys::checkTime, call.maxBytes()).all(call));
        registry.add("dbsize", 1, DataCommand.Access.READ, Keys.TABLE, call -> KeyScan::count);
    }

    private static RedisReply count(KeySpace keys) {
        WrongPartition.check(SlotRange.ALL, keys.slots());
        long[] count = {0};
        for (int bucket = 0; bucket < KeyHash.BUCKETS; bucket++) {
            keys.forEachKey(bucket, KeySpan.ALL, (key, value) -> count[0]++);
        }
        return Replies.integer(count[0]);
    }

    public RedisReply all(Arguments call) {
        var pattern = new Glob(call.bytes(1).toByteArray());
        return scan(0, new ScanOptions(Optional.of(pattern), Long.MAX_VALUE, Optional.empty(), false))
                .getElements(1);
    }

    public RedisReply page(Arguments call) {
        long cursor = Numbers.read(call.bytes(1)).orElse(-1);
        if (cursor < 0 || cursor >= KeyHash.BUCKETS) {
            throw new RedisException("ERR invalid cursor");
        }
        return scan((int) cursor, ScanOptions.read(call, 2, false));
    }

    private RedisReply scan(int cursor, ScanOptions options) {
        var span = KeySpan.ofPrefix(options.pattern().orElse(Glob.ALL).literalPrefix());
        var slots = span.slots();
        // Other partitions may have matching keys. The coordinator then runs the operation over all of them.
        WrongPartition.check(slots, keys.slots());
        var found = new ArrayList<ByteString>();
        long[] examined = {0};
        long[] bytes = {0};
        int bucket = Math.max(cursor, slots.firstBucket());
        for (; bucket <= slots.lastBucket() && examined[0] < options.count(10); bucket++) {
            keys.forEachKey(bucket, span, (key, value) -> {
                checkLimits.run();
                examined[0]++;
                String type = ValueTypes.name(ValueTypes.of(value));
                if (options.pattern().orElse(Glob.ALL).matches(key.toByteArray(), checkLimits)
                        && options.type().orElse(type).equalsIgnoreCase(type)) {
                    found.add(key);
                    bytes[0] += key.size() + Replies.ELEMENT_BYTES;
                    keys.hold(key.size() + Replies.ELEMENT_BYTES);
                }
                if (bytes[0] > maxBytes) {
                    throw RedisException.tooLarge("reply", maxBytes);
                }
            });
        }
        return ScanOptions.reply(bucket > slots.lastBucket() ? 0 : bucket, found);
    }
}
