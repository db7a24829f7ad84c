package io.aitta.client;

import com.google.protobuf.ByteString;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Message;
import io.aitta.client.AittaException.OutcomeUnknown;
import io.aitta.client.AittaException.Unavailable;
import io.grpc.MethodDescriptor;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * Writes multiple entries. A retry sends all of them again, in the same order and with the same sequence number. The
 * store identifies an entry by its position in the request, and returns the first outcome for an entry that it has
 * already applied. If a node stops accepting writes in the write session, only the unwritten entries are resent, in a
 * new write session. FAST writes have no session, so only their rejected entries are retried.
 *
 * @param <O> the outcome of one entry
 */
final class MultiWriteCall<Q, R, O> extends RetryableCall<Q, R, List<O>> {
    /**
     * The functions that adapt this class to one kind of outcome.
     *
     * @param of extracts the outcome of each entry from a reply
     * @param failure returns the error of an outcome; null if the entry was written
     * @param failed creates the outcome for an error
     */
    record Outcomes<R, O>(
            Function<R, List<O>> of,
            Function<O, @Nullable AittaException> failure,
            Function<AittaException, O> failed) {}

    private final Outcomes<R, O> convert;
    /** The outcome of each entry; null until the first response. */
    private final List<@Nullable O> outcomes;

    private final Message.Builder request;
    /** The field of the request that has the entries. */
    private final FieldDescriptor entriesField;
    /** The indexes in {@link #outcomes} of the entries that the next attempt sends. */
    private int[] wanted;

    MultiWriteCall(
            TableScope scope,
            MethodDescriptor<Q, R> method,
            ByteString firstKey,
            int entries,
            Message.Builder request,
            Outcomes<R, O> convert) {
        super(scope, method, firstKey, request);
        this.convert = convert;
        this.outcomes = new ArrayList<>(Collections.nCopies(entries, null));
        this.request = request;
        this.entriesField = request.getDescriptorForType().getFields().stream()
                .filter(FieldDescriptor::isRepeated)
                .findFirst()
                .orElseThrow();
        this.wanted = IntStream.range(0, entries).toArray();
    }

    @Override
    Optional<AittaException> onResponse(R reply, boolean isOutcomeUnknown) {
        List<O> responses = convert.of().apply(reply);
        if (responses.size() != wanted.length) {
            throw new OutcomeUnknown(responses.size() + " results for a request for " + wanted.length + " entries");
        }
        AittaException again = null;
        AittaException sessionOver = null;
        boolean anyOutcomeUnknown = isOutcomeUnknown;
        for (int i = 0; i < wanted.length; i++) {
            O outcome = merge(outcomes.get(wanted[i]), responses.get(i), isOutcomeUnknown);
            outcomes.set(wanted[i], outcome);
            AittaException failure = convert.failure().apply(outcome);
            anyOutcomeUnknown |= failure instanceof OutcomeUnknown;
            if (failure != null && ticket != null && ticket.isSessionUnusable(failure)) {
                sessionOver = failure;
            } else if (mayRepeat(failure)) {
                again = failure;
            }
        }
        if (sessionOver != null && !anyOutcomeUnknown && ticket != null && ticket.renew()) {
            keepOnly(Objects::nonNull);
            return Optional.of(new Unavailable(sessionOver.reason(), sessionOver.getMessage()));
        }
        if (ticket == null && again != null) {
            keepOnly(this::mayRepeat);
        }
        return Optional.ofNullable(again);
    }

    private boolean mayRepeat(@Nullable AittaException failure) {
        return failure != null
                && failure.retryAfter().isPresent()
                && (ticket != null || !(failure instanceof OutcomeUnknown));
    }

    /**
     * Narrows the request to the entries whose failure matches the predicate. This is needed for a retry without the
     * original write session, in which nodes could not deduplicate the entries that were already written.
     */
    private void keepOnly(Predicate<AittaException> failure) {
        int[] rest = IntStream.range(0, wanted.length)
                .filter(i -> failure.test(convert.failure().apply(outcomes.get(wanted[i]))))
                .toArray();
        request.setField(
                entriesField,
                Arrays.stream(rest)
                        .mapToObj(i -> request.getRepeatedField(entriesField, i))
                        .toList());
        wanted = Arrays.stream(rest).map(i -> wanted[i]).toArray();
    }

    /**
     * Merges the outcomes of two attempts. Success is final, and an unknown outcome is replaced only by a definite one.
     */
    private O merge(@Nullable O before, O now, boolean isOutcomeUnknown) {
        AittaException failureBefore = before == null ? null : convert.failure().apply(before);
        if (before != null && failureBefore == null) {
            return before;
        }
        return isOutcomeUnknown || failureBefore instanceof OutcomeUnknown ? withUnknownOutcome(now) : now;
    }

    private O withUnknownOutcome(O outcome) {
        AittaException failure = convert.failure().apply(outcome);
        return failure == null ? outcome : convert.failed().apply(failure.afterLostTry());
    }

    @Override
    List<O> result() {
        return List.copyOf(outcomes);
    }

    @Override
    List<O> abort(AittaException why, boolean isOutcomeUnknown) {
        if (outcomes.contains(null)) {
            throw why;
        }
        return outcomes.stream()
                .map(outcome -> isOutcomeUnknown ? withUnknownOutcome(outcome) : outcome)
                .toList();
    }
}
