package io.aitta.partition.agent;

import com.google.common.hash.Hashing;
import com.google.protobuf.ByteString;
import io.aitta.proto.record.v1.KeySample;
import io.aitta.proto.v1.LargeKey;
import io.aitta.proto.v1.PrefixUsage;
import io.aitta.storage.rocksdb.SizeSampler.KeyRows;
import io.aitta.storage.rocksdb.SizeSampler.Leaf;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.ToDoubleFunction;

/**
 * Adds up the leaves of one sample by key prefix, and keeps the largest keys. When a map is full, its smaller entries are
 * forgotten, so the memory is a few megabytes. Not thread-safe.
 */
public final class KeyTally {
    /** A prefix that fewer picks have met may owe its size to chance. */
    public static final int ENOUGH_PICKS = 3;

    /** How much of a key is reported. */
    public static final int KEY_BYTES = 200;

    /** How far a prefix may reach beyond the requested one, in bytes and in levels. */
    private static final int PREFIX_BYTES = 100;

    private static final int PREFIX_DEPTH = 6;
    private static final String SEPARATORS = ":/.-_|";

    /** A shorter word before a digit is probably part of a hexadecimal id. */
    private static final int MIN_WORD_LENGTH = 3;

    private static final int MAX_ENTRIES = 4_000;
    private static final int KEPT_ENTRIES = 1_000;
    private static final int REPORTED_PREFIXES = 300;

    private record Name<T>(String table, T name) {}

    private static final class Sum {
        double bytes;
        double keys;
        double neverExpiringBytes;
        int picks;
        int lastLeaf = -1;

        void add(KeyRows rows, Leaf leaf, int leafNumber) {
            double weight = leaf.picks().weight();
            bytes += weight * rows.bytes();
            keys += weight * rows.rows() / (rows.elementRows() + 1);
            neverExpiringBytes += rows.expiresAtMillis() == 0 ? weight * rows.bytes() : 0;
            if (lastLeaf != leafNumber) {
                lastLeaf = leafNumber;
                picks += leaf.picks().isCertain() ? ENOUGH_PICKS : 1;
            }
        }

        PrefixUsage.Builder usage() {
            return PrefixUsage.newBuilder()
                    .setBytes(Math.round(bytes))
                    .setKeys(Math.round(keys))
                    .setNeverExpiringBytes(Math.round(neverExpiringBytes));
        }
    }

    /** The header gives the exact number of a key's rows, so only their mean size is estimated. */
    private record KeySize(LargeKey.Builder key, long rowsOfKey, double rows, double bytes) {
        double estimate() {
            return bytes / rows * rowsOfKey;
        }

        KeySize plus(KeySize more) {
            return new KeySize(key, rowsOfKey, rows + more.rows, bytes + more.bytes);
        }
    }

    private final String requested;
    private final int requestedBytes;
    private final Sum total = new Sum();
    private final Map<Name<String>, Sum> prefixes = new HashMap<>();
    private final Map<Name<ByteString>, KeySize> largest = new HashMap<>();

    /** The size of the smallest key that was kept when {@link #largest} was last full. */
    private double minKeyBytes;

    private int leaves;
    private long rowsRead;
    private boolean isEstimated;

    /** @param prefix with which all keys begin */
    KeyTally(String prefix) {
        requested = prefix;
        requestedBytes = ByteString.copyFromUtf8(prefix).size();
    }

    void add(String table, Leaf leaf) {
        leaves++;
        isEstimated |= !leaf.picks().isCertain();
        for (var rows : leaf.keys()) {
            rowsRead += rows.rows();
            total.add(rows, leaf, leaves);
            for (String prefix : prefixesOf(rows.key())) {
                prefixes.computeIfAbsent(new Name<>(table, prefix), _ -> new Sum())
                        .add(rows, leaf, leaves);
            }
            if (rows.areElements() || rows.elementRows() == 0) {
                addKey(table, rows, leaf.picks().weight());
            }
            if (prefixes.size() > MAX_ENTRIES) {
                shrink(prefixes, sum -> sum.bytes);
            }
            if (largest.size() > MAX_ENTRIES) {
                minKeyBytes = shrink(largest, KeySize::estimate);
            }
        }
    }

