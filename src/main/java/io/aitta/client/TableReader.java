package io.aitta.client;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.CountRequest;
import io.aitta.proto.v1.ExistsRequest;
import io.aitta.proto.v1.GetRequest;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.TimeToLiveRequest;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The reads of one table: of its newest state in an {@link AittaTable}, and of one fixed state in a {@link Snapshot}.
 * Thread-safe.
 */
public sealed class TableReader permits AittaTable, Snapshot {
    final TableScope scope;

    TableReader(TableScope scope) {
        this.scope = scope;
    }

    /** The name of the table. */
    public String name() {
        return scope.table();
    }

    /** Returns a view with text keys, and with values that this codec converts. */
    public <V> TypedReader<String, V> typed(Codec<V> values) {
        return typed(Codec.string(), values);
    }

    /** Returns a view with keys and values that these codecs convert. */
    public <K, V> TypedReader<K, V> typed(Codec<K> keys, Codec<V> values) {
        return new TypedReader<>(this, keys, values);
    }

    /** Reads the value of a key. The result is empty if there is none. */
    public AittaFuture<Optional<VersionedValue>> get(ByteString key) {
        return scope.begin(KvGrpc.getGetMethod(), key, GetRequest.newBuilder().setKey(key), Results::found);
    }

    /** Checks whether a key exists. */
    public AittaFuture<Boolean> exists(ByteString key) {
        return scope.begin(
                KvGrpc.getExistsMethod(), key, ExistsRequest.newBuilder().setKey(key), reply -> reply.getFound());
    }

    /** Returns the time until a key expires. The result is empty if the key has no value. */
    public AittaFuture<Optional<TimeToLive>> timeToLive(ByteString key) {
        return scope.begin(
                KvGrpc.getTimeToLiveMethod(),
                key,
                TimeToLiveRequest.newBuilder().setKey(key),
                Results::timeToLive);
    }

    /**
     * Reads multiple keys across partitions. The call as a whole fails only if there is no outcome for any key.
     *
     * @return an outcome for each key, in the same order
     */
    public AittaFuture<List<ReadOutcome>> multiGet(List<ByteString> keys) {
        return keys.isEmpty() ? AittaFuture.completed(List.of()) : scope.begin(new MultiGetCall(scope, keys));
    }

    /**
     * Reads the keys of a range. Except at a {@link Snapshot}, each partition is read as of its own point in time. Keys
     * that exist during the whole scan appear exactly once, in no particular order unless it is
     * {@linkplain ScanOptions#ordered ordered}. Close the scan after use.
     */
    public Scan scan(KeyRange range, ScanOptions options) {
        return new Scan(this, range, options, scope.calls().callbacks());
    }

    /**
     * Reads one page of a scan.
     *
     * @param cursor the cursor from the previous page of the same range; empty to start from the beginning
     */
    public AittaFuture<ScanPage> scanPage(KeyRange range, ScanOptions options, ByteString cursor) {
        var request = options.request().setRange(range.toProto()).setCursor(cursor);
        return scope.begin(KvGrpc.getScanPageMethod(), range, request, Results::page);
    }

    /**
     * Estimates how many keys a range has, and their size. If the range selects a hash tag that is not part of its
     * prefix, the keys are counted one by one, and the result is exact.
     */
    public AittaFuture<KeyCount> count(KeyRange range) {
        return count(range, false);
    }

    /** Counts the keys of a range one by one. The deadline must leave time for that. */
    public AittaFuture<KeyCount> countExactly(KeyRange range) {
        return count(range, true);
    }

    private AittaFuture<KeyCount> count(KeyRange range, boolean isExact) {
        return scope.begin(
                KvGrpc.getCountMethod(),
                range,
                CountRequest.newBuilder().setRange(range.toProto()).setExact(isExact),
                reply -> new KeyCount(reply.getKeys(), reply.getBytes(), reply.getExact()));
    }

    // ---- with text or arrays

    /** See {@link #get(ByteString)}. */
    public AittaFuture<Optional<VersionedValue>> get(String key) {
        return get(utf8(key));
    }

    /** See {@link #get(ByteString)}. */
    public AittaFuture<Optional<VersionedValue>> get(byte[] key) {
        return get(bytes(key));
    }

    /** See {@link #exists(ByteString)}. */
    public AittaFuture<Boolean> exists(String key) {
        return exists(utf8(key));
    }

    /** See {@link #exists(ByteString)}. */
    public AittaFuture<Boolean> exists(byte[] key) {
        return exists(bytes(key));
    }

    /** See {@link #timeToLive(ByteString)}. */
    public AittaFuture<Optional<TimeToLive>> timeToLive(String key) {
        return timeToLive(utf8(key));
    }

    /** See {@link #timeToLive(ByteString)}. */
    public AittaFuture<Optional<TimeToLive>> timeToLive(byte[] key) {
        return timeToLive(bytes(key));
    }

    /** See {@link #multiGet(List)}. */
    public AittaFuture<List<ReadOutcome>> multiGet(String... keys) {
        return multiGet(Stream.of(keys).map(TableReader::utf8).toList());
    }

    static ByteString utf8(String text) {
        return Utf8.encode(text);
    }

    static ByteString bytes(byte[] bytes) {
        return ByteString.copyFrom(bytes);
    }
}
