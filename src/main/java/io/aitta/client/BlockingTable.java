package io.aitta.client;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.RedisReply;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * A view of a table whose calls wait for their results. Each method is the one of the same name in {@link AittaTable}, followed by
 * {@link AittaFuture#await}, and so throws {@link AittaException}. A waiting virtual thread occupies no platform thread. Thread-safe.
 */
public final class BlockingTable {
    private final AittaTable table;

    BlockingTable(AittaTable table) {
        this.table = table;
    }

    /** The underlying table, for all other operations, such as watches, snapshots, leases and locks. */
    public AittaTable table() {
        return table;
    }

    public Scan scan(KeyRange range, ScanOptions options) {
        return table.scan(range, options);
    }

    public Optional<VersionedValue> get(ByteString key) {
        return table.get(key).await();
    }

    public Optional<VersionedValue> get(String key) {
        return table.get(key).await();
    }

    public boolean exists(ByteString key) {
        return table.exists(key).await();
    }

    public boolean exists(String key) {
        return table.exists(key).await();
    }

    public Optional<TimeToLive> timeToLive(ByteString key) {
        return table.timeToLive(key).await();
    }

    public Optional<TimeToLive> timeToLive(String key) {
        return table.timeToLive(key).await();
    }

    public List<ReadOutcome> multiGet(List<ByteString> keys) {
        return table.multiGet(keys).await();
    }

    public List<ReadOutcome> multiGet(String... keys) {
        return table.multiGet(keys).await();
    }

    public ScanPage scanPage(KeyRange range, ScanOptions options, ByteString cursor) {
        return table.scanPage(range, options, cursor).await();
    }

    public KeyCount count(KeyRange range) {
        return table.count(range).await();
    }

    public KeyCount countExactly(KeyRange range) {
        return table.countExactly(range).await();
    }

    public long set(ByteString key, ByteString value) {
        return table.set(key, value).await();
    }

    public long set(String key, String value) {
        return table.set(key, value).await();
    }

    public SetResult set(ByteString key, ByteString value, SetOptions options) {
        return table.set(key, value, options).await();
    }

    public SetResult set(String key, String value, SetOptions options) {
        return table.set(key, value, options).await();
    }

    public AppendResult append(ByteString key, ByteString value) {
        return table.append(key, value).await();
    }

    public AppendResult append(String key, String value) {
        return table.append(key, value).await();
    }

    public boolean delete(ByteString key) {
        return table.delete(key).await();
    }

    public boolean delete(String key) {
        return table.delete(key).await();
    }

    public DeleteResult delete(ByteString key, DeleteOptions options) {
        return table.delete(key, options).await();
    }

    public DeleteResult delete(String key, DeleteOptions options) {
        return table.delete(key, options).await();
    }

    public IncrementResult increment(ByteString key, long amount) {
        return table.increment(key, amount).await();
    }

    public IncrementResult increment(String key, long amount) {
        return table.increment(key, amount).await();
    }

    public boolean expire(ByteString key, Duration timeToLive) {
        return table.expire(key, timeToLive).await();
    }

    public boolean expire(String key, Duration timeToLive) {
        return table.expire(key, timeToLive).await();
    }

    public boolean persist(ByteString key) {
        return table.persist(key).await();
    }

    public boolean persist(String key) {
        return table.persist(key).await();
    }

    public List<WriteOutcome> multiSet(List<Map.Entry<ByteString, ByteString>> entries) {
        return table.multiSet(entries).await();
    }

    public List<WriteOutcome> multiSet(Map<String, String> entries) {
        return table.multiSet(entries).await();
    }

    public List<DeleteOutcome> multiDelete(List<ByteString> keys) {
        return table.multiDelete(keys).await();
    }

    public List<DeleteOutcome> multiDelete(String... keys) {
        return table.multiDelete(keys).await();
    }

    public TransactionResult transaction(Transaction transaction) {
        return table.transaction(transaction).await();
    }

    public RedisReply execute(String... command) {
        return table.execute(command).await();
    }

    public void deleteRange(KeyRange range) {
        table.deleteRange(range).await();
    }
}
