package io.aitta.api.redis;

import com.google.common.hash.Hashing;
import io.aitta.kv.redis.Blocking;
import io.aitta.proto.v1.ValueType;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;

/** A blocked command. Once it is passed to {@link BlockedClients}, that object's lock guards its fields. */
final class Waiter implements Plan {
    /** The heap size of a {@link WaitQueue} with its feed. */
    private static final int QUEUE_BYTES = 1024;

    final Request request;
    final Blocking blocking;
    /** Orders the waiters of different nodes, as well as their clocks agree. */
    final long sinceMicros = ChronoUnit.MICROS.between(Instant.EPOCH, Instant.now());

    final List<WaitQueue> queues = new ArrayList<>(1);
    final CompletableFuture<Plan> result = new CompletableFuture<>();

    PendingCommand run;
    Plan onTimeout = Reply.NIL_ARRAY;
    /** The attempt in flight; null if there is none. It may have removed an element, so its outcome is always awaited. */
    Plan.Keyed attempt;
    /** The queues whose signals the attempt has taken: it looks at all keys, so finding nothing settles them all. */
    List<WaitQueue> takenSignals;
    /** The result if the attempt in flight finds nothing; null to keep waiting then. */
    Plan interruption;

    Waiter(Request request, Blocking blocking) {
        this.request = request;
        this.blocking = blocking;
    }

    long heapBytes() {
        return (long) QUEUE_BYTES * blocking.keys().size();
    }

    /** Charges the outcome of the attempt at once, because one change may wake thousands of readers. */
    void chargeOutcome() {
        request.client.collected.resize(attempt.steps().get(0).outcomeHeapBytes());
    }

    /** Whether it takes its elements away from other clients. Only XREAD does not. */
    boolean consumes() {
        return request.command.right() == Command.Right.WRITE;
    }

    List<WaitQueue.Id> queueIds() {
        var group = group();
        return blocking.keys().stream()
                .distinct()
                .map(key -> new WaitQueue.Id(request.table().name(), key, group))
                .toList();
    }

    private String group() {
        if (!consumes()) {
            return "client " + request.client.id;
        }
        if (blocking.type() != ValueType.VALUE_TYPE_STREAM) {
            return blocking.type().name();
        }
        int option = IntStream.range(1, request.size())
                .filter(i -> request.word(i).equals("GROUP"))
                .findFirst()
                .orElseThrow();
        return "group " + Hashing.sha256().hashBytes(request.raw(option + 1));
    }
}
