package io.aitta.common;

import com.google.protobuf.ByteString;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;

/** The keys or channels of a table that a user may use: those that begin with one of some prefixes. Immutable. */
public final class KeyPrefixes {
    public static final KeyPrefixes ALL = new KeyPrefixes(List.of(ByteString.EMPTY));
    public static final KeyPrefixes NONE = new KeyPrefixes(List.of());

    private final List<ByteString> prefixes;

    private KeyPrefixes(List<ByteString> prefixes) {
        this.prefixes = prefixes;
    }

    /** @param prefixes in any order; the empty prefix includes all keys */
    public static KeyPrefixes of(Collection<ByteString> prefixes) {
        var sorted = new ArrayList<>(prefixes);
        sorted.sort(ByteString.unsignedLexicographicalComparator());
        var shortest = new ArrayList<ByteString>();
        for (ByteString prefix : sorted) {
            if (shortest.isEmpty() || !prefix.startsWith(shortest.get(shortest.size() - 1))) {
                shortest.add(prefix);
            }
        }
        return new KeyPrefixes(List.copyOf(shortest));
    }

    /** The prefixes in key order. None of them begins with another, so their ranges of keys do not overlap. */
    public List<ByteString> list() {
        return prefixes;
    }

    public boolean isAll() {
        return prefixes.size() == 1 && prefixes.get(0).isEmpty();
    }

    public boolean isEmpty() {
        return prefixes.isEmpty();
    }

    /** Whether a key is included. If it is, so is every longer key that begins with it. */
    public boolean includes(ByteString key) {
        for (ByteString prefix : prefixes) {
            if (key.startsWith(prefix)) {
                return true;
            }
        }
        return false;
    }

    public boolean includesAll(KeyPrefixes other) {
        return other.prefixes.stream().allMatch(this::includes);
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof KeyPrefixes that && prefixes.equals(that.prefixes);
    }

    @Override
    public int hashCode() {
        return prefixes.hashCode();
    }

    @Override
    public String toString() {
        return prefixes.stream().map(UserSyntax::prefixText).toList().toString();
    }
}
