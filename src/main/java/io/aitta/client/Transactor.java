package io.aitta.client;

import io.aitta.client.AittaException.Unavailable;
import io.aitta.common.Backoff;
import io.aitta.proto.v1.ErrorReason;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * The loop of {@link AittaTable#transact}. The function runs again only after a node has responded that a condition does
 * not hold. A commit without a response is retried like any write, in its write session.
 */
final class Transactor {
    private static final Backoff BACKOFF_MILLIS = new Backoff(4, 250);

    private Transactor() {}

    static <T extends @Nullable Object, E extends Exception> T run(
            AittaTable table, TransactionFunction<TransactionContext, T, E> function) throws E {
        long deadlineNanos = System.nanoTime() + RetryingInvoker.nanos(table.scope.deadline());
        for (int conflicts = 0; ; backOff(++conflicts, deadlineNanos)) {
            var context = new TransactionContext(table);
            T result;
            try {
                result = function.apply(context);
                context.checkUsable();
            } catch (Throwable thrown) {
                // Reads of different states can cause anything, such as a failed assertion or a stack overflow.
                if (isGenuine(thrown, context.abort())) {
                    throw thrown;
                }
                context.checkLocks();
                continue;
            }
            if (context.commit()) {
                return result;
            }
            context.checkLocks();
        }
    }

    /** Returns whether the exception of an attempt counts, because no conflict can have caused it. */
    private static boolean isGenuine(Throwable thrown, ReadSet reads) {
        boolean isInterrupted =
                thrown instanceof InterruptedException || Thread.currentThread().isInterrupted();
        if (isInterrupted || thrown instanceof Unavailable && !reads.hasSeenConflict()) {
            return true;
        }
        try {
            return reads.validate();
        } catch (AittaException e) {
            e.addSuppressed(thrown);
            throw e;
        }
    }

    private static void backOff(int conflicts, long deadlineNanos) {
        long millis = BACKOFF_MILLIS.jitteredDelay(conflicts - 1, ThreadLocalRandom.current()::nextLong);
        if (deadlineNanos - System.nanoTime() <= TimeUnit.MILLISECONDS.toNanos(millis)) {
            throw new Unavailable(
                    ErrorReason.TRANSACTION_CONFLICT,
                    "other writes changed what the transaction had read, in "
                            + (conflicts == 1 ? "its only attempt" : "all of its " + conflicts + " attempts")
                            + " before the deadline; nothing was written. Read fewer keys, or raise the deadline");
        }
        try {
            Thread.sleep(millis);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new Unavailable(ErrorReason.INTERRUPTED, "interrupted after a conflict; nothing was written");
        }
    }
}
