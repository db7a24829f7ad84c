package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.HashField;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;

/**
 * The hash type, for gRPC and Redis alike. A missing key counts as an empty hash. Methods throw {@link Rejected} before
 * they write if the key holds a string.
 */
public final class Hashes {
    private Hashes() {}

    /** The number of fields. */
    public static long size(KeySpace keys, ByteString key) throws Rejected {
        var current = keys.get(key);
        if (current.isPresent() && current.get().getFields() == 0) {
            throw new Rejected(ErrorReason.WRONG_TYPE, "the key holds a value, and this needs a hash");
        }
        return current.map(StoredValue::getFields).orElse(0L);
    }

    public static Optional<ByteString> get(KeySpace keys, ByteString key, ByteString name) throws Rejected {
        return size(keys, key) == 0 ? Optional.empty() : keys.fields(key).value(name);
    }

    /**
     * Sets fields, and returns how many of them are new.
     *
     * @param fields at least one, each with a value. If a name is repeated, the last value wins
     * @param timeToLiveMillis for a new hash; an existing one keeps its expiry time
     */
    public static long set(KeySpace keys, ByteString key, List<HashField> fields, long timeToLiveMillis)
            throws Rejected {
        long had = size(keys, key);
        var changed = new LinkedHashMap<ByteString, HashField>();
        long added = 0;
        for (var field : fields) {
            boolean isFirst = changed.put(field.getName(), field) == null;
            added += isFirst && get(keys, key, field.getName()).isEmpty() ? 1 : 0;
        }
        keys.putFields(key, changed.values(), had + added, keys.keptExpiry(key, timeToLiveMillis));
        return added;
    }

    /** Deletes fields, and the key itself if none remain. Returns how many of the fields existed. */
    public static long delete(KeySpace keys, ByteString key, List<ByteString> names) throws Rejected {
        long had = size(keys, key);
        var removed = new ArrayList<HashField>();
        for (var name : new LinkedHashSet<>(names)) {
            if (get(keys, key, name).isPresent()) {
                removed.add(HashField.newBuilder().setName(name).build());
            }
        }
        if (!removed.isEmpty() && removed.size() == had) {
            keys.delete(key);
        } else if (!removed.isEmpty()) {
            keys.putFields(key, removed, had - removed.size(), keys.keptExpiry(key, 0));
        }
        return removed.size();
    }
}
