package io.aitta.client;

import com.google.protobuf.ByteString;
import io.aitta.client.AittaException.Rejected;
import java.time.Duration;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Flow;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * A view of a table whose keys and values are objects, which {@link Codec}s convert. It has the deadline, consistency
 * and acknowledgement of the {@link AittaTable} that it was made from. Immutable and thread-safe.
 *
 * <pre>{@code
 * record User(String name, int visits) {}
 * var mapper = new com.fasterxml.jackson.databind.ObjectMapper();
 * TypedTable<String, User> users = table.typed(JacksonCodec.of(mapper, User.class));
 * users.set("user:ann", new User("Ann", 1)).await();
 * var ann = users.getEntry("user:ann").await().orElseThrow();
 * var ifUnchanged = SetOptions.DEFAULT.onlyIf(Condition.hasVersion(ann.version()));
 * users.set("user:ann", new User("Ann", ann.value().visits() + 1), ifUnchanged).await();
 * }</pre>
 *
 * <p>A method throws {@link IllegalArgumentException} if an argument cannot be encoded. A read, scan or watch fails with
 * {@link Rejected} and the reason WRONG_TYPE if it meets data that cannot be decoded.
 */
public final class TypedTable<K, V> extends TypedReader<K, V> {
    /** A key with its value. {@link VersionedValue} describes the version, the time to live and the lease. */
    public record Entry<K, V>(K key, V value, long version, Optional<Duration> timeToLive, Optional<String> lease) {
        /** An entry without a lease. */
        public Entry(K key, V value, long version, Optional<Duration> timeToLive) {
            this(key, value, version, timeToLive, Optional.empty());
        }
    }

    /**
     * A change that a watch has reported.
     *
     * @param key empty with {@link Change.Kind#RANGE_DELETED}, {@link Change.Kind#END_OF_LISTING} and {@link
     *     Change.Kind#OTHER}
     * @param value the new value with {@link Change.Kind#SET}, and that of a string with {@link Change.Kind#LISTED}; else
     *     empty
     * @param change the kind, the version and all other details
     */
    public record Event<K, V>(Optional<K> key, Optional<V> value, Change change) {}

    /** The decoded entries of a {@link Scan}, which says how to iterate over them or subscribe to them. */
    @SuppressWarnings("IterableAndIterator") // Each call of iterator() returns a new one.
    public interface Entries<K, V>
            extends Iterator<Entry<K, V>>, Iterable<Entry<K, V>>, Flow.Publisher<Entry<K, V>>, AutoCloseable {
        /** See {@link Scan#stream}. */
        Stream<Entry<K, V>> stream();

        @Override
        void close();
    }

    private final AittaTable table;

    TypedTable(AittaTable table, Codec<K> keys, Codec<V> values) {
        super(table, keys, values);
        this.table = table;
    }

    /** Returns the underlying table, for the operations that need no codec. */
    @Override
    public AittaTable untyped() {
        return table;
    }

    /** See {@link AittaTable#set(ByteString, ByteString)}. */
    public AittaFuture<Long> set(K key, V value) {
        return table.set(encodeKey(key), encodeValue(value));
    }

    /** See {@link AittaTable#set(ByteString, ByteString, SetOptions)}. A previous value is not decoded. */
    public AittaFuture<SetResult> set(K key, V value, SetOptions options) {
        return table.set(encodeKey(key), encodeValue(value), options);
    }

    /** See {@link AittaTable#multiSet(List)}. The outcomes are in the map's order of iteration. */
    public AittaFuture<List<WriteOutcome>> multiSet(Map<K, V> entries) {
        return multiSet(entries, SetOptions.DEFAULT);
    }

    /** See {@link AittaTable#multiSet(List, SetOptions)}. The outcomes are in the map's order of iteration. */
    public AittaFuture<List<WriteOutcome>> multiSet(Map<K, V> entries, SetOptions options) {
        return table.multiSet(
                entries.entrySet().stream()
                        .map(entry -> Map.entry(encodeKey(entry.getKey()), encodeValue(entry.getValue())))
                        .toList(),
                options);
    }

    /** See {@link AittaTable#delete(ByteString)}. */
    public AittaFuture<Boolean> delete(K key) {
        return table.delete(encodeKey(key));
    }

    /** See {@link AittaTable#delete(ByteString, DeleteOptions)}. */
    public AittaFuture<DeleteResult> delete(K key, DeleteOptions options) {
        return table.delete(encodeKey(key), options);
    }

    /** See {@link AittaTable#transact}. */
    public <T extends @Nullable Object, E extends Exception> T transact(
            TransactionFunction<TypedTransactionContext<K, V>, T, E> function) throws E {
        return table.transact(context -> function.apply(in(context)));
    }

    /** Returns a view of a transaction with these codecs, so that one function can use several types of values. */
    public TypedTransactionContext<K, V> in(TransactionContext context) {
        return new TypedTransactionContext<>(context, this);
    }

    /** Returns a view with these codecs that reads at a snapshot. */
    public TypedReader<K, V> at(Snapshot snapshot) {
        return snapshot.typed(keys, values);
    }
}
