package io.aitta.client;

import com.google.protobuf.ByteString;
import com.google.protobuf.DescriptorProtos.MethodOptions.IdempotencyLevel;
import io.aitta.proto.v1.AppendRequest;
import io.aitta.proto.v1.DeleteRangeRequest;
import io.aitta.proto.v1.DeleteResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ExpireRequest;
import io.aitta.proto.v1.FlushRequest;
import io.aitta.proto.v1.GrantLeaseRequest;
import io.aitta.proto.v1.IncrementRequest;
import io.aitta.proto.v1.KeyValue;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.MultiDeleteRequest;
import io.aitta.proto.v1.MultiDeleteResponse;
import io.aitta.proto.v1.MultiSetRequest;
import io.aitta.proto.v1.MultiSetResponse;
import io.aitta.proto.v1.PersistRequest;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.RequestHeader;
import io.aitta.proto.v1.SetFieldsRequest;
import io.aitta.proto.v1.SetResponse;
import io.aitta.proto.v1.TakeSnapshotRequest;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.Function;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Reads and writes the keys of one table. Immutable, thread-safe and cheap to create.
 *
 * <p>Keys and values are bytes. Methods take them as a {@link ByteString}, as a {@code byte[]}, or as a {@code String},
 * which is stored in UTF-8. Text with a lone surrogate has no such form, and causes an {@link IllegalArgumentException}.
 *
 * <p>Every call returns an {@link AittaFuture} immediately; {@link AittaFuture#await} waits for the result. A write is
 * acknowledged when a majority of the replicas has fsynced it. It is applied once, even if it had to be sent several
 * times. {@link Acknowledgement#FAST} gives weaker guarantees. Only the methods that return no future, such as
 * {@link #snapshot}, {@link #lease} and {@link #transact}, block.
 */
public final class AittaTable extends TableReader {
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

    AittaTable(TableScope scope) {
        super(scope);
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

    /** Returns a view whose key operations wait for their results, as suits virtual threads. */
    public BlockingTable blocking() {
        return new BlockingTable(this);
    }

    /** Returns a view of this table with text keys, and with values that this codec converts. */
    @Override
    public <V> TypedTable<String, V> typed(Codec<V> values) {
        return typed(Codec.string(), values);
    }

    /** Returns a view of this table with keys and values that these codecs convert. */
    @Override
    public <K, V> TypedTable<K, V> typed(Codec<K> keys, Codec<V> values) {
        return new TypedTable<>(this, keys, values);
    }

    /**
     * Watches all changes from now on. Unless it begins {@linkplain WatchTarget#withListing with a listing}, the feed may
     * start with slightly older changes. Close it after use.
     */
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

    /**
     * Keeps the keys with this prefix and their values in memory, and up to date. Blocks until they are listed. Close the
     * mirror after use.
     *
     * @throws AittaException if the watch is rejected, or if no keys arrive within the table's deadline
     */
    public Mirror mirror(ByteString prefix) {
        return Mirror.open(scope, prefix);
    }

    /** Mirrors the keys that start with this text. See {@link #mirror(ByteString)}. */
    public Mirror mirror(String prefix) {
        return mirror(utf8(prefix));
    }

    /** Returns the distributed lock that is stored under this key. */
    public Mutex mutex(String name) {
        return new Mutex(scope, utf8(name), Mutex.DEFAULT_LEASE, "");
    }

    /** Returns the leader election that is stored under this key. */
    public Election election(String name) {
        return new Election(scope, utf8(name), mutex(name));
    }

    // ---- snapshots

    /** Takes a snapshot of the whole table, with a lifetime of five minutes. See {@link #snapshot(KeyRange, Duration)}. */
    public Snapshot snapshot() {
        return snapshot(KeyRange.all(), Snapshot.DEFAULT_LIFETIME);
    }

    /**
     * Takes a snapshot, and waits for it. Close it after use.
     *
     * @param range the keys that will be read. A snapshot within one hash tag involves only that tag's partition, and
     *     has no other keys. Any other has the whole table
     * @param lifetime after this time the nodes close the snapshot; at most one hour
     * @throws AittaException with TOO_MANY_SNAPSHOTS if too many are open
     * @throws IllegalArgumentException if the lifetime is not positive
     */
    public Snapshot snapshot(KeyRange range, Duration lifetime) {
        String requestId = UUID.randomUUID().toString();
        var request = TakeSnapshotRequest.newBuilder()
                .setHeader(RequestHeader.newBuilder().setRequestId(requestId))
                .setRange(range.toProto())
                .setLifetimeMillis(Millis.of("a lifetime", lifetime));
        var taking = scope.begin(KvGrpc.getTakeSnapshotMethod(), range, request, reply -> new Snapshot(scope, reply));
        try {
            return taking.await();
        } catch (AittaException.Unavailable | AittaException.OutcomeUnknown unknown) {
            // After an interrupt, the call is still in progress.
            taking.whenComplete(
                    (_, _) -> scope.calls().beginInternal(Snapshot.closing(name(), requestId), scope.deadline()));
            throw unknown;
        }
    }

    /**
     * Returns the snapshot with this {@linkplain Snapshot#token token}, which any client may have taken. Needs no request:
     * if the snapshot has ended, its reads fail. Closing it closes it for all clients, unless it is {@linkplain
     * Snapshot#detach detached} first.
     *
     * @throws IllegalArgumentException if the text is not a token
     */
    public Snapshot openSnapshot(String token) {
        return Snapshot.open(scope, token);
    }

    /**
     * Returns a view that reads at the snapshot with this {@linkplain Snapshot#id id}, which any client may have taken.
     *
     * @throws IllegalArgumentException if the id is empty, which a node would read as no snapshot
     */
    public TableReader atSnapshot(ByteString id) {
        if (id.isEmpty()) {
            throw new IllegalArgumentException("the id of a snapshot cannot be empty");
        }
        return new TableReader(scope.at(id));
    }

    /** Closes the snapshot with this {@linkplain Snapshot#id id}. Succeeds if it is gone already. */
    public AittaFuture<Void> closeSnapshot(ByteString id) {
        return scope.begin(Snapshot.closing(name(), id));
    }

    // ---- leases

    /** Takes a lease with the default options. See {@link #lease(Duration, LeaseOptions)}. */
    public KeyLease lease(Duration duration) {
        return lease(duration, LeaseOptions.DEFAULT);
    }

    /**
     * Takes a lease, and keeps it alive in the background until it is closed or lost.
     *
     * @param duration for how long the keys outlive a crashed holder: from one second to one day. With less than about
     *     5 s, a failover can cost a healthy holder its lease
     * @throws AittaException with BAD_LEASE if the duration is outside of these bounds
     * @throws IllegalArgumentException if it is not positive
     */
    public KeyLease lease(Duration duration, LeaseOptions options) {
        long sentNanos = LeaseClock.SYSTEM.nanos();
        return new KeyLease(scope, grantLease(duration, options).await(), Millis.of("a lease", duration), sentNanos);
    }

    /** Creates a lease with the default options. See {@link #grantLease(Duration, LeaseOptions)}. */
    public AittaFuture<String> grantLease(Duration duration) {
        return grantLease(duration, LeaseOptions.DEFAULT);
    }

    /**
     * Creates a lease that the client neither renews nor revokes by itself. Most programs use {@link #lease} instead.
     *
     * @return the id of the lease
     */
    public AittaFuture<String> grantLease(Duration duration, LeaseOptions options) {
        var request = options.request().setTable(name()).setLeaseMillis(Millis.of("a lease", duration));
        // A node of release 0.7.0 rejects the request id.
        return grant(request.clone().setRequestId(UUID.randomUUID().toString()))
                .orElse(ErrorReason.BAD_FIELD, () -> grant(request));
    }

    private AittaFuture<String> grant(GrantLeaseRequest.Builder request) {
        // A lease whose id has reached no client has no keys, and just ends.
        return scope.begin(new RetryableCall.Single<>(
                KvGrpc.getGrantLeaseMethod(),
                IdempotencyLevel.NO_SIDE_EFFECTS,
                new Router.Place(name(), request.getBeside().toByteArray()),
                request,
                reply -> reply.getLease()));
    }

    /**
     * Renews a lease that any client of the same user has {@linkplain #grantLease granted} or {@linkplain KeyLease#detach
     * detached}, and from then on holds it like one from {@link #lease}.
     *
     * @throws AittaException with LEASE_NOT_FOUND if the lease has ended
     */
    public KeyLease takeOverLease(String id) {
        return KeyLease.takeOver(scope, id);
    }

    /**
     * Writes a key with a lease beside it, and writes it again with a new lease whenever that is lost. The key has no time
     * to live. Blocks for the first write. Close the registration after use.
     *
     * @param duration see {@link #lease(Duration, LeaseOptions)}
     * @throws AittaException if the first write fails
     */
    public Registration register(ByteString key, ByteString value, Duration duration) {
        return Registration.open(this, key, value, duration);
    }

    /** See {@link #register(ByteString, ByteString, Duration)}. */
    public Registration register(String key, String value, Duration duration) {
        return register(utf8(key), utf8(value), duration);
    }

    /**
     * Extends the lease with this id once.
     *
     * @return false if the lease has ended
     */
    public AittaFuture<Boolean> keepAlive(String lease) {
        return scope.begin(new Holdings.Granted(name(), lease).renewal());
    }

    /** Ends the lease with this id, and deletes its keys. Succeeds if it has ended already. */
    public AittaFuture<Void> revokeLease(String lease) {
        return scope.begin(new Holdings.Granted(name(), lease).release());
    }

    // ---- one key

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

    /**
     * Writes multiple entries like {@link #multiSet(List)}, with the time to live and the lease of these options.
     *
     * @throws IllegalArgumentException if the options have a condition, ask for the previous value, or keep the lease
     */
    public AittaFuture<List<WriteOutcome>> multiSet(
            List<Map.Entry<ByteString, ByteString>> entries, SetOptions options) {
        var set = options.unconditional();
        if (set.getKeepLease()) {
            throw new IllegalArgumentException("keepingLease is not for a batch; use single sets or a transaction");
        }
        var message = KeyValue.newBuilder().setLease(set.getLease());
        return setAll(
                entries, set.hasTimeToLiveMillis() ? message.setTimeToLiveMillis(set.getTimeToLiveMillis()) : message);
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

    /**
     * Runs a function as a strictly serializable transaction, on the calling thread. The function reads and writes
     * through its {@link TransactionContext}. Its writes are committed if nothing that it has read has changed, and
     * otherwise it runs again, after a backoff. So it should have no other effects.
     *
     * <pre>{@code
     * boolean isRemoved = table.transact(tx -> {
     *     if (!tx.isEmpty(KeyRange.ofPrefix("{home}/ann/"))) {
     *         return false;
     *     }
     *     tx.delete("{home}/ann");
     *     return true;
     * });
     * }</pre>
     *
     * <p>The writes are applied at most once, and once if this method returns. Reads are always strong, and the commit is
     * never {@link Acknowledgement#FAST}. No attempt begins after the deadline, and none may read for longer than the
     * deadline. A function that only reads needs the right to write too; a {@link Snapshot} does not.
     *
     * @return the result of the attempt that has committed
     * @throws E what the function has thrown, if its reads were still valid. Nothing was written
     * @throws AittaException with TRANSACTION_CONFLICT if every attempt had a conflict, and with LEASE_NOT_FOUND if a
     *     {@linkplain TransactionContext#require required} lock is lost. After
     *     {@link AittaException.OutcomeUnknown}, the last attempt may have committed
     */
    public <T extends @Nullable Object, E extends Exception> T transact(
            TransactionFunction<TransactionContext, T, E> function) throws E {
        var table = withConsistency(Consistency.STRONG).withAcknowledgement(Acknowledgement.QUORUM);
        return Transactor.run(table, function);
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

    // ---- with text or arrays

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
}
