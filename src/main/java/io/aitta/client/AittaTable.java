package io.aitta.client;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.AppendRequest;
import io.aitta.proto.v1.CountRequest;
import io.aitta.proto.v1.DeleteRangeRequest;
import io.aitta.proto.v1.DeleteResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ExistsRequest;
import io.aitta.proto.v1.ExpireRequest;
import io.aitta.proto.v1.FlushRequest;
import io.aitta.proto.v1.GetRequest;
import io.aitta.proto.v1.IncrementRequest;
import io.aitta.proto.v1.KeyValue;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.MultiDeleteRequest;
import io.aitta.proto.v1.MultiDeleteResponse;
import io.aitta.proto.v1.MultiSetRequest;
import io.aitta.proto.v1.MultiSetResponse;
import io.aitta.proto.v1.PersistRequest;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.SetFieldsRequest;
import io.aitta.proto.v1.SetResponse;
import io.aitta.proto.v1.TimeToLiveRequest;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * Reads and writes the keys of one table. Immutable, thread-safe and cheap to create.
 *
 * <p>Keys and values are bytes. Methods take them as a {@link ByteString}, as a {@code byte[]}, or as a {@code String},
 * which is stored in UTF-8. Text with a lone surrogate has no such form, and causes an {@link IllegalArgumentException}.
 *
 * <p>Every call returns an {@link AittaFuture} immediately; {@link AittaFuture#await} waits for the result. A write is
 * acknowledged when a majority of the replicas has fsynced it. It is applied once, even if it had to be sent several
 * times. {@link Acknowledgement#FAST} gives weaker guarantees.
 */
public final class AittaTable {
    private static final MultiWriteCall.Outcomes<MultiSetResponse, WriteOutcome> WRITE_OUTCOMES =
            new MultiWriteCall.Outcomes<>(
                    reply ->
                            reply.getWritesList().stream().map(Results::outcome).toList(),
                    outcome -> outcome instanceof WriteOutcome.Failed failed ? failed.error() : null,
                    WriteOutcome.Failed::new);
    private static final MultiWriteCall.Outcomes<MultiDeleteResponse, DeleteOutcome> DELETE_OUTCOMES =
            new MultiWriteCall.Outcomes<>(
                    reply -> reply.getDeletesList().stream()
                            .map(Results::outcome)
                            .toList(),
                    outcome -> outcome instanceof DeleteOutcome.Failed failed ? failed.error() : null,
                    DeleteOutcome.Failed::new);

    private final TableScope scope;

    AittaTable(TableScope scope) {
        this.scope = scope;
    }

    public String name() {
        return scope.table();
    }

    /** Returns a view of this table with the given per-call deadline, which must be positive. */
    public AittaTable withDeadline(Duration deadline) {
        return new AittaTable(scope.withDeadline(deadline));
    }

    /** Returns a view with the given read consistency. The default is {@link Consistency#TABLE_DEFAULT}. */
    public AittaTable withConsistency(Consistency consistency) {
        return new AittaTable(scope.withConsistency(consistency));
    }

    /** Returns a view with the given write acknowledgement. The default is {@link Acknowledgement#QUORUM}. */
    public AittaTable withAcknowledgement(Acknowledgement acknowledgement) {
        return new AittaTable(scope.withAcknowledgement(acknowledgement));
    }

    /** Returns a view of this table with text keys, and with values that this codec converts. */
    public <V> TypedTable<String, V> typed(Codec<V> values) {
        return typed(Codec.string(), values);
    }

    /** Returns a view of this table with keys and values that these codecs convert. */
    public <K, V> TypedTable<K, V> typed(Codec<K> keys, Codec<V> values) {
        return new TypedTable<>(this, keys, values);
    }

    /** Watches all changes from now on. The feed may start with slightly older changes. Close it after use. */
    public ChangeFeed watch(WatchTarget target) {
        return watch(target, ByteString.EMPTY);
    }

    /**
     * Resumes watching from a token. Close the feed after use.
     *
     * @param token the {@link ChangeFeed#token} of a feed that had the same target, or a broader one
     */
    public ChangeFeed watch(WatchTarget target, ByteString token) {
        return new ChangeFeed(scope.table(), target, token, scope.calls());
    }

    /** Returns the distributed lock that is stored under this key. */
    public Mutex mutex(String name) {
        return new Mutex(scope, utf8(name), Mutex.DEFAULT_LEASE, "");
    }

    /** Returns the leader election that is stored under this key. */
    public Election election(String name) {
        return new Election(scope, utf8(name), mutex(name));
    }

    // ---- one key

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
     * Stores a value, with the table's default time to live.
     *
     * @return the new version of the key
     */
    public AittaFuture<Long> set(ByteString key, ByteString value) {
        return set(key, value, SetOptions.DEFAULT, SetResponse::getVersion);
    }

    /** Stores a value with options, such as a condition or a time to live. */
    public AittaFuture<SetResult> set(ByteString key, ByteString value, SetOptions options) {
        return set(key, value, options, Results::set);
    }

    private <T> AittaFuture<T> set(
            ByteString key, ByteString value, SetOptions options, Function<SetResponse, T> result) {
        return scope.begin(
                KvGrpc.getSetMethod(), key, options.request().setKey(key).setValue(value), result);
    }

    /**
     * Appends bytes to a value. A missing key counts as empty. The key keeps its time to live. Rejected with
     * VALUE_TOO_LARGE if the new value would be too large.
     */
    public AittaFuture<AppendResult> append(ByteString key, ByteString value) {
        return scope.begin(
                KvGrpc.getAppendMethod(),
                key,
                AppendRequest.newBuilder().setKey(key).setValue(value),
                reply -> new AppendResult(reply.getVersion(), reply.getLength()));
    }

    /**
     * Removes a key.
     *
     * @return whether the key existed
     */
    public AittaFuture<Boolean> delete(ByteString key) {
        return delete(key, DeleteOptions.DEFAULT, DeleteResponse::getExisted);
    }

    /** Removes a key if a condition holds. */
    public AittaFuture<DeleteResult> delete(ByteString key, DeleteOptions options) {
        return delete(key, options, Results::delete);
    }

    private <T> AittaFuture<T> delete(ByteString key, DeleteOptions options, Function<DeleteResponse, T> result) {
        return scope.begin(KvGrpc.getDeleteMethod(), key, options.request().setKey(key), result);
    }

    /**
     * Increments a value that holds a signed 64-bit decimal integer. A missing key counts as 0. The key keeps its time
     * to live. Rejected with NOT_A_NUMBER or OVERFLOW.
     *
     * @param amount may be negative, or 0
     */
    public AittaFuture<IncrementResult> increment(ByteString key, long amount) {
        return scope.begin(
                KvGrpc.getIncrementMethod(),
                key,
                IncrementRequest.newBuilder().setKey(key).setAmount(amount),
                reply -> new IncrementResult(reply.getVersion(), reply.getValue()));
    }

    /**
     * Sets fields of a hash, like Redis's HSET. If the key is missing, a hash without a time to live is created.
     * Rejected with WRONG_TYPE if the key holds a plain value.
     *
     * @param fields values by name, at least one
     * @return the key's version
     */
    public AittaFuture<Long> setFields(ByteString key, Map<ByteString, ByteString> fields) {
        return setFields(key, fields, 0);
    }

    /**
     * Like {@link #setFields(ByteString, Map)}, with a time to live for a hash that the call creates.
     *
     * @param timeToLive rounded up to milliseconds
     * @throws IllegalArgumentException if it is not positive
     */
    public AittaFuture<Long> setFields(ByteString key, Map<ByteString, ByteString> fields, Duration timeToLive) {
        return setFields(key, fields, Millis.of("a time to live", timeToLive));
    }

    private AittaFuture<Long> setFields(ByteString key, Map<ByteString, ByteString> fields, long timeToLiveMillis) {
        var request = SetFieldsRequest.newBuilder().setKey(key).setTimeToLiveMillis(timeToLiveMillis);
        fields.forEach((name, value) -> request.addFieldsBuilder().setName(name).setValue(value));
        return scope.begin(KvGrpc.getSetFieldsMethod(), key, request, reply -> reply.getVersion());
    }

    /**
     * Sets a key's time to live. Does nothing if the key does not exist.
     *
     * @param timeToLive must be positive; rounded up to milliseconds. Other values are rejected with BAD_TIME_TO_LIVE
     * @return whether the key existed
     */
    public AittaFuture<Boolean> expire(ByteString key, Duration timeToLive) {
        if (timeToLive.isZero() || timeToLive.isNegative()) {
            return AittaFuture.rejected(
                    ErrorReason.BAD_TIME_TO_LIVE, "a time to live must be above zero, not " + timeToLive);
        }
        var request =
                ExpireRequest.newBuilder().setKey(key).setTimeToLiveMillis(Millis.of("a time to live", timeToLive));
        return scope.begin(KvGrpc.getExpireMethod(), key, request, reply -> reply.getExisted());
    }

    /**
     * Removes the time to live of a key, so that it never expires.
     *
     * @return whether the key existed
     */
    public AittaFuture<Boolean> persist(ByteString key) {
        return scope.begin(
                KvGrpc.getPersistMethod(), key, PersistRequest.newBuilder().setKey(key), reply -> reply.getExisted());
    }

    // ---- many keys

    /**
     * Reads multiple keys across partitions. The call as a whole fails only if there is no outcome for any key.
     *
     * @return an outcome for each key, in the same order
     */
    public AittaFuture<List<ReadOutcome>> multiGet(List<ByteString> keys) {
        return keys.isEmpty() ? AittaFuture.completed(List.of()) : scope.begin(new MultiGetCall(scope, keys));
    }

    /**
     * Writes multiple entries across partitions, with the table's default time to live. Each entry is atomic, but the
     * batch is not. The call as a whole fails only if there is no outcome for any entry. If a key occurs twice, only
     * its last entry is written.
     *
     * @return an outcome for each entry, in the same order
     */
    public AittaFuture<List<WriteOutcome>> multiSet(List<Map.Entry<ByteString, ByteString>> entries) {
        return setAll(entries, KeyValue.newBuilder());
    }

    /**
     * Writes multiple entries like {@link #multiSet(List)}, with one time to live for all of them.
     *
     * @param timeToLive must be positive; rounded up to milliseconds
     * @throws IllegalArgumentException if it is not positive
     */
    public AittaFuture<List<WriteOutcome>> multiSet(
            List<Map.Entry<ByteString, ByteString>> entries, Duration timeToLive) {
        return setAll(entries, KeyValue.newBuilder().setTimeToLiveMillis(Millis.of("a time to live", timeToLive)));
    }

    /** Writes multiple entries like {@link #multiSet(List)}, but they never expire, whatever the table's default is. */
    public AittaFuture<List<WriteOutcome>> multiSetNeverExpiring(List<Map.Entry<ByteString, ByteString>> entries) {
        return setAll(entries, KeyValue.newBuilder().setTimeToLiveMillis(0));
    }

    /** @param message a builder that is reused for each entry */
    private AittaFuture<List<WriteOutcome>> setAll(
            List<Map.Entry<ByteString, ByteString>> entries, KeyValue.Builder message) {
        return multiSetEntries(entries.stream()
                .map(entry -> message.setKey(entry.getKey())
                        .setValue(entry.getValue())
                        .build())
                .toList());
    }

    /** Writes multiple entries like {@link #multiSet(List)}. Each has its own time to live, and may be a collection. */
    public AittaFuture<List<WriteOutcome>> multiSetEntries(List<KeyValue> entries) {
        if (entries.isEmpty()) {
            return AittaFuture.completed(List.of());
        }
        var request = MultiSetRequest.newBuilder().addAllEntries(entries);
        var firstKey = entries.get(0).getKey();
        return scope.begin(new MultiWriteCall<>(
                scope, KvGrpc.getMultiSetMethod(), firstKey, entries.size(), request, WRITE_OUTCOMES));
    }

    /**
     * Removes multiple keys across partitions. Some removals may fail while others succeed. The call as a whole fails
     * only if there is no outcome for any key.
     *
     * @return an outcome for each key, in the same order
     */
    public AittaFuture<List<DeleteOutcome>> multiDelete(List<ByteString> keys) {
        if (keys.isEmpty()) {
            return AittaFuture.completed(List.of());
        }
        var request = MultiDeleteRequest.newBuilder().addAllKeys(keys);
        return scope.begin(new MultiWriteCall<>(
                scope, KvGrpc.getMultiDeleteMethod(), keys.get(0), keys.size(), request, DELETE_OUTCOMES));
    }

    /**
     * Evaluates the conditions and executes one of two operation lists, atomically and in isolation from other calls.
     * The keys may be in any partitions.
     */
    public AittaFuture<TransactionResult> transaction(Transaction transaction) {
        var request = transaction.request();
        return scope.begin(
                KvGrpc.getTransactionMethod(),
                transaction.anyKey(),
                request,
                reply -> Results.transaction(request, reply));
    }

    // ---- Redis commands

    /**
     * Runs a Redis data command, such as HGETALL, XADD or EVAL. A write is applied exactly once, and is never
     * {@link Acknowledgement#FAST}. A read uses this view's consistency, and its reply is limited to
     * {@code aitta.limits.request-bytes}. A blocking command, such as BLPOP, tries once and does not wait. A read with keys of
     * several partitions is always strong.
     *
     * <pre>{@code
     * table.execute("RPUSH", "jobs", "a", "b").await();
     * for (var job : table.execute("LRANGE", "jobs", "0", "-1").await().getElementsList()) {
     *     System.out.println(job.getText().toStringUtf8());
     * }
     * }</pre>
     *
     * @return fails with {@link AittaException.Rejected} if the reply is an error. As in Redis, a script that raises an
     *     error keeps the writes that it has made before
     */
    public AittaFuture<RedisReply> execute(List<ByteString> command) {
        return RedisCall.run(inSession().withDeadline(scope.commandDeadline()), command);
    }

    /** See {@link #execute(List)}. */
    public AittaFuture<RedisReply> execute(String... command) {
        return execute(Stream.of(command).map(AittaTable::utf8).toList());
    }

    // ---- ranges

    /**
     * Reads the keys of a range. Each partition is read from a snapshot, and the next partition from a later one. Keys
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
     * Removes all keys of a range. This is atomic within each partition, but not across partitions. Rejected with
     * BAD_RANGE for the whole table; use {@link #flush} for that.
     *
     * <p>If the range selects a hash tag that is not part of its prefix, the keys are removed one by one. Keys that are
     * written meanwhile are kept. If the deadline expires first, the call fails with
     * {@link AittaException.OutcomeUnknown}, whose message has the number of removed keys. Call again to remove the
     * rest.
     */
    public AittaFuture<Void> deleteRange(KeyRange range) {
        var request = DeleteRangeRequest.newBuilder().setRange(range.toProto());
        return inSession().begin(KvGrpc.getDeleteRangeMethod(), range, request, reply -> null);
    }

    /** Removes all keys of the table. This is atomic within each partition, but not across partitions. */
    public AittaFuture<Void> flush() {
        return inSession().begin(KvGrpc.getFlushMethod(), KeyRange.all(), FlushRequest.newBuilder(), reply -> null);
    }

    /**
     * The scope with QUORUM acknowledgement, whose writes use the write session; FAST writes do not. A write to several
     * partitions needs the session, so that a retry can complete it after some partitions have rejected it.
     */
    private TableScope inSession() {
        return scope.withAcknowledgement(Acknowledgement.QUORUM);
    }

    /**
     * Estimates how many keys a range has, and their size. If the range selects a hash tag that is not part of its
     * prefix, the keys are counted one by one, and the result is exact.
     */
    public AittaFuture<KeyCount> count(KeyRange range) {
        return scope.begin(
                KvGrpc.getCountMethod(),
                range,
                CountRequest.newBuilder().setRange(range.toProto()),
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

    /** See {@link #set(ByteString, ByteString)}. */
    public AittaFuture<Long> set(String key, String value) {
        return set(utf8(key), utf8(value));
    }

    /** See {@link #set(ByteString, ByteString)}. */
    public AittaFuture<Long> set(String key, byte[] value) {
        return set(utf8(key), bytes(value));
    }

    /** See {@link #set(ByteString, ByteString)}. */
    public AittaFuture<Long> set(byte[] key, byte[] value) {
        return set(bytes(key), bytes(value));
    }

    /** See {@link #set(ByteString, ByteString, SetOptions)}. */
    public AittaFuture<SetResult> set(String key, String value, SetOptions options) {
        return set(utf8(key), utf8(value), options);
    }

    /** See {@link #set(ByteString, ByteString, SetOptions)}. */
    public AittaFuture<SetResult> set(String key, byte[] value, SetOptions options) {
        return set(utf8(key), bytes(value), options);
    }

    /** See {@link #set(ByteString, ByteString, SetOptions)}. */
    public AittaFuture<SetResult> set(byte[] key, byte[] value, SetOptions options) {
        return set(bytes(key), bytes(value), options);
    }

    /** See {@link #append(ByteString, ByteString)}. */
    public AittaFuture<AppendResult> append(String key, String value) {
        return append(utf8(key), utf8(value));
    }

    /** See {@link #append(ByteString, ByteString)}. */
    public AittaFuture<AppendResult> append(String key, byte[] value) {
        return append(utf8(key), bytes(value));
    }

    /** See {@link #append(ByteString, ByteString)}. */
    public AittaFuture<AppendResult> append(byte[] key, byte[] value) {
        return append(bytes(key), bytes(value));
    }

    /** See {@link #delete(ByteString)}. */
    public AittaFuture<Boolean> delete(String key) {
        return delete(utf8(key));
    }

    /** See {@link #delete(ByteString)}. */
    public AittaFuture<Boolean> delete(byte[] key) {
        return delete(bytes(key));
    }

    /** See {@link #delete(ByteString, DeleteOptions)}. */
    public AittaFuture<DeleteResult> delete(String key, DeleteOptions options) {
        return delete(utf8(key), options);
    }

    /** See {@link #delete(ByteString, DeleteOptions)}. */
    public AittaFuture<DeleteResult> delete(byte[] key, DeleteOptions options) {
        return delete(bytes(key), options);
    }

    /** See {@link #increment(ByteString, long)}. */
    public AittaFuture<IncrementResult> increment(String key, long amount) {
        return increment(utf8(key), amount);
    }

    /** See {@link #increment(ByteString, long)}. */
    public AittaFuture<IncrementResult> increment(byte[] key, long amount) {
        return increment(bytes(key), amount);
    }

    /** See {@link #expire(ByteString, Duration)}. */
    public AittaFuture<Boolean> expire(String key, Duration timeToLive) {
        return expire(utf8(key), timeToLive);
    }

    /** See {@link #expire(ByteString, Duration)}. */
    public AittaFuture<Boolean> expire(byte[] key, Duration timeToLive) {
        return expire(bytes(key), timeToLive);
    }

    /** See {@link #persist(ByteString)}. */
    public AittaFuture<Boolean> persist(String key) {
        return persist(utf8(key));
    }

    /** See {@link #persist(ByteString)}. */
    public AittaFuture<Boolean> persist(byte[] key) {
        return persist(bytes(key));
    }

    /** See {@link #multiGet(List)}. */
    public AittaFuture<List<ReadOutcome>> multiGet(String... keys) {
        return multiGet(Stream.of(keys).map(AittaTable::utf8).toList());
    }

    /** See {@link #multiSet(List)}. */
    public AittaFuture<List<WriteOutcome>> multiSet(Map<String, String> entries) {
        return multiSet(entries.entrySet().stream()
                .map(entry -> Map.entry(utf8(entry.getKey()), utf8(entry.getValue())))
                .toList());
    }

    /** See {@link #multiDelete(List)}. */
    public AittaFuture<List<DeleteOutcome>> multiDelete(String... keys) {
        return multiDelete(Stream.of(keys).map(AittaTable::utf8).toList());
    }

    private static ByteString utf8(String text) {
        return Utf8.encode(text);
    }

    private static ByteString bytes(byte[] bytes) {
        return ByteString.copyFrom(bytes);
    }
}
