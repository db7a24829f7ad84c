package io.aitta.common.keys;

import com.google.protobuf.ByteString;
import io.aitta.common.OutsideText;
import io.aitta.common.UserSyntax;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.HexFormat;
import java.util.List;
import java.util.Locale;
import java.util.Optional;

/** The keys or channels of a table that a user may use: those that begin with one of some prefixes. Immutable. */
public final class KeyPrefixes {
    public static final KeyPrefixes ALL = new KeyPrefixes(List.of(ByteString.EMPTY));
    public static final KeyPrefixes NONE = new KeyPrefixes(List.of());

    private static final int MAX_SUGGESTED_PREFIX_BYTES = 64;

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

    /**
     * Where to look for the included keys that begin with {@code wanted}: their longest common prefix. Empty if there can be
     * no such key. A scan that stays there cannot be used to probe for the keys of others.
     */
    public Optional<ByteString> narrow(ByteString wanted) {
        if (includes(wanted)) {
            return Optional.of(wanted);
        }
        return prefixes.stream().filter(prefix -> prefix.startsWith(wanted)).reduce(KeyPrefixes::commonPrefix);
    }

    private static ByteString commonPrefix(ByteString one, ByteString other) {
        return other.startsWith(one) ? one : one.substring(0, Arrays.mismatch(one.toByteArray(), other.toByteArray()));
    }

    /** Reads the key prefix of a grant: see {@link UserSyntax#checkPrefix}. */
    public static ByteString parsePrefix(String text) {
        UserSyntax.checkPrefix(text);
        var bytes = ByteString.newOutput(text.length());
        int next = 0;
        while (next < text.length()) {
            boolean isEscape = text.charAt(next) == '%';
            bytes.write(isEscape ? HexFormat.fromHexDigits(text, next + 1, next + 3) : text.charAt(next));
            next += isEscape ? 3 : 1;
        }
        return bytes.toByteString();
    }

    /** The inverse of {@link #parsePrefix}. */
    public static String prefixText(ByteString prefix) {
        var text = new StringBuilder();
        for (int i = 0; i < prefix.size(); i++) {
            int character = Byte.toUnsignedInt(prefix.byteAt(i));
            if (character <= ' ' || character > '~' || "%,*".indexOf(character) >= 0) {
                text.append(String.format(Locale.ROOT, "%%%02X", character));
            } else {
                text.append((char) character);
            }
        }
        return text.toString();
    }

    /** The grant that a denial suggests for a key: for the key up to its first colon, which usually names its application. */
    public static String grantFor(String role, String table, ByteString key) {
        int length = 0;
        while (length < Math.min(key.size(), MAX_SUGGESTED_PREFIX_BYTES)
                && (length == 0 || key.byteAt(length - 1) != ':')) {
            length++;
        }
        return role + ":" + OutsideText.name(table) + (length == 0 ? "" : "/" + prefixText(key.substring(0, length)));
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
        return prefixes.stream().map(KeyPrefixes::prefixText).toList().toString();
    }
}
