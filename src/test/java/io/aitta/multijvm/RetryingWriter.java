package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.RequestHeader;
import io.aitta.proto.v1.SetRequest;
import io.aitta.proto.v1.SetResponse;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.TimeUnit;

/**
 * Overwrites one key through plain stubs, and retries each write with its request id on random nodes until a node responds.
 * Each write must find the value of the write before it, so a write that is lost or applied twice is noticed. Few writes are
 * in flight when a fault begins, so the client also repeats writes of the last minutes, which must get their first outcome.
 *
 * <p>Used by one thread at a time.
 */
final class RetryingWriter implements Load.Client {
    private static final ByteString KEY = Load.bytes("written-with-request-ids");

    /** The codes after which the guide for generated stubs advises a retry with the same request id. */
    private static final Set<Status.Code> RETRYABLE = Set.of(
            Status.Code.INTERNAL,
            Status.Code.UNAVAILABLE,
            Status.Code.RESOURCE_EXHAUSTED,
            Status.Code.DEADLINE_EXCEEDED,
            Status.Code.CANCELLED,
            Status.Code.UNKNOWN);

    /** A request id is remembered for at least ten minutes. */
    private static final Duration REPEATABLE = Duration.ofMinutes(9);

    /**
     * One value in each second has this size, whatever the rate. The next write's outcome has that value, so the rows that
     * remember outcomes are large enough for {@link SoakSamples} to notice if they are never deleted.
     */
    private static final int LARGE_VALUE_BYTES = 8 << 10;

    private record Write(SetRequest request, long firstSentNanos, long version) {}

    private final List<ClusterNode> nodes;
    private final String table;
    private final Random random;
    /** The acknowledged writes that may be repeated, oldest first. */
    private final List<Write> recent = new ArrayList<>();

    private ByteString lastValue = ByteString.EMPTY;
    private long lastLargeNanos = System.nanoTime();
    /** The write that has no response yet, and so no version. Null if there is none. */
    private Write pending;

    private long acknowledged;
    private long retries;
    private long repetitions;

    RetryingWriter(List<ClusterNode> nodes, String table, Random random) {
        this.nodes = nodes;
        this.table = table;
        this.random = random;
    }

    /** Synchronized, because the thread of the last round may still be waiting for a response. */
    @Override
    public synchronized boolean step(int i) {
        recent.removeIf(write -> System.nanoTime() - write.firstSentNanos() > REPEATABLE.toNanos());
        return recent.isEmpty() || random.nextInt(3) > 0 ? write() : repeat(recent.get(random.nextInt(recent.size())));
    }

    private boolean write() {
        if (pending == null) {
            pending = new Write(nextRequest(), System.nanoTime(), 0);
        } else {
            retries++;
        }
        // Some deadlines end while the write is under way, so its outcome is unknown even without a fault.
        var response = send(pending.request(), random.nextInt(4) == 0 ? 1 + random.nextInt(10) : 2_000);
        if (response.isEmpty()) {
            return false;
        }
        var write = new Write(
                pending.request(), pending.firstSentNanos(), response.get().getVersion());
        var expected = lastValue;
        pending = null;
        lastValue = write.request().getValue();
        recent.add(write);
        acknowledged++;
        assertThat(response.get().getPrevious().getValue())
                .as("the value that write %d with a request id has replaced", acknowledged)
                .isEqualTo(expected);
        return true;
    }

    private boolean repeat(Write write) {
        var response = send(write.request(), 2_000);
        response.ifPresent(outcome -> {
            repetitions++;
            assertThat(outcome.getVersion())
                    .as("the version in the response to a repeated request id")
                    .isEqualTo(write.version());
        });
        return response.isPresent();
    }

    private SetRequest nextRequest() {
        boolean isLarge = System.nanoTime() - lastLargeNanos > TimeUnit.SECONDS.toNanos(1);
        lastLargeNanos = isLarge ? System.nanoTime() : lastLargeNanos;
        var value = new byte[isLarge ? LARGE_VALUE_BYTES : 16];
        random.nextBytes(value);
        return SetRequest.newBuilder()
                .setHeader(RequestHeader.newBuilder()
                        .setRequestId(UUID.randomUUID().toString()))
                .setTable(table)
                .setKey(KEY)
                .setValue(ByteString.copyFrom(value))
                .setReturnPrevious(true)
                .build();
    }

    private Optional<SetResponse> send(SetRequest request, long deadlineMillis) {
        var stub =
                KvGrpc.newBlockingStub(nodes.get(random.nextInt(nodes.size())).channel());
        try {
            return Optional.of(stub.withDeadlineAfter(deadlineMillis, TimeUnit.MILLISECONDS)
                    .set(request));
        } catch (StatusRuntimeException failure) {
            if (!RETRYABLE.contains(failure.getStatus().getCode())) {
                throw failure;
            }
            return Optional.empty();
        }
    }

    /** Fails if no request id was ever sent twice, because the client has then tested nothing. */
    synchronized void verify(SoakLog log) {
        log.say(
                "%d writes with request ids were applied once each, with %d retries and %d later repetitions",
                acknowledged, retries, repetitions);
        assertThat(List.of(retries, repetitions)).as("retries and repetitions").doesNotContain(0L);
    }
}
