package io.aitta.redis.codec;

import com.google.protobuf.ByteString;
import io.aitta.kv.types.Element;
import java.util.List;
import java.util.Optional;

/**
 * The commands that repeat one change of a key on a Redis server.
 *
 * @param expiresAtMillis the key's expiry time afterwards, in Unix milliseconds; 0 for never. The commands do not set it
 * @param commands each with its name and all arguments. Empty if no commands can repeat the change, so that the whole key
 *     must be copied again
 */
public record RedisEdit(ByteString key, long expiresAtMillis, Optional<List<Element>> commands) {
    public static RedisEdit delete(ByteString key) {
        return new RedisEdit(key, 0, Optional.of(List.of(Element.of("UNLINK", key))));
    }

    public static RedisEdit copyAgain(ByteString key) {
        return new RedisEdit(key, 0, Optional.empty());
    }
}
