package io.aitta.client;

import com.google.protobuf.ByteString;
import io.aitta.client.AittaException.Rejected;
import io.aitta.client.TypedTable.Entries;
import io.aitta.client.TypedTable.Entry;
import io.aitta.client.TypedTable.Event;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ValueType;
import java.io.IOException;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Flow;
import java.util.stream.Stream;

/** The reads of a {@link TypedTable}, which a {@link Snapshot} offers too. Thread-safe. */
public sealed class TypedReader<K, V> permits TypedTable {
    private final TableReader table;
    final Codec<K> keys;
    final Codec<V> values;

    TypedReader(TableReader table, Codec<K> keys, Codec<V> values) {
        this.table = table;
        this.keys = keys;
        this.values = values;
    }

    /** Returns the underlying reader, for the operations that need no codec. */
    public TableReader untyped() {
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

    /** See {@link TableReader#exists(ByteString)}. */
    public AittaFuture<Boolean> exists(K key) {
        return table.exists(encodeKey(key));
    }

    /**
     * See {@link TableReader#scan}. The range and the order are those of the encoded keys.
     *
     * @throws IllegalArgumentException with {@link ScanOptions#keysOnly}
     */
    public Entries<K, V> scan(KeyRange range, ScanOptions options) {
        return decoded(table.scan(range, withValues(options)));
    }

    @SuppressWarnings("IterableAndIterator") // Each call of iterator() returns a new one.
    private Entries<K, V> decoded(Scan scan) {
        return new Entries<>() {
            @Override
            public Entries<K, V> iterator() {
                return decoded(scan.iterator());
            }

            @Override
            public Stream<Entry<K, V>> stream() {
                return scan.stream().map(found -> entry(found));
            }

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
        Change.Kind kind = change.kind();
        boolean hasKey =
                kind != Change.Kind.RANGE_DELETED && kind != Change.Kind.END_OF_LISTING && kind != Change.Kind.OTHER;
        boolean hasValue =
                kind == Change.Kind.SET || kind == Change.Kind.LISTED && change.type() == ValueType.VALUE_TYPE_STRING;
        return new Event<>(
                hasKey ? Optional.of(decode(keys, change.key(), change.key())) : Optional.empty(),
                hasValue ? Optional.of(decode(values, change.value(), change.key())) : Optional.empty(),
                change);
    }

    /** Decodes the {@linkplain Change#previous value that a change has replaced or removed}. */
    public Optional<V> previous(Change change) {
        return change.previous().map(value -> decode(values, value.bytes(), change.key()));
    }

    static ScanOptions withValues(ScanOptions options) {
        if (options.request().getKeysOnly()) {
            throw new IllegalArgumentException("a typed scan needs the values; for keys only, scan untyped()");
        }
        return options;
    }

    Entry<K, V> entry(ScanEntry found) {
        if (found.type() != ValueType.VALUE_TYPE_STRING || found.isLargeBitmap()) {
            throw undecodable(found.key(), new IOException("it holds a collection or a large bitmap"));
        }
        return entry(decode(keys, found.key(), found.key()), found.key(), found.value());
    }

    Entry<K, V> entry(K key, ByteString encodedKey, VersionedValue value) {
        return new Entry<>(
                key, decode(values, value.bytes(), encodedKey), value.version(), value.timeToLive(), value.lease());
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
