package io.aitta.kv.coordinator;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.kv.Verdict;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * An attempt of an operation that waits for each missing row, instead of being rolled back. It blocks for up to the
 * execution time limit, so it must run on a thread that serves nobody else.
 *
 * <p>From its creation to its end, the attempt owns the entry and the rows of its turn. The {@link Coordinator} meanwhile
 * touches only what outlives a turn. This object's lock hands the ownership back. Thread-safe.
 */
public final class WaitingAttempt {
    private final Function<RowSource, Verdict> work;

    /** Returns the verdict, or throws what has ended the attempt. Null until the attempt has ended. */
    @GuardedBy("this")
    private @Nullable Supplier<Verdict> result;

    /** Releases the turn's memory. Null unless the coordinator has been closed during the attempt. */
    @GuardedBy("this")
    private @Nullable Runnable release;

    WaitingAttempt(Function<RowSource, Verdict> work) {
        this.work = work;
    }

    /**
     * Runs the attempt; must be called exactly once. Afterwards the coordinator's thread must call
     * {@link Coordinator#proceed}, which throws if the attempt has failed.
     */
    public void run(RowSource source) {
        try {
            var verdict = work.apply(untilAbandoned(source));
            end(() -> verdict);
        } catch (RuntimeException | Error failure) {
            end(() -> {
                throw failure;
            });
        }
    }

    private RowSource untilAbandoned(RowSource source) {
        return new RowSource() {
            @Override
            public TurnMessage.Response read(TurnMessage.ReadRows read, long timeoutNanos) {
                return isAbandoned()
                        ? new TurnMessage.Failed(read, "the coordinator has stopped")
                        : source.read(read, timeoutNanos);
            }

            @Override
            public boolean isLocal(int partition, long index) {
                return source.isLocal(partition, index);
            }
        };
    }

    private synchronized void end(Supplier<Verdict> ended) {
        result = ended;
        if (release != null) {
            release.run();
        }
    }

    /** Empty until the attempt has ended. */
    synchronized Optional<Verdict> verdict() {
        return Optional.ofNullable(result).map(Supplier::get);
    }

    /** Makes the attempt end at its next read, and runs {@code atEnd} once the attempt has ended. */
    synchronized void abandon(Runnable atEnd) {
        release = atEnd;
        if (result != null) {
            atEnd.run();
        }
    }

    private synchronized boolean isAbandoned() {
        return release != null;
    }
}
