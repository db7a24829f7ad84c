package io.aitta.kv.coordinator;

import static java.util.Objects.requireNonNull;

import com.google.common.primitives.Ints;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.kv.Verdict;
import io.aitta.kv.rows.RowReader;
import java.util.Optional;
import java.util.function.BiPredicate;
import java.util.function.Function;
import java.util.function.IntFunction;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * The rows of a whole table, as the operations of one turn read them. If the turn lacks a row or its lock, the reader
 * records both as needed. An attempt then ends with {@link NotCached}, while a trial guesses: it takes the row
 * of this node's replica, or else assumes that the row does not exist.
 * A {@link WaitingAttempt} fetches a locked row instead. Not thread-safe.
 */
final class TurnReader implements RowReader {
    /** The first read of a range fetches this many rows, or {@link #FIRST_BYTES}, whichever is less. */
    private static final int FIRST_ROWS = 32;

    private static final int FIRST_BYTES = 64 << 10;

    /** A visit that runs out of rows asks for this many times what it has seen, so it needs only a few reads. */
    private static final int GROWTH = 3;

    /** A row that was guessed before counts as this many guesses, because the trial may be in an endless loop. */
    private static final int COST_OF_REPEATED_GUESS = 25;

    private final TurnRows rows;
    private final IntFunction<Optional<RowReader>> hints;
    private long guessesLeft;

    /** Null except during a {@link WaitingAttempt}. */
    private @Nullable RowFetcher fetcher;

    /** @param hints see {@link Reconnaissance#hints} */
    TurnReader(TurnRows rows, IntFunction<Optional<RowReader>> hints) {
        this.rows = rows;
        this.hints = hints;
    }

    /** Lets the next trial guess this many missing rows or ranges. */
    void allowGuesses(long guesses) {
        guessesLeft = guesses;
    }

    boolean isWaiting() {
        return fetcher != null;
    }

    /** Runs an attempt, during which {@code source} fetches the missing rows. */
    Verdict waitingFor(RowFetcher source, Supplier<Verdict> attempt) {
        fetcher = source;
        try {
            return attempt.get();
        } finally {
            fetcher = null;
        }
    }

    @Override
    public byte @Nullable [] get(byte[] key) {
        var lockSet = rows.holdingOfRow(key);
        int wantedBefore = lockSet.wantedRows.size();
        byte[] row = rows.fetched.get(key);
        if (row == null && lockSet.needLockOf(key) && fetcher != null && fetcher.fetch(lockSet, key)) {
            row = requireNonNull(rows.fetched.get(key), "a response lacks its first row");
        }
        if (!rows.note(lockSet, row != null)) {
            lockSet.wantedRows.add(key);
            guess(lockSet.wantedRows.size() > wantedBefore);
            return hint(lockSet, replica -> replica.get(key)).orElse(null);
        }
        return row == FetchedRows.ABSENT ? null : row;
    }

    @Override
    public boolean visit(byte[] from, byte[] to, boolean reverse, BiPredicate<byte[], byte[]> visitor) {
        var lockSet = rows.holdingOfRow(from);
        long[] seenRows = {0};
        long[] seenBytes = {0};
        BiPredicate<byte[], byte[]> counting = (key, row) -> {
            seenRows[0]++;
            seenBytes[0] += key.length + row.length;
            return visitor.test(key, row);
        };
        var visit = rows.fetched.visit(from, to, reverse, counting);
        while (visit instanceof FetchedRows.Visit.Missing missing) {
            var range = new WantedRows.Range(
                    UnsafeByteOperations.unsafeWrap(missing.from()),
                    UnsafeByteOperations.unsafeWrap(missing.to()),
                    reverse,
                    Math.max(FIRST_ROWS, Ints.saturatedCast(GROWTH * seenRows[0])),
                    Math.max(FIRST_BYTES, GROWTH * seenBytes[0]));
            if (!lockSet.needLockOf(from, to) || fetcher == null || !fetcher.fetch(lockSet, range)) {
                rows.note(lockSet, false);
                return guess(lockSet, range, visitor);
            }
            visit = rows.fetched.visit(missing.from(), missing.to(), reverse, counting);
        }
        rows.note(lockSet, true);
        return ((FetchedRows.Visit.Ended) visit).isStopped();
    }

    /**
     * Guesses a range that is not fetched yet, by visiting this node's possibly stale replica. Records the range as
     * wanted, with at least as many rows as the visitor has consumed.
     */
    private boolean guess(LockSet lockSet, WantedRows.Range range, BiPredicate<byte[], byte[]> visitor) {
        guess(lockSet.wantedRows.add(range));
        int[] taken = {0};
        try {
            return hint(
                            lockSet,
                            replica -> replica.visit(
                                    range.from().toByteArray(),
                                    range.to().toByteArray(),
                                    range.reverse(),
                                    (key, row) -> {
                                        taken[0]++;
                                        return visitor.test(key, row);
                                    }))
                    .orElse(false);
        } finally {
            if (taken[0] > range.rows()) {
                lockSet.wantedRows.extend(range, taken[0]);
            }
        }
    }

    /** Reads from this node's replica. Empty if there is none, if its rows are not in memory, or if the result is null. */
    private <T> Optional<T> hint(LockSet lockSet, Function<RowReader, @Nullable T> read) {
        try {
            return hints.apply(lockSet.participant.id).map(read);
        } catch (NotCached cold) {
            return Optional.empty();
        }
    }

    private void guess(boolean isNew) {
        guessesLeft -= isNew ? 1 : COST_OF_REPEATED_GUESS;
        if (guessesLeft < 0) {
            throw new NotCached();
        }
    }

    /** Does not mark this node's store as corrupt, because the row comes from another store, or was guessed. */
    @Override
    public Failure corrupt(String evidence) {
        return new Failure(evidence, null);
    }
}
