package io.aitta.kv.redis;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.ValueType;
import java.util.List;

/**
 * What a blocking command waits for. The command's function is one attempt, as inside MULTI: if it finds nothing, it
 * writes nothing and replies with nil or a nil array. The Redis port then waits for a change and repeats it.
 *
 * @param timeoutMillis 0 to wait for ever
 * @param type another attempt may succeed when one of the keys holds this type
 */
public record Blocking(long timeoutMillis, List<ByteString> keys, ValueType type) {}
