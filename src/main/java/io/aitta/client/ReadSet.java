package io.aitta.client;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.aitta.client.AittaException.OutcomeUnknown;
import io.aitta.client.AittaException.Rejected;
import io.aitta.client.AittaException.Unavailable;
import io.aitta.proto.v1.Compare;
import io.aitta.proto.v1.ErrorReason;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Makes the reads of one attempt of {@link AittaTable#transact}, and records the conditions under which all of them are
 * still valid. Not thread-safe.
 */
final class ReadSet {
    /** The limit of {@code Kv.Transaction}. Checking it here spares reading a range that could never be committed. */
    private static final int MAX_KEYS_IN_RANGES = 100_000;

    private final AittaTable table;
    /** The keys that were read one by one; empty for a missing key. */
    private final Map<ByteString, Optional<VersionedValue>> values = new LinkedHashMap<>();
    /** The version of each key that any read has returned; 0 for a missing key. */
    private final Map<ByteString, Long> versions = new HashMap<>();

    /** The lease of each key that any read has returned with one. */
    private final Map<ByteString, String> leases = new HashMap<>();

    private final Set<Compare> locks = new LinkedHashSet<>();
    private final Set<Compare> pages = new LinkedHashSet<>();
    private int keysInPages;
    private boolean hasSeenConflict;

    /**
     * The first conflict or rejection; null if there was none. The attempt must not commit after it, even if the function has
     * caught it: a rejection such as WRONG_TYPE tells something about the data, but leaves no condition.
     */
    private @Nullable AittaException fatal;

    ReadSet(AittaTable table) {
        this.table = table;
    }

    /** Reads the keys that were not read before, in one request. */
    void fetch(List<ByteString> keys) {
        var wanted =
                keys.stream().filter(key -> !values.containsKey(key)).distinct().toList();
        if (wanted.size() == 1) {
            add(wanted.getFirst(), await(table.get(wanted.getFirst())));
            return;
        }
        List<ReadOutcome> outcomes = await(table.multiGet(wanted));
        for (int i = 0; i < wanted.size(); i++) {
            switch (outcomes.get(i)) {
                case ReadOutcome.Found found -> add(wanted.get(i), Optional.of(found.value()));
                case ReadOutcome.Missing _ -> add(wanted.get(i), Optional.empty());
                case ReadOutcome.Failed failed -> throw failed(failed.error().withCurrentStack());
            }
        }
    }

    /** Returns the value of a key that was {@linkplain #fetch fetched}. */
    Optional<VersionedValue> value(ByteString key) {
        return requireNonNull(values.get(key));
    }

    /** Returns the id of the lease with which a key was read; empty if it had none, or was not read. */
    String lease(ByteString key) {
        return leases.getOrDefault(key, "");
    }

    void require(Compare ifHeld) {
        locks.add(ifHeld);
    }

    /** Throws if a required lock is lost. A failed commit does not tell which of its conditions did not hold. */
    void checkLocks() {
        for (Compare lock : locks) {
            if (!await(table.transaction(Transaction.builder().when(lock).build())).succeeded()) {
                throw new Rejected(
                        Rejected.Kind.PRECONDITION,
                        ErrorReason.LEASE_NOT_FOUND,
                        "the transaction requires the lock " + lock.getKey().toStringUtf8()
                                + ", which is no longer held; nothing was written");
            }
        }
    }

    private void add(ByteString key, Optional<VersionedValue> value) {
        values.put(key, value);
        observe(key, value);
    }

    ScanPage page(KeyRange range, ScanOptions options, ByteString cursor) {
        ScanPage page = await(table.scanPage(range, options.withCondition(), cursor));
        Compare unchanged = page.unchanged()
                .orElseThrow(() -> new Unavailable(ErrorReason.BAD_RESPONSE, "a page has no condition"));
        if (!pages.contains(unchanged)) {
            if (keysInPages + page.entries().size() > MAX_KEYS_IN_RANGES) {
                throw failed(new Rejected(
                        Rejected.Kind.PRECONDITION,
                        ErrorReason.RANGE_TOO_LARGE,
                        "a transaction may scan and count " + MAX_KEYS_IN_RANGES
                                + " keys; read smaller ranges, or read at a snapshot"));
            }
            pages.add(unchanged);
            keysInPages += page.entries().size();
        }
        page.entries().forEach(entry -> observe(entry.key(), Optional.of(entry.value())));
        return page;
    }

    /** Stops the function before it can see a second version of a key. */
    private void observe(ByteString key, Optional<VersionedValue> value) {
        value.flatMap(VersionedValue::lease).ifPresent(lease -> leases.put(key, lease));
        long version = value.map(VersionedValue::version).orElse(0L);
        Long before = versions.putIfAbsent(key, version);
        if (before != null && before != version) {
            hasSeenConflict = true;
            throw failed(new Unavailable(
                    ErrorReason.TRANSACTION_CONFLICT, "a key has changed since this attempt first read it"));
        }
    }

    /** Waits for a call that writes nothing, and whose outcome is therefore never unknown. */
    private <T> T await(AittaFuture<T> call) {
        try {
            return call.await();
        } catch (OutcomeUnknown e) {
            boolean isInterrupted = Thread.currentThread().isInterrupted();
            throw new Unavailable(
                    isInterrupted ? ErrorReason.INTERRUPTED : ErrorReason.CONNECTION_LOST, e.getMessage(), null, e);
        } catch (Rejected e) {
            throw failed(e);
        }
    }

    private AittaException failed(AittaException failure) {
        if (fatal == null && (failure instanceof Rejected || hasSeenConflict)) {
            fatal = failure;
        }
        return failure;
    }

    /** Throws the failure after which the attempt must not commit, if there was one. */
    void checkComplete() {
        if (fatal != null) {
            throw fatal.withCurrentStack();
        }
    }

    boolean hasSeenConflict() {
        return hasSeenConflict;
    }

    /** Begins a transaction that succeeds only if all reads are still valid, and all required locks are held. */
    Transaction.Builder ifValid() {
        var transaction = Transaction.builder();
        values.forEach((key, value) -> transaction.when(
                key, Condition.hasVersion(value.map(VersionedValue::version).orElse(0L))));
        pages.forEach(transaction::when);
        locks.forEach(transaction::when);
        return transaction;
    }

    /** Returns whether all reads are of one state of the table. A single strong read of a key is that by itself. */
    boolean validate() {
        if (hasSeenConflict) {
            return false;
        }
        int keys = values.size() + (fatal == null ? 0 : 1);
        if (pages.isEmpty() && locks.isEmpty() && keys <= 1) {
            return true;
        }
        return await(table.transaction(ifValid().build())).succeeded();
    }
}
