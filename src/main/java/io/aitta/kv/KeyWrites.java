package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.common.SizeLimits;
import io.aitta.proto.record.v1.AppendOperation;
import io.aitta.proto.record.v1.AppendOutcome;
import io.aitta.proto.record.v1.ExpireOperation;
import io.aitta.proto.record.v1.ExpireOutcome;
import io.aitta.proto.record.v1.HashDeleteOperation;
import io.aitta.proto.record.v1.HashDeleteOutcome;
import io.aitta.proto.record.v1.HashField;
import io.aitta.proto.record.v1.HashSetOperation;
import io.aitta.proto.record.v1.HashSetOutcome;
import io.aitta.proto.record.v1.IncrementOperation;
import io.aitta.proto.record.v1.IncrementOutcome;
import io.aitta.proto.record.v1.KeyMoveOperation;
import io.aitta.proto.record.v1.KeyMoveOutcome;
import io.aitta.proto.record.v1.SetOperation;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.ErrorReason;
import java.math.BigDecimal;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;

/** Applies each kind of write to its key, alone or within a transaction. An expired key counts as missing. */
final class KeyWrites {
    private final KeySpace keys;

    KeyWrites(KeySpace keys) {
        this.keys = keys;
    }

    /**
     * The value of a key; empty if the key is missing.
     *
     * @throws Rejected if the key holds a hash
     */
    static Optional<ByteString> valueOf(Optional<StoredValue> current) throws Rejected {
        if (current.isPresent() && current.get().getFields() > 0) {
            throw new Rejected(ErrorReason.WRONG_TYPE, "the key holds a hash, and this needs a value");
        }
        return current.map(StoredValue::getValue);
    }

    private static long fieldsOf(Optional<StoredValue> current) throws Rejected {
        if (current.isPresent() && current.get().getFields() == 0) {
            throw new Rejected(ErrorReason.WRONG_TYPE, "the key holds a value, and this needs a hash");
        }
        return current.map(StoredValue::getFields).orElse(0L);
    }

    void set(SetOperation set) {
        long expires = set.getKeepTimeToLive()
                ? expiryOf(keys.get(set.getKey()), 0)
                : keys.expiresAt(set.getTimeToLiveMillis(), set.getExpiresAtMillis());
        keys.put(set.getKey(), set.getValue(), expires);
    }

    AppendOutcome append(AppendOperation append) throws Rejected {
        var current = keys.get(append.getKey());
        var old = valueOf(current).orElse(ByteString.EMPTY);
        long offset = append.hasOffset() ? append.getOffset() : old.size();
        long most = append.getMaxValueBytes();
        long end = offset + append.getValue().size();
        if (Long.compareUnsigned(offset, most) > 0 || Long.compareUnsigned(end, most) > 0) {
            throw new Rejected(
                    ErrorReason.VALUE_TOO_LARGE,
                    "the value has " + old.size() + " bytes and would have " + Long.toUnsignedString(end)
                            + "; a value has at most " + Long.toUnsignedString(most));
        }
        var value = written(old, append.getValue(), (int) offset);
        keys.put(append.getKey(), value, expiryOf(current, append.getTimeToLiveMillis()));
        return AppendOutcome.newBuilder()
                .setVersion(keys.version())
                .setLength(value.size())
                .build();
    }

    private static ByteString written(ByteString old, ByteString bytes, int offset) {
        int end = offset + bytes.size();
        var before = offset <= old.size()
                ? old.substring(0, offset)
                : old.concat(ByteString.copyFrom(new byte[offset - old.size()]));
        return before.concat(bytes).concat(end < old.size() ? old.substring(end) : ByteString.EMPTY);
    }

    IncrementOutcome increment(IncrementOperation increment) throws Rejected {
        var current = keys.get(increment.getKey());
        var outcome = IncrementOutcome.newBuilder().setVersion(keys.version());
        long expires = expiryOf(current, increment.getTimeToLiveMillis());
        if (increment.hasField()) {
            long fields = fieldsOf(current);
            var old = keys.field(increment.getKey(), increment.getField());
            var field = HashField.newBuilder()
                    .setName(increment.getField())
                    .setValue(sum(old, increment, outcome))
                    .build();
            keys.putFields(increment.getKey(), List.of(field), old.isPresent() ? fields : fields + 1, expires);
        } else {
            keys.put(increment.getKey(), sum(valueOf(current), increment, outcome), expires);
        }
        return outcome.build();
    }

    /** Increments a number. Returns the new number as it will be stored, and also sets it in {@code outcome}. */
    private static ByteString sum(
            Optional<ByteString> current, IncrementOperation increment, IncrementOutcome.Builder outcome)
            throws Rejected {
        if (increment.getDecimal().isEmpty()) {
            long sum = sum(current, increment.getAmount());
            outcome.setValue(sum);
            return ByteString.copyFromUtf8(Long.toString(sum));
        }
        String sum = sum(current, increment.getDecimalBytes());
        outcome.setDecimal(sum);
        return ByteString.copyFromUtf8(sum);
    }

    private static long sum(Optional<ByteString> current, long amount) throws Rejected {
        long number = 0;
        if (current.isPresent()) {
            number = Decimal.parse(current.get())
                    .orElseThrow(() -> new Rejected(
                            ErrorReason.NOT_A_NUMBER,
                            "the value is no number: an optional '-' and decimal digits, from " + Long.MIN_VALUE
                                    + " to " + Long.MAX_VALUE));
        }
        long sum = number + amount;
        // Both numbers have the same sign, and the sum has the other one.
        if (((number ^ sum) & (amount ^ sum)) < 0) {
            throw new Rejected(
                    ErrorReason.OVERFLOW,
                    "the value is " + number + "; adding " + amount + " leaves the range from " + Long.MIN_VALUE
                            + " to " + Long.MAX_VALUE);
        }
        return sum;
    }

