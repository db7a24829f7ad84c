package io.aitta.kv.redis;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.ValueType;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;

/**
 * What a blocking command waits for. The implementation of such a command makes a single attempt, as it would inside
 * MULTI: if it finds nothing, it writes nothing and replies with nil or a nil array. The primary then repeats the
 * attempt whenever one of the command's keys changes.
 *
 * @param timeoutMillis 0 to wait forever
 * @param type another attempt may succeed when one of the keys holds this type
 * @param group the consumer group of XREADGROUP, or an empty string for the pops. Commands with the same type and group
 *     compete for elements. Absent for XREAD, which consumes nothing
 */
public record Blocking(long timeoutMillis, List<ByteString> keys, ValueType type, Optional<ByteString> group) {
    /** Whether a reply shows that an attempt has found nothing. */
    public static boolean isNil(RedisReply reply) {
        return reply.getKind() == RedisReply.Kind.NIL || reply.getKind() == RedisReply.Kind.NIL_ARRAY;
    }

    /**
     * Returns a function that reads from a blocking pop's arguments what the pop waits for.
     *
     * @param timeoutPosition the position of the timeout, which is in seconds; -1 for the last argument
     */
    public static Function<Arguments, Optional<Blocking>> on(Keys keys, int timeoutPosition, ValueType type) {
        return call -> {
            var seconds = call.bytes(Math.floorMod(timeoutPosition, call.size()));
            double millis = Math.ceil(1000 * Numbers.score(seconds, "ERR timeout is not a float or out of range"));
            if (millis < 0 || millis > Long.MAX_VALUE / 2.0) {
                throw new RedisException(millis < 0 ? "ERR timeout is negative" : "ERR timeout is out of range");
            }
            return Optional.of(new Blocking(
                    (long) millis,
                    keys.positions(call).stream().map(call::bytes).toList(),
                    type,
                    Optional.of(ByteString.EMPTY)));
        };
    }
}
