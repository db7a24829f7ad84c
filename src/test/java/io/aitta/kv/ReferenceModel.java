package io.aitta.kv;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.RowLayout.ExpiryEntry;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RedisRequest;
import io.aitta.proto.record.v1.RemoveExpiredOperation;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.v1.Compare;
import io.aitta.proto.v1.Condition;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.PreviousValue;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.SetFieldsRequest;
import io.aitta.proto.v1.TransactionOperation;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.proto.v1.TransactionResult;
import io.aitta.proto.v1.ValueType;
import java.math.BigInteger;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Consumer;

/**
 * Defines what operations mean, as simply as possible: it applies them one at a time to the state itself, and keeps
 * every outcome for ever.
 */
final class ReferenceModel {
    private static final BigInteger MIN = BigInteger.valueOf(Long.MIN_VALUE);
    private static final BigInteger MAX = BigInteger.valueOf(Long.MAX_VALUE);

    /** All stored values, including expired ones that have not been removed yet. */
    TreeMap<ByteString, StoredValue> cells = new TreeMap<>(ByteString.unsignedLexicographicalComparator());

    /** The fields of the keys that hold a hash. */
    Map<ByteString, TreeMap<ByteString, ByteString>> hashes = new HashMap<>();

    long now;
    long revision;

    /** The settings that came with the current operation. */
    private TableSettings table;

    TreeSet<ExpiryEntry> expiryIndex = new TreeSet<>(Comparator.comparingLong(ExpiryEntry::expiresAtMillis)
            .thenComparing(ExpiryEntry::key, ByteString.unsignedLexicographicalComparator()));

    /**
     * The changes of the current batch. Sizes decide whether an entry has only a transaction's {@link NetEffect}, which can leave other
     * stale entries in the expiry index. So the model takes that one decision from the log.
     */
    List<Change> logged = List.of();

    /** Gives a key with superseded changes the cell and the index entries that it had before the current operation. */
    private Consumer<ByteString> undoSuperseded = key -> {};

    private final Map<SessionStamp, Outcome> responded = new HashMap<>();

    static final class RejectedByModel extends Exception {
        private static final long serialVersionUID = 1L;

        RejectedByModel(String reason) {
            super(reason);
        }
    }

    /** Applies a batch and returns the outcomes. Rejections have a reason, but no message. */
    List<Outcome> apply(long timestampMillis, List<byte[]> batch) {
        now = Math.max(now, timestampMillis);

        var outcomes = new ArrayList<Outcome>();
        for (byte[] bytes : batch) {
            try {
                outcomes.add(respond(Operation.parseFrom(bytes)));
            } catch (InvalidProtocolBufferException e) {
                throw new AssertionError(e);
            }
        }

        return outcomes;
    }

    private Outcome respond(Operation operation) {
        var stamp = operation.getSession();
        if (operation.hasSession() && responded.containsKey(stamp)) {
            return responded.get(stamp);
        }
        var outcome = outcomeOf(operation);
        if (operation.hasSession()) {
            if (outcome.hasRejected()) {
                outcome = outcome.toBuilder()
                        .setRejected(outcome.getRejected().toBuilder().setIsFinal(true))
                        .build();
            }
            responded.put(stamp, outcome);
        }
        return outcome;
    }

    private Outcome outcomeOf(Operation operation) {
        try {
            return apply(operation);
        } catch (RejectedByModel rejected) {
            var outcome = Outcome.newBuilder();
            outcome.getRejectedBuilder().setReason(ErrorReason.valueOf(rejected.getMessage()));
            return outcome.build();
        }
    }