    private void addKey(String table, KeyRows rows, double weight) {
        if (rows.areElements() || rows.bytes() > minKeyBytes) {
            var key = LargeKey.newBuilder()
                    .setTable(table)
                    .setType(rows.type())
                    .setExpiresAtMillis(rows.expiresAtMillis());
            var size = new KeySize(key, Math.max(1, rows.elementRows()), weight * rows.rows(), weight * rows.bytes());
            largest.merge(new Name<>(table, shortened(rows.key())), size, KeySize::plus);
        }
    }

    /** The hash keeps long keys apart. */
    private static ByteString shortened(ByteString key) {
        if (key.size() <= KEY_BYTES) {
            return key;
        }
        byte[] hash =
                Hashing.murmur3_128().hashBytes(key.asReadOnlyByteBuffer()).asBytes();
        return ByteString.copyFrom(key.asReadOnlyByteBuffer(), KEY_BYTES).concat(ByteString.copyFrom(hash));
    }

    /**
     * The requested prefix, and the longer ones that end after a separator, or between a word and a number. A prefix ends
     * before anything that cannot be printed or typed, so that other commands accept it as it is shown.
     */
    List<String> prefixesOf(ByteString key) {
        var found = new ArrayList<String>();
        found.add(requested);
        String rest = key.substring(requestedBytes, Math.min(key.size(), requestedBytes + PREFIX_BYTES))
                .toStringUtf8();
        int wordStart = 0;
        boolean isWord = true;
        for (int i = 0; i < rest.length() && isPrintable(rest.charAt(i)) && found.size() <= PREFIX_DEPTH; i++) {
            char next = rest.charAt(i);
            if (Character.isDigit(next)) {
                if (isWord && i - wordStart >= MIN_WORD_LENGTH) {
                    found.add(requested + rest.substring(0, i));
                }
                isWord = false;
            } else if (!Character.isLetter(next)) {
                if (isSeparator(next) && i > 0 && !isSeparator(rest.charAt(i - 1))) {
                    found.add(requested + rest.substring(0, i + 1));
                }
                wordStart = i + 1;
                isWord = true;
            }
        }
        return found;
    }

    private static boolean isSeparator(char character) {
        return SEPARATORS.indexOf(character) >= 0;
    }

    /** Bytes that are not UTF-8 were decoded as U+FFFD. */
    private static boolean isPrintable(char character) {
        return !Character.isISOControl(character)
                && character != 0xfffd
                && Character.getType(character) != Character.FORMAT;
    }

    /** Keeps the largest entries, and returns the size of the smallest of them. */
    private static <K, V> double shrink(Map<K, V> map, ToDoubleFunction<V> size) {
        var sorted = largestFirst(map, size);
        sorted.subList(KEPT_ENTRIES, sorted.size()).forEach(entry -> map.remove(entry.getKey()));
        return size.applyAsDouble(sorted.get(KEPT_ENTRIES - 1).getValue());
    }

    private static <K, V> List<Map.Entry<K, V>> largestFirst(Map<K, V> map, ToDoubleFunction<V> size) {
        return map.entrySet().stream()
                .map(Map.Entry::copyOf)
                .sorted(Comparator.comparingDouble(entry -> -size.applyAsDouble(entry.getValue())))
                .toList();
    }

    boolean isEstimated() {
        return isEstimated;
    }

    KeySample sample(int maxKeys) {
        var sample = KeySample.newBuilder()
                .setTotal(total.usage())
                .setEstimated(isEstimated)
                .setRowsRead(rowsRead);
        largestFirst(prefixes, sum -> sum.bytes).stream()
                .limit(REPORTED_PREFIXES)
                .forEach(entry -> sample.addPrefixesBuilder()
                        .setPicks(entry.getValue().picks)
                        .setUsage(entry.getValue()
                                .usage()
                                .setTable(entry.getKey().table)
                                .setPrefix(entry.getKey().name)));
        largestFirst(largest, KeySize::estimate).stream()
                .limit(maxKeys)
                .forEach(entry -> sample.addLargestKeysBuilder()
                        .setKey(entry.getKey().name)
                        .setUsage(entry.getValue()
                                .key
                                .setBytes(Math.round(entry.getValue().estimate()))));
        return sample.build();
    }
}
