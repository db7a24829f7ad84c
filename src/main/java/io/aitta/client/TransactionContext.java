package io.aitta.client;

import com.google.protobuf.ByteString;
import io.aitta.client.AittaException.Unavailable;
import io.aitta.proto.v1.ErrorReason;
import java.util.Iterator;
import java.util.List;
import java.util.Optional;

/**
 * The reads and writes of one attempt of {@link AittaTable#transact}. Not thread-safe.
 *
 * <p>Reads block, and see the function's own writes, which have the version 0 until the commit. The function never sees
 * two versions of one key. Different keys may be read from different states of the table, but such an attempt never
 * counts. A read that is rejected, as with WRONG_TYPE, fails the transaction even if the function catches the exception.
 *
 * <p>An attempt may scan and count 100,000 keys. Its other reads and its writes may number as many as a request may have
 * keys, which is 10,000 by default. At most 512 of its pages and deleted ranges may be wider than one hash tag, and
 * such a range pauses all partitions for the commit. Once the function has returned, all methods and iterators throw
 * {@link IllegalStateException}.
 */
public final class TransactionContext {
    private final AittaTable table;
    private final ReadSet reads;
    private final WriteBuffer writes = new WriteBuffer();
    private final long deadlineNanos;
    private volatile boolean hasEnded;

    TransactionContext(AittaTable table) {
        this.table = table;
        reads = new ReadSet(table);
        deadlineNanos = System.nanoTime() + RetryingInvoker.nanos(table.scope.deadline());
    }

    /** Reads the value of a key. The result is empty if there is none. */
    public Optional<VersionedValue> get(ByteString key) {
        return multiGet(List.of(key)).getFirst();
    }

    /** See {@link #get(ByteString)}. */
    public Optional<VersionedValue> get(String key) {
        return get(Utf8.encode(key));
    }

    /** Reads multiple keys with one request, and returns their values in the same order. */
    public List<Optional<VersionedValue>> multiGet(List<ByteString> keys) {
        checkReadable();
        reads.fetch(keys.stream().filter(key -> !writes.covers(key)).toList());
        return keys.stream()
                .map(key -> writes.incremented(key, writes.covers(key) ? writes.value(key) : reads.value(key)))
                .toList();
    }

    /**
     * Reads the keys of a range in the order of their bytes, with the writes that the function has made before this call.
     * Pages are fetched as the iterator needs them, and only changes within those pages are conflicts. So give a
     * {@linkplain ScanOptions#limit limit} if you know one.
     */
    public Iterator<ScanEntry> scan(KeyRange range, ScanOptions options) {
        checkReadable();
        return new TransactionScan(this::checkReadable, reads, writes.copyFor(range, this::multiGet), range, options);
    }

    /** Counts the keys of a range exactly. This reads all of them. */
    public long count(KeyRange range) {
        var entries = scan(range, ScanOptions.DEFAULT.keysOnly().limit(Integer.MAX_VALUE));
        long keys = 0;
        for (; entries.hasNext(); entries.next()) {
            keys++;
        }
        return keys;
    }

    /** Returns whether a range has no key. This reads only up to its first key. */
    public boolean isEmpty(KeyRange range) {
        return !scan(range, ScanOptions.DEFAULT.keysOnly().limit(1)).hasNext();
    }

    /** Stores a value, with the table's default time to live. A key that the function has read keeps its lease. */
    public void set(ByteString key, ByteString value) {
        set(key, value, SetOptions.DEFAULT);
    }

    /** See {@link #set(ByteString, ByteString)}. */
    public void set(String key, String value) {
        set(key, value, SetOptions.DEFAULT);
    }

    /**
     * Stores a value with the time to live and the lease of these options. Unless they name a lease or are {@linkplain
     * SetOptions#detached detached}, the key keeps the lease with which the function has read or set it.
     *
     * @throws IllegalArgumentException if the options have a condition, or ask for the previous value
     */
    public void set(ByteString key, ByteString value, SetOptions options) {
        checkUsable();
        writes.set(key, value, options, reads.lease(key));
    }

    /** See {@link #set(ByteString, ByteString, SetOptions)}. */
    public void set(String key, String value, SetOptions options) {
        set(Utf8.encode(key), Utf8.encode(value), options);
    }

    /** Removes a key, without reading it. */
    public void delete(ByteString key) {
        checkUsable();
        writes.delete(key);
    }

    /** See {@link #delete(ByteString)}. */
    public void delete(String key) {
        delete(Utf8.encode(key));
    }

    /** Removes all keys that a range has at the commit, without reading them. It must not be the whole table. */
    public void deleteRange(KeyRange range) {
        checkUsable();
        writes.deleteRange(range);
    }

    /**
     * Increments a key at the commit, as {@link AittaTable#increment} does. This reads nothing, and so causes no conflict,
     * unless the function also reads the key or scans a range with it. NOT_A_NUMBER and OVERFLOW fail the transaction.
     */
    public void increment(ByteString key, long amount) {
        checkUsable();
        writes.increment(key, amount);
    }

    /** See {@link #increment(ByteString, long)}. */
    public void increment(String key, long amount) {
        increment(Utf8.encode(key), amount);
    }

    /**
     * Commits only if this lock is still held, as with {@link Lease#ifHeld}. Otherwise the transaction is rejected with
     * LEASE_NOT_FOUND, and the function does not run again.
     *
     * @throws IllegalArgumentException if the lock is in another table
     */
    public void require(Lease lock) {
        checkUsable();
        reads.require(lock.conditionIn(table.name()));
    }

    void checkUsable() {
        if (hasEnded) {
            throw new IllegalStateException(
                    "this attempt of the transaction has ended; use its context and its scans only inside the function");
        }
        reads.checkComplete();
    }

    /** The deadline stops a function that reads of different states have sent into an endless loop. */
    private void checkReadable() {
        checkUsable();
        if (System.nanoTime() - deadlineNanos > 0) {
            throw new Unavailable(
                    ErrorReason.DEADLINE_EXCEEDED,
                    "the transaction's function has run for longer than the deadline; nothing was written");
        }
    }

    /** Ends the attempt, and returns whether it has committed. False means a conflict. */
    boolean commit() {
        hasEnded = true;
        return writes.isEmpty()
                ? reads.validate()
                : table.transaction(writes.addTo(reads.ifValid()).build())
                        .await()
                        .succeeded();
    }

    /** After a conflict: throws if another attempt cannot succeed, because a required lock is lost. */
    void checkLocks() {
        reads.checkLocks();
    }

    /** Ends the attempt without its writes, and returns what it has read. */
    ReadSet abort() {
        hasEnded = true;
        return reads;
    }
}
