package io.aitta.client;

import com.google.protobuf.ByteString;
import java.util.ArrayList;
import java.util.List;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.TreeMap;

/** The writes of one attempt of {@link AittaTable#transact}, until its commit. Not thread-safe. */
final class WriteBuffer {
    /** The last set or delete of each key. Each is later than all deleted ranges that contain its key. */
    private final NavigableMap<ByteString, Operation> keys = new TreeMap<>(KeyRange.ORDER);

    private final List<KeyRange> deletedRanges = new ArrayList<>();

    /** @param write a set or a delete */
    void add(Operation write) {
        keys.put(write.key(), write);
    }

    void deleteRange(KeyRange range) {
        between(range).keySet().removeIf(range::contains);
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

    /** Returns the value that was last set; empty if the key was deleted, or not written. */
    Optional<VersionedValue> value(ByteString key) {
        return Optional.ofNullable(keys.get(key))
                .map(Operation::message)
                .filter(write -> write.hasSet())
                .map(write -> Results.value(
                        write.getSet().getValue(), 0, write.getSet().getTimeToLiveMillis()));
    }

    /** Returns a copy that has the same effect on this range. */
    WriteBuffer copyFor(KeyRange range) {
        var copy = new WriteBuffer();
        between(range).values().stream()
                .filter(write -> range.contains(write.key()))
                .forEach(copy::add);
        copy.deletedRanges.addAll(deletedRanges);
        return copy;
    }

    /** The keys that have a {@link #value}, in ascending order. */
    List<ByteString> setKeys() {
        return keys.keySet().stream().filter(key -> value(key).isPresent()).toList();
    }

    boolean hasDeletions() {
        return !deletedRanges.isEmpty()
                || keys.values().stream().anyMatch(write -> write.message().hasDelete());
    }

    boolean isEmpty() {
        return keys.isEmpty() && deletedRanges.isEmpty();
    }

    Transaction.Builder addTo(Transaction.Builder transaction) {
        deletedRanges.forEach(range -> transaction.then(Operation.deleteRange(range)));
        keys.values().forEach(transaction::then);
        return transaction;
    }

    /** A view of the writes between the bounds of a range. They may lack its hash tag. */
    private NavigableMap<ByteString, Operation> between(KeyRange range) {
        ByteString from = range.lowerBound();
        ByteString to = range.upperBound();
        if (to.isEmpty()) {
            return keys.tailMap(from, true);
        }
        return keys.subMap(from, true, KeyRange.ORDER.compare(from, to) < 0 ? to : from, false);
    }
}
