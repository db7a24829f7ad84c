package io.aitta.kv;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.kv.RowLayout.ExpiryEntry;
import io.aitta.proto.record.v1.AppendOperation;
import io.aitta.proto.record.v1.Compare;
import io.aitta.proto.record.v1.Condition;
import io.aitta.proto.record.v1.ExpireOperation;
import io.aitta.proto.record.v1.HashSetOperation;
import io.aitta.proto.record.v1.IncrementOperation;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RemoveExpiredOperation;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.record.v1.SetOperation;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.record.v1.TransactionOperation;
import io.aitta.proto.record.v1.TransactionWrite;
import io.aitta.proto.record.v1.WriteResult;
import io.aitta.proto.v1.ErrorReason;
import java.math.BigInteger;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.TreeSet;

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
    TreeSet<ExpiryEntry> expiryIndex = new TreeSet<>(Comparator.comparingLong(ExpiryEntry::expiresAtMillis)
            .thenComparing(ExpiryEntry::key, ByteString.unsignedLexicographicalComparator()));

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
        if (operation.hasSession() && !outcome.hasRejected()) {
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
        switch (operation.getKindCase()) {
            case SET -> {
                var set = operation.getSet();
                var old = current(set.getKey());
                if (set.getReturnPrevious()) {
                    requireValue(old);
                }
                boolean holds = !set.hasCondition() || holds(set.getCondition(), old);
                if (holds) {
                    set(set, next);
                    revision = next;
                }
                var response = outcome.getSetBuilder()
                        .setNotApplied(!holds)
                        .setVersion(versionOf(current(set.getKey()), holds ? next : 0));
                old.filter(value -> set.getReturnPrevious()).ifPresent(response::setPrevious);
            }
            case DELETE -> {
                var delete = operation.getDelete();
                var old = current(delete.getKey());
                if (delete.getReturnPrevious()) {
                    requireValue(old);
                }
                var response = outcome.getDeleteBuilder().setExisted(old.isPresent());
                old.filter(value -> delete.getReturnPrevious()).ifPresent(response::setPrevious);
                if (delete.hasCondition() && !holds(delete.getCondition(), old)) {
                    response.setNotApplied(true).setVersion(versionOf(old, 0));
                } else {
                    delete(delete.getKey());
                    revision = next;
                }
            }
            case APPEND -> {
                outcome.getAppendBuilder()
                        .setLength(append(operation.getAppend(), next))
                        .setVersion(next);
                revision = next;
            }
            case INCREMENT -> {
                var increment = operation.getIncrement();
                outcome.getIncrementBuilder().setVersion(next).setValue(Long.parseLong(increment(increment, next)));
                revision = next;
            }
            case EXPIRE -> {
                var expire = operation.getExpire();
                var response = outcome.getExpireBuilder().setExisted(current(expire.getKey()).isPresent());
                if (expire(expire, next)) {
                    revision = next;
                }
                response.setVersion(versionOf(current(expire.getKey()), 0));
            }
            case DELETE_RANGE -> {
                var span = new KeySpan(
                        operation.getDeleteRange().getFrom(),
                        operation.getDeleteRange().getTo());
                outcome.getDeleteRangeBuilder();
                if (!span.isEmpty()) {
                    cells.keySet().removeIf(span::contains);
                    hashes.keySet().removeIf(span::contains);

                    outcome.getDeleteRangeBuilder().setVersion(next);
                    revision = next;
                }
            }
            case REMOVE_EXPIRED -> removeExpired(operation.getRemoveExpired(), outcome);
            case TRANSACTION -> transaction(operation.getTransaction(), outcome);
            case HASH_SET -> setFields(operation.getHashSet(), next, outcome);
            case REDIS -> outcome.setRedis(new RedisModel(this, operation.getRedis()).run());
            case MARKER, KIND_NOT_SET -> throw new AssertionError(operation);
        }
        return outcome.build();
    }

    private void setFields(HashSetOperation set, long version, Outcome.Builder outcome) throws RejectedByModel {
        var old = current(set.getKey());
        var hash = hash(old, set.getKey());
        set.getFieldsList().forEach(field -> hash.put(field.getName(), field.getValue()));
        long expires = old.isPresent() ? old.get().getExpiresAtMillis() : expiry(set.getTimeToLiveMillis());
        store(set.getKey(), hash, version, expires);
        revision = version;
        outcome.getHashSetBuilder().setVersion(version);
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

    private void transaction(TransactionOperation transaction, Outcome.Builder outcome) throws RejectedByModel {
        boolean holds = true;
        for (Compare compare : transaction.getComparesList()) {
            holds &= holds(conditionOf(compare), current(compare.getKey()));
        }
        var untouched = new TreeMap<>(cells);
        var untouchedHashes = new HashMap<>(hashes);
        var untouchedIndex = new TreeSet<>(expiryIndex);
        long next = revision + 1;
        boolean wrote = false;
        var response = outcome.getTransactionBuilder().setSucceeded(holds);
        for (TransactionWrite write : holds ? transaction.getThenWritesList() : transaction.getElseWritesList()) {
            var result = WriteResult.newBuilder();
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

    private boolean write(TransactionWrite write, long version, WriteResult.Builder result) throws RejectedByModel {
        ByteString key;
        boolean wrote = true;
        var before = new TreeMap<>(cells);
        switch (write.getKindCase()) {
            case SET -> set(write.getSet(), version);
            case DELETE -> delete(write.getDelete().getKey());
            case APPEND -> result.setLength(append(write.getAppend(), version));
            case INCREMENT -> result.setNumber(Long.parseLong(increment(write.getIncrement(), version)));
            case EXPIRE -> wrote = expire(write.getExpire(), version);
            case GET -> {
                requireValue(current(write.getGet().getKey()));
                current(write.getGet().getKey()).ifPresent(result::setValue);
                wrote = false;
            }
            case KIND_NOT_SET -> throw new AssertionError(write);
        }
        key = switch (write.getKindCase()) {
            case SET -> write.getSet().getKey();
            case DELETE -> write.getDelete().getKey();
            case APPEND -> write.getAppend().getKey();
            case INCREMENT -> write.getIncrement().getKey();
            case EXPIRE -> write.getExpire().getKey();
            case GET -> write.getGet().getKey();
            case KIND_NOT_SET -> throw new AssertionError(write);
        };
        result.setExisted(isAlive(before.get(key))).setVersion(versionOf(current(key), 0));
        return wrote;
    }

    private void set(SetOperation set, long version) {
        store(set.getKey(), set.getValue(), version, expiry(set.getTimeToLiveMillis()));
    }

    /** Does not remove an expired value, which counts as missing: the removal of expired keys must still find it. */
    void delete(ByteString key) {
        if (current(key).isPresent()) {
            unindex(key);
            cells.remove(key);
            hashes.remove(key);
        }
    }

    private long append(AppendOperation append, long version) throws RejectedByModel {
        var old = current(append.getKey());
        requireValue(old);
        var whole = old.map(StoredValue::getValue).orElse(ByteString.EMPTY).concat(append.getValue());
        if (whole.size() > append.getMaxValueBytes()) {
            throw new RejectedByModel("VALUE_TOO_LARGE");
        }
        long expires = old.isPresent() ? old.get().getExpiresAtMillis() : expiry(append.getTimeToLiveMillis());
        store(append.getKey(), whole, version, expires);
        return whole.size();
    }

    private String increment(IncrementOperation increment, long version) throws RejectedByModel {
        var key = increment.getKey();
        var old = current(key);
        long expires = old.isPresent() ? old.get().getExpiresAtMillis() : expiry(increment.getTimeToLiveMillis());
        
        requireValue(old);
        var sum = sum(old.map(StoredValue::getValue), increment.getAmount());
        store(key, ByteString.copyFromUtf8(sum), version, expires);
        return sum;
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

    private boolean expire(ExpireOperation expire, long version) {
        return expire(expire.getKey(), expiry(expire.getTimeToLiveMillis()), version);
    }

    boolean expire(ByteString key, long expires, long version) {
        var old = current(key).filter(cell -> cell.getExpiresAtMillis() != expires);
        old.ifPresent(cell -> putCell(key, cell.toBuilder().setVersion(version).setExpiresAtMillis(expires).build()));
        return old.isPresent();
    }





    void store(ByteString key, ByteString value, long version, long expires) {
        var cell = StoredValue.newBuilder().setValue(value).setVersion(version).setExpiresAtMillis(expires);
        putCell(key, cell.build());
        hashes.remove(key);
    }

    void store(ByteString key, TreeMap<ByteString, ByteString> hash, long version, long expires) {
        var cell = StoredValue.newBuilder()
                .setVersion(version)
                .setExpiresAtMillis(expires)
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

    private static Condition conditionOf(Compare compare) {
        return switch (compare.getExpectedCase()) {
            case EXISTS -> Condition.newBuilder().setExists(compare.getExists()).build();
            case VERSION ->
                Condition.newBuilder().setVersion(compare.getVersion()).build();
            case VALUE -> Condition.newBuilder().setValue(compare.getValue()).build();
            case EXPECTED_NOT_SET -> throw new AssertionError(compare);
        };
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
