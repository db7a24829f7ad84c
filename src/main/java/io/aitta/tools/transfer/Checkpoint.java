package io.aitta.tools.transfer;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/** The position from which a {@link Pump} can be resumed, and the file that stores it. Not thread-safe. */
public final class Checkpoint {
    /**
     * @param what describes the source and the sink. A run can only be resumed with the same description
     * @param database the database of Redis that the cursor belongs to; 0 for other sources
     * @param cursor the position at which the source continues; empty at the beginning. For a file, see
     *     {@link FileRows}
     * @param sinkBytes the size to which a resumed run truncates the sink: see {@link Pump.Sink#flush}
     * @param totals the totals of the rows before this position
     */
    public record State(String what, int database, byte[] cursor, long sinkBytes, Totals totals) {}

    /** The file that stores the state; null if the run cannot be resumed. */
    private final @Nullable Sidecar<State> file;

    private State state;
    private boolean hasAdvanced;
    private boolean isFrozen;
    private long intervalNanos = Duration.ofSeconds(1).toNanos();
    private long savedNanos = System.nanoTime();

    private Checkpoint(@Nullable Sidecar<State> file, State state) {
        this.file = file;
        this.state = state;
    }

    /** Returns a checkpoint that is never stored, for a run that cannot be resumed. */
    public static Checkpoint none() {
        return new Checkpoint(null, start(""));
    }

    /** Returns a checkpoint at the beginning of the source. The file is not written until {@link #save}. */
    public static Checkpoint begin(Path file, String what) {
        return new Checkpoint(new Sidecar<>(file, State.class), start(what));
    }

    private static State start(String what) {
        return new State(what, 0, new byte[0], 0, Totals.NONE);
    }

    /**
     * Reads the checkpoint of an earlier run; empty if there is none.
     *
     * @param mismatch builds the error message if the earlier run's description is not {@code what}; it gets that
     *     description
     */
    public static Optional<Checkpoint> resume(Path file, String what, UnaryOperator<String> mismatch)
            throws IOException {
        var sidecar = new Sidecar<>(file, State.class);
        State stored = sidecar.read().orElse(null);
        if (stored == null) {
            return Optional.empty();
        }
        if (!what.equals(stored.what)) {
            throw new IOException(mismatch.apply(stored.what));
        }
        if (stored.cursor == null || stored.totals == null || stored.sinkBytes < 0) {
            throw sidecar.corrupt();
        }
        return Optional.of(new Checkpoint(sidecar, stored));
    }

    /** Sets the shortest time between two saves, which is otherwise a second. */
    public Checkpoint every(Duration interval) {
        intervalNanos = interval.toNanos();
        return this;
    }

    public State state() {
        return state;
    }

    /** Keeps the current position, because the sink will lose the rows after it unless the run is complete. */
    public void freeze() {
        isFrozen = true;
    }

    void advance(int database, ByteString cursor, long sinkBytes, Totals totals) {
        if (isFrozen) {
            return;
        }
        state = new State(state.what, database, cursor.toByteArray(), sinkBytes, totals);
        hasAdvanced = true;
    }

    boolean isDue() {
        return hasAdvanced && System.nanoTime() - savedNanos >= intervalNanos;
    }

    public void save() throws IOException {
        if (file != null) {
            file.write(state);
        }
        hasAdvanced = false;
        savedNanos = System.nanoTime();
    }

    void delete() throws IOException {
        if (file != null) {
            file.delete();
        }
    }
}
