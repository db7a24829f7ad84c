package io.aitta.tools.transfer;

import com.google.protobuf.ByteString;
import io.aitta.client.AittaException;
import io.aitta.common.Exceptions;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.HashSet;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Moves rows from a source to a sink. This is the loop that import, export and restore share. A bounded number of
 * writes are in flight, and the writes of one key are made one after the other. A write with an unknown outcome is
 * retried, and a resumed run repeats the rows after its {@link Checkpoint}, so a sink must be idempotent, or able to
 * truncate what it has written. Only {@link #stop} may be called from other threads.
 *
 * @param <O> the origin of a row, such as its line or its key. Consecutive rows with equal origins count as one row in
 *     the totals, and report at most one failure
 */
public final class Pump<O> {
    /** The maximum number of rows in flight. */
    public static final int MAX_ROWS = 2_048;

    public static final int TRIES = 5;

    @FunctionalInterface
    public interface Source<O> {
        /** Calls {@link Pump#write} for each row after {@code from}, and {@link Pump#reached} wherever it can resume. */
        void read(Checkpoint.State from, Pump<O> pump) throws IOException;
    }

    @FunctionalInterface
    public interface Sink<O> {
        /**
         * Writes a row. The stage completes with false if the row was left out on purpose, for example because its key
         * exists.
         */
        CompletionStage<Boolean> write(O origin, Row row);

        /**
         * Writes out buffered rows. Returns the sink's size in bytes, to which a run that resumes from here must
         * truncate it; 0 if the sink needs no truncation.
         */
        default long flush() throws IOException {
            return 0;
        }

        /** Is called after the last row of a complete run. */
        default void finish() throws IOException {}

        /** Makes what was flushed durable. */
        default void sync() throws IOException {}
    }

    /**
     * A row that could not be read or written.
     *
     * @param offset see {@link Row#offset}
     * @param cause the error of the sink; empty if the source could not read the row
     */
    public record Failure<O>(O origin, long offset, String problem, Optional<AittaException> cause) {}

    /** Thrown through the source's code to abort its loop when the pump stops. */
    private static final class Stopped extends RuntimeException {
        private static final long serialVersionUID = 1L;
    }

    private final Sink<? super O> sink;
    private final WriteWindow<Boolean> window;
    private final Checkpoint checkpoint;
    private final Predicate<Failure<O>> skips;
    private final Consumer<Totals> listener;

    /** The keys of the rows in the window. */
    private final Set<ByteString> keys = new HashSet<>();

    private Totals totals;
    private @Nullable O lastOrigin;

    /** What {@link #lastOrigin} has added to the totals. It is taken back if a later row with that origin fails. */
    private Totals lastCount = Totals.NONE;

    /**
     * Whether a failure was not skipped. The pump then stops, and the checkpoint must not advance past the failed row.
     */
    private boolean hasFailed;

    private volatile boolean stopped;

    /**
     * @param skips gets each failure, in the order of the source. It returns true to continue, or false to stop once
     *     the writes in flight have completed. If it throws, the writes in flight are abandoned
     * @param listener gets the totals after each row
     */
    public Pump(Sink<? super O> sink, Checkpoint checkpoint, Predicate<Failure<O>> skips, Consumer<Totals> listener) {
        this(sink, new WriteWindow<>(MAX_ROWS, TRIES), checkpoint, skips, listener);
    }

    /** Like the other constructor, but with a window that has other limits. */
    public Pump(
            Sink<? super O> sink,
            WriteWindow<Boolean> window,
            Checkpoint checkpoint,
            Predicate<Failure<O>> skips,
            Consumer<Totals> listener) {
        this.sink = sink;
        this.window = window;
        this.checkpoint = checkpoint;
        this.skips = skips;
        this.listener = listener;
        totals = checkpoint.state().totals();
    }

    /** Stops before the next row. */
    public void stop() {
        stopped = true;
    }

    /** The totals so far. If the run was resumed, they include the rows before its checkpoint. */
    public Totals totals() {
        return totals;
    }

    /**
     * Moves the rows. Deletes the checkpoint after the last row, and saves the checkpoint if the run ends in any other
     * way.
     *
     * @return false if it was stopped, by {@link #stop} or by a failure
     * @throws IOException if the source, a file sink or the checkpoint fails
     */
    public boolean run(Source<O> source) throws IOException {
        boolean isComplete = false;
        try {
            isComplete = moveAll(source);
            return isComplete;
        } catch (UncheckedIOException e) {
            throw e.getCause();
        } finally {
            if (isComplete) {
                sink.sync();
                checkpoint.delete();
            } else {
                save();
            }
        }
    }

    private boolean moveAll(Source<O> source) throws IOException {
        boolean hasReadAll = true;
        try {
            source.read(checkpoint.state(), this);
        } catch (Stopped stop) {
            hasReadAll = false;
        } catch (IOException e) {
            window.settle();
            throw e;
        }
        window.settle();
        sink.flush();
        boolean isComplete = hasReadAll && !hasFailed;
        if (isComplete) {
            sink.finish();
        }
        return isComplete;
    }

    // ---- for the source, which must let the unchecked exceptions of these methods pass ----------------------------

    /** Waits for capacity in the window, and starts to write a row. */
    public void write(O origin, Row row) {
        long bytes = row.bytes();
        while (keys.contains(row.key())) {
            window.settleFirst();
        }
        window.awaitCapacity(bytes);
        canStopped();
        keys.add(row.key());
        window.add(bytes, () -> sink.write(origin, row), (written, error) -> settled(origin, row, written, error));
        poll();
    }

    /** Reports a row that cannot be read. */
    public void invalid(O origin, String problem) {
        window.settle();
        canStopped();
        fail(new Failure<>(origin, 0, problem, Optional.empty()));
    }

    /** Marks a position from which the source can resume. It becomes the checkpoint when all rows before it are done. */
    public void reached(int database, ByteString cursor) throws IOException {
        long sinkBytes = sink.flush();
        window.afterPending(() -> {
            if (!hasFailed) {
                checkpoint.advance(database, cursor, sinkBytes, totals);
            }
        });
        poll();
        canStopped();
    }

    /**
     * Aborts the source if the pump has been stopped. A source calls this while it works for a long time without
     * writing a row.
     */
    public void canStopped() {
        if (stopped || hasFailed) {
            throw new Stopped();
        }
    }

    // ---- results ------------------------------------------------------------------------------------------------

    private void poll() {
        window.settleDone();
        listener.accept(totals);
        if (checkpoint.isDue()) {
            try {
                save();
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }
    }

    private void save() throws IOException {
        // Sync the data first, so that the checkpoint never points past it after a power failure.
        sink.sync();
        checkpoint.save();
    }

    private void settled(O origin, Row row, Boolean written, @Nullable AittaException error) {
        keys.remove(row.key());
        if (error != null) {
            fail(new Failure<>(origin, row.offset(), Exceptions.messageOf(error), Optional.of(error)));
            return;
        }
        if (!origin.equals(lastOrigin)) {
            count(origin, written ? Totals.WRITTEN : Totals.LEFT_OUT);
        }
        if (written) {
            totals = totals.plus(new Totals(0, 0, 0, row.contentBytes()));
        }
    }

    private void fail(Failure<O> failure) {
        if (failure.origin().equals(lastOrigin)) {
            if (lastCount.equals(Totals.FAILED)) {
                return;
            }
            totals = totals.minus(lastCount);
        }
        count(failure.origin(), Totals.FAILED);
        hasFailed |= !skips.test(failure);
    }

    private void count(O origin, Totals count) {
        lastOrigin = origin;
        lastCount = count;
        totals = totals.plus(count);
    }
}