    private Outcome apply(Operation operation) throws RejectedByModel {
        var outcome = Outcome.newBuilder();
        long next = revision + 1;
        table = operation.getTable();
        switch (operation.getKindCase()) {
            case SET -> {
                var set = operation.getSet();
                var old = current(set.getKey());
                if (set.getReturnPrevious()) {
                    requireValue(old);
                }
                boolean holds = !set.hasCondition() || holds(set.getCondition(), old);
                if (holds) {
                    store(
                            set.getKey(),
                            set.getValue(),
                            next,
                            expiry(set.hasTimeToLiveMillis(), set.getTimeToLiveMillis()));
                    revision = next;
                }
                var response = outcome.getSetBuilder()
                        .setApplied(holds)
                        .setVersion(versionOf(current(set.getKey()), holds ? next : 0));
                old.filter(value -> set.getReturnPrevious()).map(this::previous).ifPresent(response::setPrevious);
            }
            case DELETE -> {
                var delete = operation.getDelete();
                var old = current(delete.getKey());
                if (delete.getReturnPrevious()) {
                    requireValue(old);
                }
                var response = outcome.getDeleteBuilder().setExisted(old.isPresent());
                old.filter(value -> delete.getReturnPrevious())
                        .map(this::previous)
                        .ifPresent(response::setPrevious);
                if (delete.hasCondition() && !holds(delete.getCondition(), old)) {
                    response.setVersion(versionOf(old, 0));
                } else {
                    response.setApplied(true);
                    delete(delete.getKey());
                    revision = next;
                }
            }
            case APPEND -> {
                outcome.getAppendBuilder()
                        .setLength(append(
                                operation.getAppend().getKey(),
                                operation.getAppend().getValue(),
                                next))
                        .setVersion(next);
                revision = next;
            }
            case INCREMENT -> {
                var increment = operation.getIncrement();
                outcome.getIncrementBuilder()
                        .setVersion(next)
                        .setValue(increment(increment.getKey(), increment.getAmount(), next));
                revision = next;
            }
            case EXPIRE -> {
                var expire = operation.getExpire();
                var response = outcome.getExpireBuilder()
                        .setExisted(current(expire.getKey()).isPresent());
                if (expire(expire.getKey(), expiry(expire.getTimeToLiveMillis()), next)) {
                    revision = next;
                }
                response.setVersion(versionOf(current(expire.getKey()), 0));
            }
            case PERSIST -> {
                var key = operation.getPersist().getKey();
                if (expire(key, 0, next)) {
                    revision = next;
                }
                outcome.getPersistBuilder().setExisted(current(key).isPresent()).setVersion(versionOf(current(key), 0));
            }
            case DELETE_RANGE -> {
                var span = new KeySpan(
                        operation.getDeleteRange().getFrom(),
                        operation.getDeleteRange().getTo());
                outcome.getDeleteRangeBuilder();
                if (!span.isEmpty()) {
                    cells.keySet().removeIf(span::contains);
                    hashes.keySet().removeIf(span::contains);
                    if (span.equals(KeySpan.ALL)) {
                        expiryIndex.clear();
                    }

                    outcome.getDeleteRangeBuilder().setVersion(next);
                    revision = next;
                }
            }
            case REMOVE_EXPIRED -> removeExpired(operation.getRemoveExpired(), outcome);
            case TRANSACTION -> transaction(operation.getTransaction(), outcome);
            case SET_FIELDS -> setFields(operation.getSetFields(), next, outcome);
            case REDIS -> outcome.setRedis(redis(operation.getRedis()));
            case MARKER, KIND_NOT_SET -> throw new AssertionError(operation);
        }
        return outcome.build();
    }

    private RedisReply redis(RedisRequest request) throws RejectedByModel {
        var untouched = new TreeMap<>(cells);
        var untouchedHashes = new HashMap<>(hashes);
        untouchedHashes.replaceAll((key, fields) -> new TreeMap<>(fields));
        var untouchedIndex = new TreeSet<>(expiryIndex);
        long untouchedRevision = revision;
        undoSuperseded = key -> {
            if (logged.stream()
                    .anyMatch(change -> change.getIsSuperseded()
                            && change.getKey().equals(key)
                            && change.getVersion() == untouchedRevision + 1)) {
                cells.compute(key, (same, cell) -> untouched.get(key));
                expiryIndex.removeIf(entry -> entry.key().equals(key));
                untouchedIndex.stream().filter(entry -> entry.key().equals(key)).forEach(expiryIndex::add);
            }
        };
        try {
            return new RedisModel(this, request).run();
        } catch (RejectedByModel limit) {
            cells = untouched;
            hashes = untouchedHashes;
            expiryIndex = untouchedIndex;
            revision = untouchedRevision;
            throw limit;
        } finally {
            undoSuperseded = key -> {};
        }
    }

    private void setFields(SetFieldsRequest set, long version, Outcome.Builder outcome) throws RejectedByModel {
        var old = current(set.getKey());
        var hash = hash(old, set.getKey());
        set.getFieldsList().forEach(field -> hash.put(field.getName(), field.getValue()));
        long expires = old.isPresent()
                ? old.get().getExpiresAtMillis()
                : expiry(set.hasTimeToLiveMillis(), set.getTimeToLiveMillis());
        store(set.getKey(), hash, version, expires);
        revision = version;
        outcome.getSetFieldsBuilder().setVersion(version);
    }

    static void requireValue(Optional<StoredValue> cell) throws RejectedByModel {
        if (cell.isPresent() && cell.get().getFields() > 0) {
            throw new RejectedByModel("WRONG_TYPE");
        }
    }

    /** A copy of the hash that a key holds; empty if the key is missing. */
    TreeMap<ByteString, ByteString> hash(Optional<StoredValue> cell, ByteString key) throws RejectedByModel {
        if (cell.isPresent() && cell.get().getFields() == 0) {
            throw new RejectedByModel("WRONG_TYPE");
        }
        var hash = new TreeMap<ByteString, ByteString>(ByteString.unsignedLexicographicalComparator());
        if (cell.isPresent()) {
            hash.putAll(hashes.get(key));
        }
        return hash;
    }

