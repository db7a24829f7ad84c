package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.ValueType;
import java.util.List;
import java.util.Optional;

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
}
