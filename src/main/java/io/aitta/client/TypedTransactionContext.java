package io.aitta.client;

import com.google.protobuf.ByteString;
import io.aitta.client.TypedTable.Entry;
import java.util.Iterator;
import java.util.Optional;

/** A view of a {@link TransactionContext} with the codecs of a {@link TypedTable}. Not thread-safe. */
public final class TypedTransactionContext<K, V> {
    private final TransactionContext context;
    private final TypedReader<K, V> codecs;

    TypedTransactionContext(TransactionContext context, TypedReader<K, V> codecs) {
        this.context = context;
        this.codecs = codecs;
    }

    /** Returns the underlying context, for the operations that need no codec. */
    public TransactionContext untyped() {
        return context;
    }

    /** Reads the value of a key. The result is empty if there is none. */
    public Optional<V> get(K key) {
        ByteString encoded = codecs.encodeKey(key);
        return context.get(encoded)
                .map(value -> codecs.entry(key, encoded, value).value());
    }

    /**
     * See {@link TransactionContext#scan}. The range and the order are those of the encoded keys.
     *
     * @throws IllegalArgumentException with {@link ScanOptions#keysOnly}
     */
    public Iterator<Entry<K, V>> scan(KeyRange range, ScanOptions options) {
        Iterator<ScanEntry> scan = context.scan(range, TypedReader.withValues(options));
        return new Iterator<>() {
            @Override
            public boolean hasNext() {
                return scan.hasNext();
            }

            @Override
            public Entry<K, V> next() {
                return codecs.entry(scan.next());
            }
        };
    }

    /** See {@link TransactionContext#set(ByteString, ByteString)}. */
    public void set(K key, V value) {
        set(key, value, SetOptions.DEFAULT);
    }

    /** See {@link TransactionContext#set(ByteString, ByteString, SetOptions)}. */
    public void set(K key, V value, SetOptions options) {
        context.set(codecs.encodeKey(key), codecs.encodeValue(value), options);
    }

    /** See {@link TransactionContext#require}. */
    public void require(Lease lock) {
        context.require(lock);
    }

    /** See {@link TransactionContext#delete(ByteString)}. */
    public void delete(K key) {
        context.delete(codecs.encodeKey(key));
    }
}