    private void removeExpired(RemoveExpiredOperation removeExpired, Outcome.Builder outcome) {
        var lookedAt = expiryIndex.stream()
                .filter(entry -> entry.expiresAtMillis() <= now)
                .limit(removeExpired.getLimit())
                .toList();
        int removed = 0;
        for (ExpiryEntry entry : lookedAt) {
            expiryIndex.remove(entry);
            var cell = cells.get(entry.key());
            if (cell != null && cell.getExpiresAtMillis() == entry.expiresAtMillis()) {
                cells.remove(entry.key());
                hashes.remove(entry.key());
                removed++;
            }
        }
        revision += removed > 0 ? 1 : 0;
        outcome.getRemoveExpiredBuilder().setRemoved(removed).setLookedAt(lookedAt.size());
    }

    private void transaction(TransactionRequest transaction, Outcome.Builder outcome) throws RejectedByModel {
        boolean holds = true;
        for (Compare compare : transaction.getComparesList()) {
            holds &= holds(compare.getCondition(), current(compare.getKey()));
        }
        var untouched = new TreeMap<>(cells);
        var untouchedHashes = new HashMap<>(hashes);
        var untouchedIndex = new TreeSet<>(expiryIndex);
        long next = revision + 1;
        boolean wrote = false;
        var response = outcome.getTransactionBuilder().setSucceeded(holds);
        for (TransactionOperation write :
                holds ? transaction.getThenOperationsList() : transaction.getElseOperationsList()) {
            var result = TransactionResult.newBuilder();
            try {
                wrote |= write(write, next, result);
            } catch (RejectedByModel rejected) {
                cells = untouched;
                hashes = untouchedHashes;
                expiryIndex = untouchedIndex;
                throw rejected;
            }
            response.addResults(result);
        }
        if (wrote) {
            revision = next;
            response.setVersion(next);
        }
    }

    private boolean write(TransactionOperation write, long version, TransactionResult.Builder result)
            throws RejectedByModel {
        ByteString key;
        boolean wrote = true;
        var before = new TreeMap<>(cells);
        switch (write.getKindCase()) {
            case SET -> {
                var set = write.getSet();
                store(
                        set.getKey(),
                        set.getValue(),
                        version,
                        expiry(set.hasTimeToLiveMillis(), set.getTimeToLiveMillis()));
            }
            case DELETE -> delete(write.getDelete().getKey());
            case APPEND ->
                result.setLength(
                        append(write.getAppend().getKey(), write.getAppend().getValue(), version));
            case INCREMENT ->
                result.setNumber(increment(
                        write.getIncrement().getKey(), write.getIncrement().getAmount(), version));
            case EXPIRE ->
                wrote = expire(
                        write.getExpire().getKey(), expiry(write.getExpire().getTimeToLiveMillis()), version);
            case PERSIST -> wrote = expire(write.getPersist().getKey(), 0, version);
            case GET -> {
                var found = current(write.getGet().getKey());
                requireValue(found);
                found.ifPresent(cell -> result.setValue(cell.getValue()));
                found.flatMap(this::remaining).ifPresent(result::setRemainingMillis);
                wrote = false;
            }
            case SCAN, COUNT, DELETE_RANGE, KIND_NOT_SET -> throw new AssertionError(write);
        }
        key = switch (write.getKindCase()) {
            case SET -> write.getSet().getKey();
            case DELETE -> write.getDelete().getKey();
            case APPEND -> write.getAppend().getKey();
            case INCREMENT -> write.getIncrement().getKey();
            case EXPIRE -> write.getExpire().getKey();
            case PERSIST -> write.getPersist().getKey();
            case GET -> write.getGet().getKey();
            case SCAN, COUNT, DELETE_RANGE, KIND_NOT_SET -> throw new AssertionError(write);
        };
        result.setExisted(isAlive(before.get(key))).setVersion(versionOf(current(key), 0));
        return wrote;
    }

    private PreviousValue previous(StoredValue cell) {
        var previous = PreviousValue.newBuilder().setValue(cell.getValue()).setVersion(cell.getVersion());
        remaining(cell).ifPresent(previous::setRemainingMillis);
        return previous.build();
    }

    private Optional<Long> remaining(StoredValue cell) {
        return Optional.of(cell.getExpiresAtMillis())
                .filter(at -> at != 0 && at != Long.MAX_VALUE)
                .map(at -> at - now);
    }

    private long expiry(boolean isNamed, long timeToLive) {
        return expiry(isNamed ? timeToLive : table.getDefaultTimeToLiveMillis());
    }

