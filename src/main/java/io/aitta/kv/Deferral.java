package io.aitta.kv;

import io.aitta.proto.record.v1.Outcome;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;

/**
 * Lets an {@link Evaluator} defer an operation that would have to wait for the disk. The operation then has no effect,
 * and neither have the later ones of its connection in the same batch. Their lane sends them again when their rows have been
 * loaded. The other connections' operations are evaluated as usual.
 *
 * <p>For this purpose each operation of a batch has a <em>tag</em>: the number of its connection, and whether it may be
 * deferred for its own rows. Connections that happen to have the same number are merely kept in order with each other.
 */
public interface Deferral {
    /** Every operation waits for its rows. */
    Deferral NEVER = new Deferral() {
        @Override
        public <T> T withoutWaiting(Supplier<T> evaluation) {
            return evaluation.get();
        }

        @Override
        public BooleanSupplier loadInBackground(byte[] operation) {
            return () -> true;
        }
    };

    /** @throws RowReader.NotCached if the evaluation needs a row that only a slow disk has */
    <T> T withoutWaiting(Supplier<T> evaluation);

    /**
     * Starts to load the rows of an operation that the evaluator itself has made.
     *
     * @return tells whether the loading has ended
     */
    BooleanSupplier loadInBackground(byte[] operation);

    /** @param connection at least 0 */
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
