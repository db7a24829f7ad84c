package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.common.SizeLimits;
import io.aitta.proto.record.v1.ExpireOperation;
import io.aitta.proto.record.v1.HashDeleteOperation;
import io.aitta.proto.record.v1.HashField;
import io.aitta.proto.record.v1.HashSetOperation;
import io.aitta.proto.record.v1.KeyMoveOperation;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.record.v1.TransactionOperation;
import io.aitta.proto.v1.ErrorReason;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Predicate;
import org.junit.jupiter.api.Test;

/**
 * Checks that the operations of one log entry can read only a limited amount of old state, the same on every replica.
 */
class EntryReadsTest {
    private static final ByteString LARGE = ByteString.copyFrom(new byte[512 << 10]);
    private static final ByteString HASH = ByteString.copyFromUtf8("h");
    private static final int FITTING = SizeLimits.ENTRY_READS / LARGE.size();

    private final Reader reader = new Reader();

    @Test
    void oldValuesAreReadInPieces() throws Exception {
        reader.mayHoldHashes = true;
        var sets = new ArrayList<byte[]>();
        for (int i = 0; i < 1000; i++) {
            sets.add(set(i));
        }
        assertThat(apply(sets)).allMatch(Outcome::hasSet);
        assertThat(reader.mostAtOnce).isBetween(1, 64);
    }

    @Test
    void operationsThatNeedTooManyBytesOfOldValuesAreRejectedForNow() throws Exception {
        var operations = new ArrayList<byte[]>();
        for (int i = 0; i < 2 * FITTING; i++) {
            operations.add(set(1000 + i));
            operations.add(Operations.encode(expire(i), null));
        }
        // This set has the same key as the last expire. Its old value must not be read before those of the other keys.
        operations.add(0, set(2 * FITTING - 1));
        var outcomes = apply(operations);
        assertThat(outcomes.stream().filter(Outcome::hasExpire)).hasSize(FITTING);
        assertThat(outcomes.get(outcomes.size() - 1).getRejected().getReason()).isEqualTo(ErrorReason.OVERLOADED);
        reader.mayHoldHashes = true;
        assertThat(apply(operations)).isEqualTo(outcomes);
    }

    /** The row of each field repeats the key, so a small operation could write more than 100 MB. */
    @Test
    void theKeyCountsForEachField() throws Exception {
        var longKey = ByteString.copyFrom(new byte[1024]);
        var set = HashSetOperation.newBuilder().setKey(longKey);
        var delete = HashDeleteOperation.newBuilder().setKey(longKey);
        var state = new MemoryState();
        for (int i = 0; i < 10_000; i++) {
            set.addFields(HashField.newBuilder()
                    .setName(ByteString.copyFromUtf8("f" + i))
                    .setValue(ByteString.EMPTY));
            delete.addFields(ByteString.copyFromUtf8("f" + i));
        }
        var ofLongKey = Operations.encode(Operation.newBuilder().setHashSet(set), null);
        var copy = KeyMoveOperation.newBuilder().setKey(HASH).setTo(longKey).setKeep(true);
        var outcomes = state.apply(
                1,
                ofLongKey,
                Operations.encode(Operation.newBuilder().setHashDelete(delete), null),
                Operations.encode(Operation.newBuilder().setHashSet(set.setKey(HASH)), null),
                Operations.encode(Operation.newBuilder().setMove(copy), null));
        assertThat(outcomes)
                .extracting(outcome -> outcome.getRejected().getReason())
                .containsExactly(ErrorReason.REQUEST_TOO_LARGE, ErrorReason.REQUEST_TOO_LARGE, ErrorReason.ERROR_REASON_UNSPECIFIED, ErrorReason.REQUEST_TOO_LARGE);
    }

    @Test
    void aTransactionThatNeedsTooManyBytesByItselfIsTooLarge() throws Exception {
        var transaction = TransactionOperation.newBuilder();
        for (int i = 0; i < FITTING; i++) {
            transaction.addOperations(expire(i));
        }
        assertThat(apply(List.of(Operations.transaction(transaction.build(), null))))
                .allMatch(Outcome::hasTransaction);
        transaction.addOperations(expire(FITTING));
        var rejected = apply(List.of(Operations.transaction(transaction.build(), null)));
        assertThat(rejected.get(0).getRejected().getReason()).isEqualTo(ErrorReason.REQUEST_TOO_LARGE);
    }

    @Test
    void aTransactionStopsAndIsRejectedOnceItHasReadTooMuchOfHashes() throws Exception {
        var transaction = TransactionOperation.newBuilder();
        for (int i = 0; i < 100; i++) {
            transaction.addOperations(copy());
        }
        var rejected = apply(List.of(Operations.transaction(transaction.build(), null)));
        assertThat(rejected.get(0).getRejected().getReason()).isEqualTo(ErrorReason.REQUEST_TOO_LARGE);
        assertThat(reader.fieldBytes).isLessThan(SizeLimits.ENTRY_READS + 2 * SizeLimits.TRANSACTION_CHANGES);
    }

