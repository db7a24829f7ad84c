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

/**
 * Writes multiple entries. A retry sends all of them again, in the same order and with the same sequence number. The
 * store identifies an entry by its position in the request, and returns the first outcome for an entry that it has
 * already applied. If a node stops accepting writes in the session, only the unwritten entries are resent, in a new
 * session. FAST writes have no session, so only their rejected entries are retried.
 *
 * @param <O> the outcome of one entry
 */
final class MultiWriteCall<Q, R, O> extends RetryableCall<Q, R, List<O>> {
    /**
     * Converts the outcomes of entries.
     *
     * @param of the outcomes in a reply
     * @param failure returns null if the entry was written
     */
    record Outcomes<R, O>(
            Function<R, List<O>> of, Function<O, AittaException> failure, Function<AittaException, O> failed) {}

    private final Outcomes<R, O> convert;
    /** The outcome of each entry; null until the first response. */
    private final List<O> outcomes;

    private final Message.Builder request;
    /** The field of the request that has the entries. */
    private final FieldDescriptor entriesField;
    /** The positions of the entries in the next request. */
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
    Optional<AittaException> absorb(R reply, boolean doubted) {
        List<O> responses = convert.of().apply(reply);
        if (responses.size() != wanted.length) {
            throw new OutcomeUnknown(responses.size() + " results for a request for " + wanted.length + " entries");
        }
        AittaException again = null;
        AittaException sessionOver = null;
        boolean isInDoubt = doubted;
        for (int i = 0; i < wanted.length; i++) {
            O outcome = merge(outcomes.get(wanted[i]), responses.get(i), doubted);
            outcomes.set(wanted[i], outcome);
            AittaException failure = convert.failure().apply(outcome);
            isInDoubt |= failure instanceof OutcomeUnknown;
            if (failure != null && ticket != null && ticket.isOver(failure)) {
                sessionOver = failure;
            } else if (mayRepeat(failure)) {
                again = failure;
            }
        }
        if (sessionOver != null && !isInDoubt && ticket.renew()) {
            keepOnly(Objects::nonNull);
            return Optional.of(new Unavailable(sessionOver.reason(), sessionOver.getMessage()));
        }
        if (ticket == null && again != null) {
            keepOnly(this::mayRepeat);
        }
        return Optional.ofNullable(again);
    }

    private boolean mayRepeat(AittaException failure) {
        return failure != null
                && failure.retryAfter().isPresent()
                && (ticket != null || !(failure instanceof OutcomeUnknown));
    }

    /**
     * Narrows the request to the entries whose failure matches. Outside the original session, nodes cannot deduplicate
     * entries that were already written.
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
    private O merge(O before, O now, boolean doubted) {
        AittaException failureBefore = before == null ? null : convert.failure().apply(before);
        if (before != null && failureBefore == null) {
            return before;
        }
        return doubted || failureBefore instanceof OutcomeUnknown ? doubt(now) : now;
    }

    private O doubt(O outcome) {
        AittaException failure = convert.failure().apply(outcome);
        return failure == null ? outcome : convert.failed().apply(failure.afterLostTry());
    }

    @Override
    List<O> result() {
        return List.copyOf(outcomes);
    }

    @Override
    List<O> abort(AittaException why, boolean doubted) {
        if (outcomes.contains(null)) {
            throw why;
        }
        return outcomes.stream()
                .map(outcome -> doubted ? doubt(outcome) : outcome)
                .toList();
    }
}
