package io.aitta.client;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.Compare;
import io.aitta.proto.v1.RangeCondition;
import io.aitta.proto.v1.TransactionRequest;
import org.jspecify.annotations.Nullable;

/**
 * Conditions and two lists of operations. If all conditions hold, the first list is executed, otherwise the second,
 * atomically and in isolation from other writes. The keys may be in any partitions, but one partition is faster. Keys with the
 * same hash tag share a partition, such as {@code account:{42}:balance} and {@code account:{42}:log}. Immutable.
 *
 * <pre>{@code
 * Transaction buy = Transaction.builder()
 *         .when("{42}:sold", Condition.absent())
 *         .then(Operation.set("{42}:sold", "to me"), Operation.increment("{42}:left", -1))
 *         .otherwise(Operation.get("{42}:sold"))
 *         .build();
 * TransactionResult result = table.transaction(buy).await();
 * long left = result.succeeded() ? result.incremented(1).value() : 0;
 * }</pre>
 *
 * <p>The ranges that it checks, scans or counts may have 100,000 keys in total. At most 256 ranges may be wider than
 * one hash tag, and such a range pauses all partitions for the transaction. To compute writes from reads, use
 * {@link AittaTable#transact}.
 */
public final class Transaction {
    private final TransactionRequest request;
    private final ByteString anyKey;

    private Transaction(TransactionRequest request, ByteString anyKey) {
        this.request = request;
        this.anyKey = anyKey;
    }

    public static Builder builder() {
        return new Builder();
    }

    /** Creates an unconditional atomic batch of at least one operation. */
    public static Transaction of(Operation... operations) {
        return builder().then(operations).build();
    }

    /** Returns a request builder with this transaction's conditions and operations. */
    TransactionRequest.Builder request() {
        return request.toBuilder();
    }

    /** Returns one of the transaction's keys, for routing. Any key will do, because every node forwards requests. */
    ByteString anyKey() {
        return anyKey;
    }

    /** Builds a transaction. Not thread-safe. */
    public static final class Builder {
        private final TransactionRequest.Builder request = TransactionRequest.newBuilder();
        /** The key that was added last; null while there are neither conditions nor operations. */
        private @Nullable ByteString anyKey;

        private Builder() {}

        /** Adds a condition. */
        public Builder when(ByteString key, Condition condition) {
            request.addComparesBuilder().setKey(key).setCondition(condition.message());
            anyKey = key;
            return this;
        }

        /** Adds a condition that a node has returned, such as {@link ScanPage#unchanged}. */
        public Builder when(Compare compare) {
            request.addCompares(compare);
            anyKey = compare.hasRangeCondition()
                    ? new KeyRange(compare.getRangeCondition().getRange()).routingKey()
                    : compare.getKey();
            return this;
        }

        /** Adds the condition that a range has no key. */
        public Builder whenEmpty(KeyRange range) {
            return when(range, true);
        }

        /** Adds the condition that a range has a key. */
        public Builder whenNotEmpty(KeyRange range) {
            return when(range, false);
        }

        private Builder when(KeyRange range, boolean isEmpty) {
            var condition =
                    RangeCondition.newBuilder().setRange(range.toProto()).setEmpty(isEmpty);
            return when(Compare.newBuilder().setRangeCondition(condition).build());
        }

        /** See {@link #when(ByteString, Condition)}. */
        public Builder when(String key, Condition condition) {
            return when(Utf8.encode(key), condition);
        }

        /** Adds operations to execute if all conditions hold. Each sees the results of those before it. */
        public Builder then(Operation... operations) {
            for (Operation operation : operations) {
                request.addThenOperations(operation.message());
                anyKey = operation.key();
            }
            return this;
        }

        /** Adds operations to execute if any condition fails. */
        public Builder otherwise(Operation... operations) {
            for (Operation operation : operations) {
                request.addElseOperations(operation.message());
                anyKey = operation.key();
            }
            return this;
        }

        /** @throws IllegalStateException if the transaction has neither conditions nor operations */
        public Transaction build() {
            if (anyKey == null) {
                throw new IllegalStateException("a transaction needs at least one condition or operation");
            }
            return new Transaction(request.build(), anyKey);
        }
    }
}
