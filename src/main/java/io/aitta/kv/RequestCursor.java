package io.aitta.kv;

import com.google.common.collect.Iterables;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.common.Invariant;
import io.aitta.kv.Evaluator.Request;
import io.aitta.kv.space.Rejected;
import io.aitta.proto.record.v1.BatchOutcome;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.ErrorReason;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Takes one log entry through the operations of its requests, exactly once and in order, for a partition or for a table's
 * coordinator. While the cursor can {@link #advance}, the caller evaluates the current operation, which may take any
 * time, and passes the verdict to {@link #settle}. The cursor skips a retried request, which gets the outcomes of its first
 * attempt from the {@link Deduplicator}.
 *
 * <p>The cursor reacts to a {@link Delayed} operation in one of two ways. A deferral gives the operation and the later
 * operations of its connection the outcome {@code deferred} or {@code locked}, and the entry continues. Any other delay
 * ends the entry before the operation. Either way, no operation overtakes an earlier one of its connection.
 *
 * <p>Not thread-safe.
 */
public final class RequestCursor {
    /** The outcome of bytes that are not an operation. */
    public static final Outcome MALFORMED = Rejected.outcome(
            ErrorReason.MALFORMED_OPERATION,
            "the operation does not decode, or lacks its kind, a key or a condition's kind");

    static final byte[] LOCKED = Outcome.newBuilder().setLocked(true).build().toByteArray();
    private static final byte[] DEFERRED =
            Outcome.newBuilder().setDeferred(true).build().toByteArray();
    private static final Outcome OUT_OF_ORDER =
            Rejected.outcome(ErrorReason.INVALID_SESSION, "the previous batch of the session is not complete");

    private final List<Request> requests;
    private final EntryBuilder entry;
    private final Deduplicator retries;

    /** Only the last response may lack outcomes for some operations of its request. */
    private final List<List<byte[]>> responses = new ArrayList<>();

    /** The verdicts of the current request so far. */
    private final List<Verdict.Answered> answers = new ArrayList<>();

    /** The connections that have a deferred operation in the current request, each with that operation's delay. */
    private final Map<Integer, Delayed> deferredConnections = new HashMap<>();

    /** Why the entry has ended before some operation; null if it has not. */
    private @Nullable WriteDelay end;

    /** Whether that operation belongs to the request of the last response. */
    private boolean isCut;

    private boolean keepsOutcomes = true;

    public RequestCursor(List<Request> requests, EntryBuilder entry, Deduplicator retries) {
        this.requests = requests;
        this.entry = entry;
        this.retries = retries;
    }

    /** Leaves the write sessions of the lanes alone, because all requests may be evaluated again. */
    public void keepNoOutcomes() {
        keepsOutcomes = false;
    }

    /** Moves to the next operation that needs a verdict. Returns false if the entry takes no further operation. */
    public boolean advance() {
        while (end == null && responses.size() < requests.size()) {
            var known = answers.isEmpty() ? knownOutcome() : null;
            if (known != null) {
                responses.add(replay(request(), known));
            } else if (answers.size() == request().operations().size()) {
                respond();
            } else if (entry.hasOutcomes() && entry.isFull()) {
                endFor(WriteDelay.ENTRY_FULL);
            } else {
                return true;
            }
        }
        return false;
    }

    /** The request of the current operation. Its position among the requests is the number of {@link #responses}. */
    public Request request() {
        return requests.get(responses.size());
    }

    /** The position of the current operation in its request. */
    public int position() {
        return answers.size();
    }

    /** See {@link Deferral#tag}. */
    int tag() {
        return request().tags().isEmpty() ? 0 : request().tags().get(position());
    }

    /**
     * The verdict for the current operation if its rows are still being prefetched, or if an earlier operation of its
     * connection is deferred. Null if the operation may be evaluated.
     */
    public @Nullable Delayed deferral() {
        var ofEarlier = deferredConnections.isEmpty() ? null : deferredConnections.get(Deferral.connectionOf(tag()));
        var prefetching = request().prefetching();
        return ofEarlier == null && !prefetching.isEmpty() && prefetching.contains(position())
                ? Delayed.COLD_ROWS
                : ofEarlier;
    }

    /** Ends the current operation. Returns its outcome, or the delay with which the entry ends before the operation. */
    public Verdict settle(Verdict verdict) {
        var settled = verdict;
        if (verdict instanceof Delayed delayed && delayed.isDeferral()) {
            deferredConnections.put(Deferral.connectionOf(tag()), delayed);
            settled = entry.answer(delayed.reason() == WriteDelay.KEY_LOCKED ? LOCKED : DEFERRED);
        }
        if (settled instanceof Verdict.Answered answered) {
            answers.add(answered);
        } else {
            endFor(((Delayed) settled).reason());
        }
        return settled;
    }

    /** Ends the entry before the first operation that has no verdict. */
    void endFor(WriteDelay reason) {
        Invariant.check(
                reason != WriteDelay.ENTRY_FULL || !entry.isEmpty(),
                "an operation does not fit into an empty entry, so it would be evaluated for ever");
        end = reason;
        isCut = !answers.isEmpty();
        if (isCut) {
            respond();
        }
    }

    /** See {@link Evaluator.Result#responses}. */
    public List<List<byte[]>> responses() {
        return responses;
    }

    /** Why the entry has ended before some operation; empty if it has all operations of all requests. */
    Optional<WriteDelay> end() {
        return Optional.ofNullable(end);
    }

    /** See {@link Evaluator.Result#delay}. The request behind a cut request is not tried. */
    public Optional<WriteDelay> delayOfNext() {
        if (!isCut) {
            return end();
        }
        return responses.size() < requests.size() ? Optional.of(WriteDelay.ENTRY_FULL) : Optional.empty();
    }

    // ---- the write sessions of the lanes ------------------------------------------------------------------------

    /** The outcome of an earlier attempt of the current request, or its rejection; null if it may be evaluated. */
    private @Nullable Outcome knownOutcome() {
        var stamp = request().stamp();
        if (stamp == null) {
            return null;
        }
        return retries.respond(stamp, 0, entry.timestampMillis())
                .map(known -> entry.parse(Outcome.parser(), known))
                .orElseGet(() -> retries.isInOrder(stamp) ? null : OUT_OF_ORDER);
    }

    /** Ends the current request with its outcomes so far. */
    private void respond() {
        var outcomes = new ArrayList<byte[]>(answers.size());
        var kept = BatchOutcome.newBuilder();
        for (var answer : answers) {
            outcomes.add(answer.outcome());
            kept.addOutcomes(UnsafeByteOperations.unsafeWrap(answer.logged()));
        }
        var stamp = request().stamp();
        if (stamp != null && keepsOutcomes) {
            entry.countSessionOverhead(retries.overheadOf(stamp));
            retries.remember(
                    stamp, 0, Outcome.newBuilder().setBatch(kept).build().toByteArray(), entry.timestampMillis());
            if (end == null && !Iterables.any(outcomes, WriteDelay::mustBeSentAgain)) {
                retries.markComplete(stamp);
            }
        }
        responses.add(outcomes);
        answers.clear();
        deferredConnections.clear();
    }

    private List<byte[]> replay(Request request, Outcome known) {
        if (known.hasRejected()) {
            return List.of(Outcome.newBuilder()
                    .setBatchRejected(known.getRejected())
                    .build()
                    .toByteArray());
        }
        var outcomes = new ArrayList<byte[]>();
        for (var outcome : known.getBatch().getOutcomesList()) {
            outcomes.add(
                    outcome.isEmpty()
                            ? fromOwnSession(request.operations().get(outcomes.size()))
                            : outcome.toByteArray());
        }
        return Collections.unmodifiableList(outcomes);
    }

    /**
     * For a retried batch, looks up the outcome that an operation has in its own write session. The operation was
     * applied, so if that session has expired since, the result is {@code OUTCOME_UNKNOWN} and not an error that
     * implies no effect.
     */
    private byte[] fromOwnSession(byte[] encoded) {
        return OperationType.decode(encoded, entry.commands())
                .flatMap(operation -> retries.respond(
                        operation.getSession(),
                        Operations.checksum(operation, entry.commands()),
                        entry.timestampMillis()))
                .filter(outcome -> !entry.parse(Outcome.parser(), outcome).hasRejected())
                .orElseGet(() -> Rejected.outcome(ErrorReason.OUTCOME_UNKNOWN, "its session has been forgotten")
                        .toByteArray());
    }
}
