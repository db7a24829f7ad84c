package io.aitta.redis;

import com.google.protobuf.ByteString;
import io.aitta.core.kv.Operations;
import io.aitta.proto.record.v1.Operation;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;

/** Collects writes from the last to the first, and finds those whose order matters. Not thread-safe. */
final class LaterWrites {
    private final Map<ByteString, Set<Operation>> byKey = new HashMap<>();
    private boolean hasRange;

    /** Adds a write before all others. Returns whether the data would be the same if it were done after them. */
    boolean addBefore(Operation write) {
        var own = write.toBuilder().clearSession().build();
        boolean isIndependent = !hasRange && (!own.hasDeleteRange() || byKey.isEmpty());
        hasRange |= own.hasDeleteRange();
        for (ByteString key : Operations.keysOf(own)) {
            var writes = byKey.computeIfAbsent(key, any -> new HashSet<>());
            writes.add(own);
            isIndependent &= writes.size() == 1;
        }
        return isIndependent;
    }
}
