package io.aitta.kv.redis.scripts;

import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.kv.redis.Arguments;
import io.aitta.kv.redis.Glob;
import io.aitta.kv.redis.Numbers;
import io.aitta.kv.redis.RedisException;
import io.aitta.kv.redis.Replies;
import io.aitta.kv.redis.ScanOptions;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.ValueTypes;
import io.aitta.kv.space.KeySpace;
import io.aitta.proto.v1.RedisReply;
import java.util.ArrayList;
import java.util.Optional;
import java.util.function.Predicate;

/**
 * KEYS and SCAN in a script, over the keys that the script may access. A cursor is the number of the next bucket to
 * scan.
 */
record ScriptScan(KeySpace keys, Predicate<ByteString> isAccessible, Runnable checkLimits, int maxBytes) {

    RedisReply all(Arguments call) {
        var pattern = new Glob(call.bytes(1).toByteArray());
        return scan(0, new ScanOptions(Optional.of(pattern), Long.MAX_VALUE, Optional.empty(), false))
                .getElements(1);
    }

    RedisReply page(Arguments call) {
        long cursor = Numbers.read(call.bytes(1)).orElse(-1);
        if (cursor < 0 || cursor >= KeyHash.BUCKETS) {
            throw new RedisException("ERR invalid cursor");
        }
        return scan((int) cursor, ScanOptions.read(call, 2, false));
    }

    private RedisReply scan(int cursor, ScanOptions options) {
        var span = KeySpan.ofPrefix(
                ByteString.copyFrom(options.pattern().orElse(Glob.ALL).prefix()));
        var found = new ArrayList<ByteString>();
        long[] examined = {0};
        long[] bytes = {0};
        int bucket = Math.max(cursor, keys.slots().firstBucket());
        for (; bucket <= keys.slots().lastBucket() && examined[0] < options.count(10); bucket++) {
            keys.forEachKey(bucket, span, (key, value) -> {
                checkLimits.run();
                examined[0]++;
                String type = ValueTypes.name(ValueTypes.of(value));
                if (isAccessible.test(key)
                        && options.matches(key)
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
        return ScanOptions.reply(bucket > keys.slots().lastBucket() ? 0 : bucket, found);
    }
}
