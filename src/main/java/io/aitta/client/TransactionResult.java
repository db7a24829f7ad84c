package io.aitta.client;

import java.util.List;
import java.util.Optional;

/**
 * The result of a {@link Transaction}.
 *
 * @param succeeded true if all conditions held and the operations of {@code then} were executed, false if those of
 *     {@code otherwise} were
 * @param version the new version of all keys that were written; 0 if none was
 * @param steps the results of the operations that were executed, in order
 */
public record TransactionResult(boolean succeeded, long version, List<Step> steps) {
    public TransactionResult {
        steps = List.copyOf(steps);
    }

    /** The result of one operation. */
    public sealed interface Step {
        /** The result of a get: empty if the key had no value. */
        record Got(Optional<VersionedValue> value) implements Step {}

        /** The result of a set. */
        record Set(boolean existed, long version) implements Step {}

        /** The result of a delete. */
        record Deleted(boolean existed) implements Step {}

        /**
         * The result of an append.
         *
         * @param length the new length of the value, in bytes
         */
        record Appended(long version, long length) implements Step {}

        /**
         * The result of an increment.
         *
         * @param value the new number
         */
        record Incremented(long version, long value) implements Step {}

        /**
         * The result of an expire.
         *
         * @param version the new version of the key; 0 if it had no value
         */
        record Expired(boolean existed, long version) implements Step {}

        /**
         * The result of a persist.
         *
         * @param version the new version of the key; 0 if it had no value
         */
        record Persisted(boolean existed, long version) implements Step {}

        /**
         * The result of a scan.
         *
         * @param hasMore whether the range has further keys beyond the limit
         */
        record Scanned(List<ScanEntry> entries, boolean hasMore) implements Step {}

        /** The result of a count. */
        record Counted(long keys) implements Step {}

        /** The result of the removal of a range. */
        record RangeDeleted() implements Step {}
    }

    /**
     * The value that a get has read.
     *
     * @param position the position of the operation (zero-based)
     * @throws IndexOutOfBoundsException if no operation was executed there
     * @throws IllegalArgumentException if it was not a get
     */
    public Optional<VersionedValue> got(int position) {
        return step(position, Step.Got.class).value();
    }

    /** The result of the append at this position. Throws the same exceptions as {@link #got}. */
    public Step.Appended appended(int position) {
        return step(position, Step.Appended.class);
    }

    /** The result of the increment at this position. Throws the same exceptions as {@link #got}. */
    public Step.Incremented incremented(int position) {
        return step(position, Step.Incremented.class);
    }

    /** The result of the scan at this position. Throws the same exceptions as {@link #got}. */
    public Step.Scanned scanned(int position) {
        return step(position, Step.Scanned.class);
    }

    /** The number of keys that the count at this position has found. Throws the same exceptions as {@link #got}. */
    public long counted(int position) {
        return step(position, Step.Counted.class).keys();
    }

    /**
     * The result of the operation at this position.
     *
     * @throws IndexOutOfBoundsException if no operation was executed there
     * @throws IllegalArgumentException if it was of another kind
     */
    public <T extends Step> T step(int position, Class<T> kind) {
        Step step = steps.get(position);
        if (!kind.isInstance(step)) {
            throw new IllegalArgumentException("the result of operation " + position + " is " + step + ", not "
                    + kind.getSimpleName() + (succeeded ? "" : "; the conditions did not hold"));
        }
        return kind.cast(step);
    }
}