    private static String sum(Optional<ByteString> current, ByteString amount) throws Rejected {
        var number = current.isPresent() ? fraction(current.get(), "the value") : BigDecimal.ZERO;
        return Decimal.rounded(number.add(fraction(amount, "the number to add")))
                .map(Decimal::format)
                .orElseThrow(() -> new Rejected(
                        ErrorReason.OVERFLOW,
                        "the sum would have more than " + Decimal.MAX_WHOLE_DIGITS + " digits before the point"));
    }

    private static BigDecimal fraction(ByteString text, String what) throws Rejected {
        return Decimal.parseFraction(text)
                .orElseThrow(() -> new Rejected(
                        ErrorReason.NOT_A_NUMBER,
                        what + " is no decimal number such as -1.5 or 2e3 with at most " + Decimal.MAX_WHOLE_DIGITS
                                + " digits before the point"));
    }

    ExpireOutcome expire(ExpireOperation expire) throws Rejected {
        var current = keys.get(expire.getKey());
        if (current.isEmpty()) {
            return ExpireOutcome.getDefaultInstance();
        }
        var value = current.get();
        var outcome =
                ExpireOutcome.newBuilder().setExisted(true).setPreviousExpiresAtMillis(value.getExpiresAtMillis());
        if (expire.getReturnValue()) {
            valueOf(current);
            outcome.setValue(value);
        }
        long expires = keys.expiresAt(expire.getTimeToLiveMillis(), expire.getExpiresAtMillis());
        if (!Conditions.holds(expire, value.getExpiresAtMillis(), expires)) {
            outcome.setNotApplied(true);
        } else if (expires != value.getExpiresAtMillis()) {
            keys.expire(expire.getKey(), expires);
        }
        return outcome.setVersion(keys.versionOf(expire.getKey())).build();
    }

    HashSetOutcome setFields(HashSetOperation set) throws Rejected {
        var current = keys.get(set.getKey());
        long had = fieldsOf(current);

        var changed = new LinkedHashMap<ByteString, HashField>();
        long added = 0;
        for (HashField field : set.getFieldsList()) {
            boolean isNew = keys.field(set.getKey(), field.getName()).isEmpty();
            if (isNew || !set.getOnlyMissing()) {
                boolean isFirst = changed.put(field.getName(), field) == null;
                added += isNew && isFirst ? 1 : 0;
            }
        }
        if (!changed.isEmpty()) {
            long expires = expiryOf(current, set.getTimeToLiveMillis());
            keys.putFields(set.getKey(), changed.values(), had + added, expires);
        }
        return HashSetOutcome.newBuilder()
                .setAdded(added)
                .setVersion(keys.versionOf(set.getKey()))
                .build();
    }

    HashDeleteOutcome deleteFields(HashDeleteOperation delete) throws Rejected {
        var current = keys.get(delete.getKey());
        long had = fieldsOf(current);

        var removed = new ArrayList<HashField>();
        for (ByteString name : new LinkedHashSet<>(delete.getFieldsList())) {
            if (keys.field(delete.getKey(), name).isPresent()) {
                removed.add(HashField.newBuilder().setName(name).build());
            }
        }

        if (!removed.isEmpty() && removed.size() == had) {
            keys.delete(delete.getKey());
        } else if (!removed.isEmpty()) {
            keys.putFields(
                    delete.getKey(),
                    removed,
                    had - removed.size(),
                    current.get().getExpiresAtMillis());
        }
        return HashDeleteOutcome.newBuilder()
                .setRemoved(removed.size())
                .setVersion(keys.versionOf(delete.getKey()))
                .build();
    }

    KeyMoveOutcome move(KeyMoveOperation move) {
        var from = keys.get(move.getKey());
        if (from.isEmpty()) {
            return KeyMoveOutcome.getDefaultInstance();
        }
        var outcome = KeyMoveOutcome.newBuilder().setExisted(true);
        if (move.getOnlyMissing() && keys.get(move.getTo()).isPresent()) {
            outcome.setNotApplied(true);
        } else if (!move.getKey().equals(move.getTo())) {
            copy(move.getKey(), from.get(), move.getTo());
            if (!move.getKeep()) {
                keys.delete(move.getKey());
            }
        }
        return outcome.setVersion(keys.versionOf(move.getTo())).build();
    }

    private void copy(ByteString key, StoredValue value, ByteString to) {
        if (value.getFields() == 0) {
            keys.put(to, value.getValue(), value.getExpiresAtMillis());
            return;
        }
        var fields = new ArrayList<HashField>();
        long[] bytes = {0};
        keys.fields(key).visit(null, field -> {
            fields.add(field);
            bytes[0] += field.getSerializedSize();
            // More could not be written, and putFields will say so.
            return bytes[0] <= SizeLimits.OPERATION_CHANGES;
        });
        if (keys.get(to).isPresent()) {
            keys.delete(to);
        }
        keys.putFields(to, fields, value.getFields(), value.getExpiresAtMillis());
    }

    /** An existing key keeps its expiry time; a new one gets that of the operation. */
    private long expiryOf(Optional<StoredValue> current, long timeToLiveMillis) {
        return current.isPresent() ? current.get().getExpiresAtMillis() : keys.expiresAt(timeToLiveMillis, 0);
    }
}
