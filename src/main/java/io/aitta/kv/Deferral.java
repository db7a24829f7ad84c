package io.aitta.kv;

import io.aitta.kv.rows.RowReader;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Outcome;
import java.util.List;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;

/**
 * Lets an {@link Evaluator} defer an operation that would have to wait for the disk. The operation then has no effect,
 * and neither have the later operations of the same client connection in that batch. Their lane (the sending node's
 * queue of writes for this partition) sends them again when their rows have been prefetched. The other connections'
 * operations are evaluated as usual.
 *
 * <p>For this purpose each operation of a batch has a <em>tag</em>: the number of its connection, and whether the
 * operation may be deferred when its own rows are not in memory. Connections that happen to have the same number are
 * merely kept in order with each other.
 */
public interface Deferral {
    /** Defers nothing: every operation waits until its rows have been read from the disk. */
    Deferral NEVER = new Deferral() {
        @Override
        public <T> T withoutWaiting(Supplier<T> evaluation) {
            return evaluation.get();
        }

        @Override
        public BooleanSupplier prefetch(byte[] operation) {
            return () -> true;
        }
    };

    /** Whether an operation that is not deferred has to wait for each row that is not in memory. */
    default boolean isDiskSlow() {
        return false;
    }

    /**
     * Whether an operation with these changes must be slowed down, because a search index of their keys lags. It is then
     * deferred as if its rows were not in memory, so the writes of other connections proceed.
     */
    default boolean slowsDown(List<Change> changes) {
        return false;
    }

    /**
     * Runs an evaluation without letting it block on a slow disk, and returns its result.
     *
     * @throws RowReader.NotCached if the disk is slow and the evaluation needs a row that is not in memory
     */
    <T> T withoutWaiting(Supplier<T> evaluation);

    /**
     * Starts to prefetch the rows of an operation that the evaluator itself has created: the removal of expired keys.
     *
     * @return a check that returns true once the prefetch has finished
     */
    BooleanSupplier prefetch(byte[] operation);

    /**
     * Packs a connection number and the permission to defer into the tag of an operation.
     *
     * @param connection at least 0
     */
    static int tag(int connection, boolean mayDefer) {
        return connection << 1 | (mayDefer ? 1 : 0);
    }

    static int connectionOf(int tag) {
        return tag >>> 1;
    }

    static boolean mayDefer(int tag) {
        return (tag & 1) != 0;
    }

    /** Whether a serialized {@code Outcome} is that of a deferred operation. */
    static boolean isDeferred(byte[] outcome) {
        return Operations.kindOf(outcome) == Outcome.KindCase.DEFERRED;
    }
}
