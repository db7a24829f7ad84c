package io.aitta.client;

import com.google.protobuf.ByteString;
import io.aitta.client.AittaException.Rejected;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ValueType;
import java.io.IOException;
import java.time.Duration;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Flow;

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
public final class TypedTable<K, V> {
    /** A key with its value. {@link VersionedValue} describes the version and the time to live. */
    public record Entry<K, V>(K key, V value, long version, Optional<Duration> timeToLive) {}

    /**
     * A change that a watch has reported.
     *
     * @param key empty with {@link Change.Kind#RANGE_DELETED}, and with {@link Change.Kind#OTHER}
     * @param value the new value with {@link Change.Kind#SET}, else empty
     * @param change the kind, the version and all other details
     */
    public record Event<K, V>(Optional<K> key, Optional<V> value, Change change) {}

    /** The decoded entries of a {@link Scan}, which says how to iterate over them or subscribe to them. */
    public interface Entries<K, V> extends Iterator<Entry<K, V>>, Flow.Publisher<Entry<K, V>>, AutoCloseable {
        @Override
        void close();
    }

    private final AittaTable table;
    private final Codec<K> keys;
    private final Codec<V> values;

    TypedTable(AittaTable table, Codec<K> keys, Codec<V> values) {
        this.table = table;
        this.keys = keys;
        this.values = values;
    }

    /** Returns the underlying table, for the operations that need no codec. */
    public AittaTable untyped() {
        return table;
    }

    /** Encodes a key, for example for a {@link Transaction} or a {@link WatchTarget}. */
    public ByteString encodeKey(K key) {
        return encode(keys, key);
    }

    /** Encodes a value, for example for an {@link Operation} or a {@link Condition}. */
    public ByteString encodeValue(V value) {
        return encode(values, value);
    }

    /** Reads the value of a key. The result is empty if there is none. */
    public AittaFuture<Optional<V>> get(K key) {
        ByteString encoded = encodeKey(key);
        return table.get(encoded).map(found -> found.map(value -> decode(values, value.bytes(), encoded)));
    }

    /** Reads the value of a key with its version. The result is empty if there is none. */
    public AittaFuture<Optional<Entry<K, V>>> getEntry(K key) {
        ByteString encoded = encodeKey(key);
        return table.get(encoded).map(found -> found.map(value -> entry(key, encoded, value)));
    }

    /**
     * Reads multiple keys across partitions. The call fails if any key cannot be read.
     *
     * @return the values of the keys that exist, in the order of the argument
     */
    public AittaFuture<Map<K, V>> multiGet(List<K> wanted) {
        List<K> plain = List.copyOf(wanted);
        List<ByteString> encoded = plain.stream().map(this::encodeKey).toList();
        return table.multiGet(encoded).map(outcomes -> {
            var found = new LinkedHashMap<K, V>();
            for (int i = 0; i < outcomes.size(); i++) {
                ReadOutcome outcome = outcomes.get(i);
                if (outcome instanceof ReadOutcome.Found one) {
                    found.put(plain.get(i), decode(values, one.value().bytes(), encoded.get(i)));
                } else if (!(outcome instanceof ReadOutcome.Missing)) {
                    throw ((ReadOutcome.Failed) outcome).error();
                }
            }
            return found;
        });
    }

    /** See {@link AittaTable#exists(ByteString)}. */
    public AittaFuture<Boolean> exists(K key) {
        return table.exists(encodeKey(key));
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
        return table.multiSet(entries.entrySet().stream()
                .map(entry -> Map.entry(encodeKey(entry.getKey()), encodeValue(entry.getValue())))
                .toList());
    }

    /** See {@link AittaTable#delete(ByteString)}. */
    public AittaFuture<Boolean> delete(K key) {
        return table.delete(encodeKey(key));
    }

    /** See {@link AittaTable#delete(ByteString, DeleteOptions)}. */
    public AittaFuture<DeleteResult> delete(K key, DeleteOptions options) {
        return table.delete(encodeKey(key), options);
    }

    /**
     * See {@link AittaTable#scan}. The range and the order are those of the encoded keys.
     *
     * @throws IllegalArgumentException with {@link ScanOptions#keysOnly}
     */
    public Entries<K, V> scan(KeyRange range, ScanOptions options) {
        if (options.request().getKeysOnly()) {
            throw new IllegalArgumentException("a typed scan needs the values; for keys only, scan untyped()");
        }
        Scan scan = table.scan(range, options);
        return new Entries<>() {
            @Override
            public boolean hasNext() {
                return scan.hasNext();
            }

            @Override
            public Entry<K, V> next() {
                return entry(scan.next());
            }

            @Override
            public void subscribe(Flow.Subscriber<? super Entry<K, V>> subscriber) {
                scan.subscribe(subscriber, found -> entry(found));
            }

            @Override
            public void close() {
                scan.close();
            }
        };
    }

    /**
     * Decodes the changes of a feed, for {@linkplain ChangeFeed#subscribe its one subscriber}. The feed still tells when
     * the watch is established, and from which token it can be resumed.
     */
    public Flow.Publisher<Event<K, V>> events(ChangeFeed feed) {
        return subscriber -> feed.subscribe(subscriber, this::decode);
    }

    /** Decodes one change, such as one from {@link ChangeFeed#take}. */
    public Event<K, V> decode(Change change) {
        boolean hasKey = change.kind() != Change.Kind.RANGE_DELETED && change.kind() != Change.Kind.OTHER;
        return new Event<>(
                hasKey ? Optional.of(decode(keys, change.key(), change.key())) : Optional.empty(),
                change.kind() == Change.Kind.SET
                        ? Optional.of(decode(values, change.value(), change.key()))
                        : Optional.empty(),
                change);
    }

    private Entry<K, V> entry(ScanEntry found) {
        if (found.type() != ValueType.VALUE_TYPE_STRING || found.isLargeBitmap()) {
            throw undecodable(found.key(), new IOException("it holds a collection or a large bitmap"));
        }
        return entry(decode(keys, found.key(), found.key()), found.key(), found.value());
    }

    private Entry<K, V> entry(K key, ByteString encodedKey, VersionedValue value) {
        return new Entry<>(key, decode(values, value.bytes(), encodedKey), value.version(), value.timeToLive());
    }

    private static <T> ByteString encode(Codec<T> codec, T object) {
        try {
            return codec.encode(object);
        } catch (IOException e) {
            throw new IllegalArgumentException("the argument cannot be encoded: " + e.getMessage(), e);
        }
    }

    /** @param key for the error message */
    private static <T> T decode(Codec<T> codec, ByteString bytes, ByteString key) {
        try {
            return codec.decode(bytes);
        } catch (IOException | RuntimeException e) {
            throw undecodable(key, e);
        }
    }

    private static Rejected undecodable(ByteString key, Exception cause) {
        String message = "the entry '" + key.toStringUtf8() + "' cannot be decoded: " + cause.getMessage();
        return new Rejected(Rejected.Kind.PRECONDITION, ErrorReason.WRONG_TYPE, message, null, Map.of(), cause);
    }
}
