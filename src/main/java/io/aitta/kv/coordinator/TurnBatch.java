package io.aitta.kv.coordinator;

import static java.util.Objects.requireNonNull;

import io.aitta.kv.CommandTable;
import io.aitta.kv.Evaluator.Request;
import io.aitta.kv.Operations;
import io.aitta.kv.RequestCursor;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The decoded operations of a turn's requests. A turn declares the keys of many operations at once, and runs their trials
 * together. So a batch takes about as many round trips as its most demanding operation. Not thread-safe.
 */
final class TurnBatch {
    /** Identifies an operation by the position of its request, and its position in that request. */
    private record Position(int request, int operation) {}

    /** The operations that have not been {@linkplain #take taken}, in order. Empty stands for a malformed operation. */
    private final Map<Position, Optional<TurnOperation>> declared = new LinkedHashMap<>();

    private final List<Request> requests;
    private final TurnRows rows;
    private final CommandTable commands;

    private boolean onlyReads = true;

    TurnBatch(List<Request> requests, TurnRows rows, CommandTable commands) {
        this.requests = requests;
        this.rows = rows;
        this.commands = commands;
    }

    /**
     * Records what the operations declare as needed, from the cursor's request up to the operation that would make the
     * turn lock too many keys.
     */
    void declareFrom(RequestCursor cursor) {
        for (int request = cursor.responses().size(); request < requests.size(); request++) {
            var operations = requests.get(request).operations();
            var stamp = requests.get(request).stamp();
            // Whether a later batch that overlaps takes effect depends on the outcomes that its session has for this
            // one.
            onlyReads &= stamp == null || stamp.getIsAlone();
            for (int position = 0; position < operations.size(); position++) {
                if (rows.hasManyKeys()) {
                    onlyReads = false;
                    return;
                }
                var decoded = TurnOperation.decode(operations.get(position), commands, rows.turn());
                declared.put(new Position(request, position), decoded);
                onlyReads &= decoded.filter(TurnOperation::isRepeatable).isPresent();
                decoded.filter(operation -> !operation.isInternal()).ifPresent(operation -> {
                    operation.need(rows);
                    operation.ranges().forEach(rows::prefetch);
                    rows.fetched.raiseCapacity(Operations.maxBytes(operation.operation()));
                });
            }
        }
    }

    /** Whether all operations of all requests are known to be {@linkplain TurnOperation#isRepeatable repeatable}, and need no session. */
    boolean onlyReads() {
        return onlyReads;
    }

    /** Whether the cursor's operation belongs to this turn. */
    boolean has(RequestCursor cursor) {
        return declared.containsKey(placeOf(cursor));
    }

    /** Removes the cursor's operation, which this batch must {@linkplain #has have}. Empty if it is malformed. */
    Optional<TurnOperation> take(RequestCursor cursor) {
        return requireNonNull(declared.remove(placeOf(cursor)));
    }

    /** The operations on keys that have not been taken, in order. */
    Stream<TurnOperation> remaining() {
        return declared.values().stream().flatMap(Optional::stream).filter(operation -> !operation.isInternal());
    }

    private static Position placeOf(RequestCursor cursor) {
        return new Position(cursor.responses().size(), cursor.position());
    }
}
