package io.aitta.client;

import com.google.protobuf.DescriptorProtos.MethodOptions.IdempotencyLevel;
import io.aitta.client.AittaException.Unavailable;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.LockingGrpc;
import io.aitta.proto.v1.RenewAllRequest;
import io.aitta.proto.v1.RenewAllResponse;
import io.aitta.proto.v1.RenewAllResponse.Result;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Renews leases and locks of one table with one request. Each result takes effect as it arrives, and a retry has only those
 * whose result is unknown. A call that fails needs no handling: either a later renewal succeeds, or the lease expires.
 */
final class RenewAllCall extends RetryableCall<RenewAllRequest, RenewAllResponse, Boolean> {
    /** The limit of {@code Locking.RenewAll}. */
    private static final int MAX_RENEWALS = 10_000;

    /** A claim can have several KiB, and proxies commonly reject messages above 4 MiB. */
    private static final int MAX_CLAIM_BYTES = 1 << 20;

    /**
     * After these rejections, single renewals can succeed: the cluster is too old for the call, or the user has lost the
     * right to one of the locks.
     */
    private static final Set<ErrorReason> ONLY_FOR_BATCHES =
            Set.of(ErrorReason.METHOD_UNKNOWN, ErrorReason.UPGRADE_NOT_FINALIZED, ErrorReason.PERMISSION_DENIED);

    private final RenewAllRequest.Builder request;
    private final long sentNanos;

    /** Those without a result, in the order of the request. */
    private final List<Renewals> leases = new ArrayList<>();

    private final List<Renewals> locks = new ArrayList<>();

    private RenewAllCall(List<Renewals> batch, RenewAllRequest.Builder request, long sentNanos) {
        // A renewal without a response does no harm, so it counts as a read.
        super(LockingGrpc.getRenewAllMethod(), IdempotencyLevel.NO_SIDE_EFFECTS, batch.getFirst().place(), request);
        this.request = request.setTable(table());
        this.sentNanos = sentNanos;
        askFor(batch);
    }

    /**
     * @param due of one table, and not empty
     * @param now the time of {@link LeaseClock} from which the renewals count
     */
    static void send(RetryingInvoker calls, List<Renewals> due, long now) {
        // In the order of the slots, each of several requests needs few partitions, and goes to the primary of one.
        var sorted = due.stream().sorted(Comparator.comparingInt(renewals -> renewals.place().slot())).toList();
        int from = 0;
        long claimBytes = 0;
        for (int to = 1; to <= sorted.size(); to++) {
            if (sorted.get(to - 1).holding() instanceof Holdings.Claimed lock) {
                claimBytes += lock.key().size() + lock.claim().getSerializedSize();
            }
            if (to == sorted.size() || to - from == MAX_RENEWALS || claimBytes >= MAX_CLAIM_BYTES) {
                sendBatch(calls, sorted.subList(from, to), now);
                from = to;
                claimBytes = 0;
            }
        }
    }

    private static void sendBatch(RetryingInvoker calls, List<Renewals> batch, long now) {
        // With a longer deadline, a silent node would cost the shortest lease its chance to try another one.
        Duration deadline = batch.stream().map(Renewals::deadline).min(Comparator.naturalOrder()).orElseThrow();
        var call = new RenewAllCall(batch, RenewAllRequest.newBuilder(), now);
        calls.beginInternal(call, deadline).whenComplete((_, failure) -> {
            if (failure != null && ONLY_FOR_BATCHES.contains(AittaException.of(failure).reason())) {
                Stream.concat(call.leases.stream(), call.locks.stream()).forEach(Renewals::renewAlone);
            }
        });
    }

    private void askFor(List<Renewals> batch) {
        request.clearLeases().clearLocks();
        leases.clear();
        locks.clear();
        for (Renewals renewals : batch) {
            switch (renewals.holding()) {
                case Holdings.Granted lease -> {
                    request.addLeases(lease.id());
                    leases.add(renewals);
                }
                case Holdings.Claimed lock -> {
                    request.addLocks(RenewAllRequest.Lock.newBuilder().setKey(lock.key()).setClaim(lock.claim()));
                    locks.add(renewals);
                }
            }
        }
    }

    @Override
    Optional<AittaException> onResponse(RenewAllResponse reply, boolean isOutcomeUnknown) {
        if (reply.getLeasesCount() != leases.size() || reply.getLocksCount() != locks.size()) {
            return Optional.of(new Unavailable(ErrorReason.BAD_RESPONSE, "the results do not match the renewals"));
        }
        var unknown = new ArrayList<>(apply(reply.getLeasesList(), leases));
        unknown.addAll(apply(reply.getLocksList(), locks));
        askFor(unknown);
        return unknown.isEmpty()
                ? Optional.empty()
                : Optional.of(new Unavailable(ErrorReason.DEADLINE_EXCEEDED, "a partition did not respond in time"));
    }

    /** Returns those whose result is unknown. */
    private List<Renewals> apply(List<Result> results, List<Renewals> asked) {
        long now = LeaseClock.SYSTEM.nanos();
        var unknown = new ArrayList<Renewals>();
        for (int i = 0; i < asked.size(); i++) {
            switch (results.get(i)) {
                case RESULT_HELD -> asked.get(i).renewed(sentNanos, now);
                case RESULT_LOST -> asked.get(i).lose();
                case RESULT_UNSPECIFIED, UNRECOGNIZED -> unknown.add(asked.get(i));
            }
        }
        return unknown;
    }

    @Override
    Boolean result() {
        return true;
    }
}