    void delete(ByteString key) {
        undoSuperseded.accept(key);
        unindex(key);
        cells.remove(key);
        hashes.remove(key);
    }

    private long append(ByteString key, ByteString bytes, long version) throws RejectedByModel {
        var old = current(key);
        requireValue(old);
        var whole = old.map(StoredValue::getValue).orElse(ByteString.EMPTY).concat(bytes);
        if (whole.size() > table.getMaxValueBytes()) {
            throw new RejectedByModel("VALUE_TOO_LARGE");
        }
        long expires = old.isPresent() ? old.get().getExpiresAtMillis() : expiry(table.getDefaultTimeToLiveMillis());
        store(key, whole, version, expires);
        return whole.size();
    }

    private long increment(ByteString key, long amount, long version) throws RejectedByModel {
        var old = current(key);
        long expires = old.isPresent() ? old.get().getExpiresAtMillis() : expiry(table.getDefaultTimeToLiveMillis());
        requireValue(old);
        var sum = sum(old.map(StoredValue::getValue), amount);
        store(key, ByteString.copyFromUtf8(sum), version, expires);
        return Long.parseLong(sum);
    }

    static String sum(Optional<ByteString> old, long amount) throws RejectedByModel {
        var text = old.map(ByteString::toStringUtf8).orElse("0");
        if (!text.matches("-?[0-9]+") || !isWithin64Bits(new BigInteger(text))) {
            throw new RejectedByModel("NOT_A_NUMBER");
        }
        var sum = new BigInteger(text).add(BigInteger.valueOf(amount));
        if (!isWithin64Bits(sum)) {
            throw new RejectedByModel("OVERFLOW");
        }
        return sum.toString();
    }

    private static boolean isWithin64Bits(BigInteger number) {
        return number.compareTo(MIN) >= 0 && number.compareTo(MAX) <= 0;
    }

    boolean expire(ByteString key, long expires, long version) {
        var old = current(key).filter(cell -> cell.getExpiresAtMillis() != expires);
        old.ifPresent(cell -> putCell(
                key,
                cell.toBuilder().setVersion(version).setExpiresAtMillis(expires).build()));
        return old.isPresent();
    }

    void store(ByteString key, ByteString value, long version, long expires) {
        var cell = StoredValue.newBuilder().setValue(value).setVersion(version).setExpiresAtMillis(expires);
        undoSuperseded.accept(key);
        putCell(key, cell.build());
        hashes.remove(key);
    }

    void store(ByteString key, TreeMap<ByteString, ByteString> hash, long version, long expires) {
        var cell = StoredValue.newBuilder()
                .setVersion(version)
                .setExpiresAtMillis(expires)
                .setType(ValueType.VALUE_TYPE_HASH)
                .setFields(hash.size());
        if (current(key).isEmpty()) {
            unindex(key);
        }
        putCell(key, cell.build());
        hashes.put(key, hash);
    }

    /** A value that never expires leaves the old entry in the index. */
    void putCell(ByteString key, StoredValue cell) {
        if (cell.getExpiresAtMillis() != 0) {
            unindex(key);
            expiryIndex.add(new ExpiryEntry(cell.getExpiresAtMillis(), key));
        }
        cells.put(key, cell);
    }

    void unindex(ByteString key) {
        if (cells.containsKey(key)) {
            expiryIndex.remove(new ExpiryEntry(cells.get(key).getExpiresAtMillis(), key));
        }
    }

    long expiry(long timeToLive) {
        if (timeToLive == 0) {
            return 0;
        }
        var unsigned = new BigInteger(Long.toUnsignedString(timeToLive));
        return unsigned.add(BigInteger.valueOf(now)).min(MAX).longValueExact();
    }

    Optional<StoredValue> current(ByteString key) {
        return Optional.ofNullable(cells.get(key)).filter(this::isAlive);
    }

    private boolean isAlive(StoredValue cell) {
        return cell != null && (cell.getExpiresAtMillis() == 0 || cell.getExpiresAtMillis() > now);
    }

    private static long versionOf(Optional<StoredValue> value, long ifMissing) {
        return value.map(StoredValue::getVersion).orElse(ifMissing);
    }

    private static boolean holds(Condition condition, Optional<StoredValue> current) throws RejectedByModel {
        if (condition.hasValue()) {
            requireValue(current);
        }
        return switch (condition.getKindCase()) {
            case EXISTS -> condition.getExists() == current.isPresent();
            case VERSION -> condition.getVersion() == versionOf(current, 0);
            case VALUE -> current.map(StoredValue::getValue).equals(Optional.of(condition.getValue()));
            case KIND_NOT_SET -> throw new AssertionError(condition);
        };
    }
}
