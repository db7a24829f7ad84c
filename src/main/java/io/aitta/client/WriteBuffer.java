package io.aitta.client;

import com.google.protobuf.ByteString;
import io.aitta.client.AittaException.Rejected;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.TransactionOperation;
import java.util.ArrayList;
import java.util.List;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Function;

/** The writes of one attempt of {@link AittaTable#transact}, until its commit. Not thread-safe. */
final class WriteBuffer {
    /** @param value what a read returns after the operation */
    private record Write(Operation operation, Optional<VersionedValue> value) {}

    /** The last set or delete of each key. Each is later than all deleted ranges that contain its key. */
    private final NavigableMap<ByteString, Write> keys = new TreeMap<>(KeyRange.ORDER);

    /** The sum of each key's increments. They are later than all other writes of that key. */
    private final NavigableMap<ByteString, Long> increments = new TreeMap<>(KeyRange.ORDER);

    private final List<KeyRange> deletedRanges = new ArrayList<>();

    /** @param readLease the lease with which the function has read the key from the table; empty if it knows of none */
    void set(ByteString key, ByteString value, SetOptions options, String readLease) {
        var write = Operation.set(key, value, options.replacesLease() ? options : keepingLease(key, options, readLease));
        var set = write.message().getSet();
        String lease = set.getKeepLease() ? readLease : set.getLease();
        put(write, Optional.of(Results.value(value, 0, set.getTimeToLiveMillis(), lease)));
    }

    /** Old nodes reject {@code keep_lease}, so it is added only for a key that is known to have a lease. */
    private SetOptions keepingLease(ByteString key, SetOptions options, String readLease) {
        if (!covers(key)) {
            return readLease.isEmpty() ? options : options.keepingLease();
        }
        // The commit will lack the earlier write, so this one must leave the lease as that one would: none after a deletion.
        Write earlier = keys.get(key);
        var set = earlier == null
                ? TransactionOperation.Set.getDefaultInstance()
                : earlier.operation.message().getSet();
        return options.withLease(set.getLease(), set.getKeepLease());
    }

    void delete(ByteString key) {
        put(Operation.delete(key), Optional.empty());
    }

    private void put(Operation write, Optional<VersionedValue> value) {
        keys.put(write.key(), new Write(write, value));
        increments.remove(write.key());
    }

    void increment(ByteString key, long amount) {
        increments.merge(key, amount, WriteBuffer::sum);
    }

    void deleteRange(KeyRange range) {
        between(keys, range).keySet().removeIf(range::contains);
        between(increments, range).keySet().removeIf(range::contains);
        deletedRanges.add(range);
    }

    /** Whether the writes decide the key's value, whatever the table has. */
    boolean covers(ByteString key) {
        return keys.containsKey(key) || deletedRanges.stream().anyMatch(range -> range.contains(key));
    }

    /** True only if the writes decide the values of all keys of the range. */
    boolean covers(KeyRange range) {
        return deletedRanges.stream().anyMatch(deleted -> deleted.encloses(range));
    }

    /** Returns the value that was last set, without later increments; empty if the key was deleted, or not written. */
    Optional<VersionedValue> value(ByteString key) {
        return Optional.ofNullable(keys.get(key)).flatMap(Write::value);
    }

    /**
     * Applies the key's increments to its value, as the commit will.
     *
     * @throws Rejected with NOT_A_NUMBER or OVERFLOW
     */
    Optional<VersionedValue> incremented(ByteString key, Optional<VersionedValue> before) {
        Long amount = increments.get(key);
        if (amount == null) {
            return before;
        }
        long number = sum(before.map(value -> numberIn(value.bytes())).orElse(0L), amount);
        return Optional.of(new VersionedValue(
                ByteString.copyFromUtf8(Long.toString(number)),
                0,
                before.flatMap(VersionedValue::timeToLive),
                before.flatMap(VersionedValue::lease)));
    }

    private static long numberIn(ByteString value) {
        try {
            String text = value.toStringUtf8();
            long number = Long.parseLong(text);
            if (!Long.toString(number).equals(text)) {
                throw new NumberFormatException("a plus sign or leading zeros");
            }
            return number;
        } catch (NumberFormatException e) {
            throw new Rejected(
                    Rejected.Kind.PRECONDITION,
                    ErrorReason.NOT_A_NUMBER,
                    "the value of an incremented key is not a 64-bit decimal integer");
        }
    }

    private static long sum(long a, long b) {
        try {
            return Math.addExact(a, b);
        } catch (ArithmeticException e) {
            throw new Rejected(Rejected.Kind.PRECONDITION, ErrorReason.OVERFLOW, "an increment overflows 64 bits");
        }
    }

    /**
     * Returns a copy for a scan of this range, in which the incremented keys count as set.
     *
     * @param read returns the values of keys, with their increments
     */
    WriteBuffer copyFor(KeyRange range, Function<List<ByteString>, List<Optional<VersionedValue>>> read) {
        var copy = new WriteBuffer();
        copy.keys.putAll(between(keys, range));
        copy.keys.keySet().removeIf(key -> !range.contains(key));
        copy.deletedRanges.addAll(deletedRanges);
        var incremented = between(increments, range).keySet().stream().filter(range::contains).toList();
        var values = read.apply(incremented).iterator();
        incremented.forEach(key -> copy.put(Operation.increment(key, 0), values.next()));
        return copy;
    }

    /** The keys that have a {@link #value}, in ascending order. */
    List<ByteString> setKeys() {
        return keys.keySet().stream().filter(key -> value(key).isPresent()).toList();
    }

    boolean hasDeletions() {
        return !deletedRanges.isEmpty() || keys.values().stream().anyMatch(write -> write.value.isEmpty());
    }

    boolean isEmpty() {
        return keys.isEmpty() && increments.isEmpty() && deletedRanges.isEmpty();
    }

    Transaction.Builder addTo(Transaction.Builder transaction) {
        deletedRanges.forEach(range -> transaction.then(Operation.deleteRange(range)));
        keys.values().forEach(write -> transaction.then(write.operation));
        increments.forEach((key, amount) -> transaction.then(Operation.increment(key, amount)));
        return transaction;
    }

    /** A view of the writes between the bounds of a range. They may lack its hash tag. */
    private static <V> NavigableMap<ByteString, V> between(NavigableMap<ByteString, V> writes, KeyRange range) {
        ByteString from = range.lowerBound();
        ByteString to = range.upperBound();
        if (to.isEmpty()) {
            return writes.tailMap(from, true);
        }
        return writes.subMap(from, true, KeyRange.ORDER.compare(from, to) < 0 ? to : from, false);
    }
}