    @Test
    void operationsAreRejectedForNowOnceThoseBeforeThemHaveReadTooMuchOfHashes() throws Exception {
        var outcomes = apply(Collections.nCopies(100, Operations.encode(copy(), null)));
        assertThat(outcomes.get(0).getRejected().getReason()).isEqualTo(ErrorReason.REQUEST_TOO_LARGE);
        assertThat(outcomes.get(99).getRejected().getReason()).isEqualTo(ErrorReason.OVERLOADED);
        assertThat(reader.fieldBytes).isLessThan(SizeLimits.ENTRY_READS + 2 * SizeLimits.TRANSACTION_CHANGES);
    }

    @Test
    void largeFieldsAreReplacedAndRemovedAFewAtATime() throws Exception {
        var set = Operation.newBuilder();
        var delete = Operation.newBuilder();
        for (int i = 0; i < 2 * FITTING; i++) {
            var name = ByteString.copyFromUtf8("f" + i);
            set.getHashSetBuilder()
                    .setKey(HASH)
                    .addFieldsBuilder()
                    .setName(name)
                    .setValue(name);
            delete.getHashDeleteBuilder().setKey(HASH).addFields(name);
        }
        for (Operation.Builder operation : List.of(set, delete)) {
            reader.fieldBytes = 0;
            var outcome = apply(List.of(Operations.encode(operation, null))).get(0);
            assertThat(outcome.getRejected().getReason()).isEqualTo(ErrorReason.REQUEST_TOO_LARGE);
            assertThat(reader.fieldBytes).isLessThan(SizeLimits.ENTRY_READS + 2 * LARGE.size());
        }
    }

    @Test
    void aPageOfNamesEndsWhenTheValuesReadForItAreMany() throws Exception {
        var get = Operation.newBuilder();
        get.getGetBuilder().setKey(HASH).getPageBuilder().setNamesOnly(true);
        var page = apply(List.of(Operations.encode(get, null))).get(0).getGet();
        assertThat(page.getFieldsList()).hasSize(1).noneMatch(HashField::hasValue);
        assertThat(page.getMore()).isTrue();
    }

    private List<Outcome> apply(List<byte[]> operations) throws Exception {
        return apply(Batches.encode(1, operations));
    }

    private List<Outcome> apply(byte[] batch) throws Exception {
        var sessions = new SessionTable(Map.of(), 0);
        var outcomes = new ArrayList<Outcome>();
        for (byte[] outcome : Evaluator.apply(batch, 0, 0, sessions, reader).outcomes()) {
            outcomes.add(Outcome.parseFrom(outcome));
        }
        return outcomes;
    }

    private static byte[] set(int key) {
        return Operations.set(key(key), ByteString.copyFromUtf8("v"), null);
    }

    private static Operation.Builder expire(int key) {
        return Operation.newBuilder()
                .setExpire(ExpireOperation.newBuilder().setKey(key(key)).setTimeToLiveMillis(10));
    }

    private static Operation.Builder copy() {
        var move = KeyMoveOperation.newBuilder().setKey(HASH).setTo(key(0)).setKeep(true);
        return Operation.newBuilder().setMove(move);
    }

    private static ByteString key(int number) {
        return ByteString.copyFromUtf8("k" + number);
    }

    /** Every key has a large value, except {@code HASH}, which has a hash of large values. */
    private static final class Reader implements KvReader {
        private boolean mayHoldHashes;
        private int mostAtOnce;
        private long fieldBytes;

        @Override
        public List<Optional<StoredValue>> read(List<ByteString> keys) {
            mostAtOnce = Math.max(mostAtOnce, keys.size());
            var value = StoredValue.newBuilder().setValue(LARGE).setVersion(1).build();
            var hash = StoredValue.newBuilder().setFields(1000).setVersion(1).build();
            return keys.stream()
                    .map(key -> Optional.of(key.equals(HASH) ? hash : value))
                    .toList();
        }

        @Override
        public List<Expiring> expired(long nowMillis, int limit) {
            return List.of();
        }

        @Override
        public boolean mayHoldHashes() {
            return mayHoldHashes;
        }

        @Override
        public HashFields fields(ByteString key) {
            return new HashFields() {
                @Override
                public Optional<ByteString> value(ByteString name) {
                    fieldBytes += LARGE.size();
                    return Optional.of(LARGE);
                }

                @Override
                public void visit(ByteString after, Predicate<HashField> visitor) {
                    var field = HashField.newBuilder();
                    do {
                        fieldBytes += LARGE.size();
                        field.setName(field.getName().concat(HASH)).setValue(LARGE);
                    } while (visitor.test(field.build()));
                }
            };
        }
    }
}
