package io.aitta.redis.search.indexer;

import com.google.protobuf.ByteString;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;

/** Finds the values whose prefixes match a key, with one lookup for each distinct length of prefix. Immutable. */
public final class PrefixMap<V> {

    private final Map<ByteString, List<V>> byPrefix = new HashMap<>();
    private final int[] lengths;

    PrefixMap(Collection<V> values, Function<V, List<ByteString>> prefixes) {
        for (V value : values) {
            for (var prefix : outermost(prefixes.apply(value))) {
                byPrefix.computeIfAbsent(prefix, _ -> new ArrayList<>(1)).add(value);
            }
        }
        lengths = byPrefix.keySet().stream()
                .mapToInt(ByteString::size)
                .distinct()
                .sorted()
                .toArray();
    }

    /** Each value at most once. */
    List<V> matching(ByteString key) {
        var found = new ArrayList<V>(0);
        for (int i = 0; i < lengths.length && lengths[i] <= key.size(); i++) {
            found.addAll(byPrefix.getOrDefault(key.substring(0, lengths[i]), List.of()));
        }
        return found;
    }

    public boolean matches(ByteString key) {
        return !matching(key).isEmpty();
    }

    /** The prefixes in order, without those that begin with another one. */
    static List<ByteString> outermost(List<ByteString> prefixes) {
        var kept = new ArrayList<ByteString>();
        for (var prefix : prefixes.stream()
                .sorted(ByteString.unsignedLexicographicalComparator())
                .toList()) {
            if (kept.isEmpty() || !prefix.startsWith(kept.get(kept.size() - 1))) {
                kept.add(prefix);
            }
        }
        return kept;
    }
}
