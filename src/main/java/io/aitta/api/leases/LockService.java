package io.aitta.api.leases;

import static java.util.concurrent.CompletableFuture.completedFuture;
import static java.util.concurrent.TimeUnit.MILLISECONDS;

import com.google.common.util.concurrent.MoreExecutors;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.kv.leases.ClaimText;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.partition.watch.ChangeAccess;
import io.aitta.proto.record.v1.LeaseAnswer;
import io.aitta.proto.record.v1.LockCommand;
import io.aitta.proto.record.v1.LockPause;
import io.aitta.proto.record.v1.MutexOperation.Step;
import io.aitta.proto.record.v1.StoredClaim;
import io.aitta.proto.record.v1.Tenure.State;
import io.aitta.proto.v1.AcquireRequest;
import io.aitta.proto.v1.AcquireResponse;
import io.aitta.proto.v1.Claim;
import io.aitta.proto.v1.ClaimInfo;
import io.aitta.proto.v1.DescribeLockRequest;
import io.aitta.proto.v1.DescribeLockResponse;
import io.aitta.proto.v1.EndLockRequest;
import io.aitta.proto.v1.EndLockResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ListLocksRequest;
import io.aitta.proto.v1.ListLocksResponse;
import io.aitta.proto.v1.Locking;
import io.aitta.proto.v1.ObserveRequest;
import io.aitta.proto.v1.ObserveResponse;
import io.aitta.proto.v1.ReleaseRequest;
import io.aitta.proto.v1.ReleaseResponse;
import io.aitta.proto.v1.RenewAllRequest;
import io.aitta.proto.v1.RenewAllResponse;
import io.aitta.proto.v1.RenewRequest;
import io.aitta.proto.v1.RenewResponse;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import org.apache.pekko.NotUsed;
import org.apache.pekko.japi.Pair;
import org.apache.pekko.stream.javadsl.Source;

/** Serves {@code Locking} on one node, and connects the {@link LockWaiters} of each lock with its table. Thread-safe. */
public final class LockService {
    private static final Pattern ID = Pattern.compile("[A-Za-z0-9_-]{1,64}");
    private static final int MAX_HOLDER_BYTES = 4_096;

    private record Lock(String table, ByteString key) {}

    private final RoutedTables tables;
    private final KeyChanges changes;

    /** The locks for which calls are open. */
    @GuardedBy("this")
    private final Map<Lock, WaitedLock> waited = new HashMap<>();

    public LockService(RoutedTables tables, ChangeAccess changes) {
        this.tables = tables;
        this.changes = new KeyChanges(changes, tables.routing());
    }

    /** The service for one call. Its methods throw {@link ApiException}, or fail their results with one. */
    public Locking forCall(Call call) {
        return new Locking() {
            @Override
            public Source<AcquireResponse, NotUsed> acquire(AcquireRequest request) {
                return LockService.this.acquire(request, call);
            }

            @Override
            public CompletionStage<RenewResponse> renew(RenewRequest request) {
                check(request.getTable(), request.getKey());
                Claim claim = checked(request.getClaim());
                var steps = tables.steps(request.getTable(), call);
                return tables.allow(request.getTable(), claim.getLeaseMillis(), call)
                        .thenCompose(allowed -> steps.renewClaim(request.getKey(), claim))
                        .thenApply(tenure -> tenure.getState() == State.HELD
                                ? RenewResponse.newBuilder()
                                        .setHeld(true)
                                        .setToken(tenure.getToken())
                                        .build()
                                : RenewResponse.getDefaultInstance());
            }

            @Override
            public CompletionStage<RenewAllResponse> renewAll(RenewAllRequest request) {
                return new BatchRenewal(tables, request, call).run();
            }

            @Override
            public CompletionStage<ReleaseResponse> release(ReleaseRequest request) {
                return LockService.this
                        .release(request, call)
                        .thenApply(released -> ReleaseResponse.getDefaultInstance());
            }

            @Override
            public Source<ObserveResponse, NotUsed> observe(ObserveRequest request) {
                check(request.getTable(), request.getKey());
                return holdersOf(new Lock(request.getTable(), request.getKey()));
            }

            @Override
            public CompletionStage<ListLocksResponse> listLocks(ListLocksRequest request) {
                return new Inspection(tables, request.getTable(), call).listLocks(request);
            }

            @Override
            public CompletionStage<DescribeLockResponse> describeLock(DescribeLockRequest request) {
                check(request.getTable(), request.getKey());
                return new Inspection(tables, request.getTable(), call).describeLock(request);
            }

            @Override
            public CompletionStage<EndLockResponse> endLock(EndLockRequest request) {
                check(request.getTable(), request.getKey());
                tables.requireTimers(request.getTable(), "EndLock");
                var claim = LeaseSteps.stored(
                        Claim.newBuilder().setId(request.getClaimId()).build());
                return tables.steps(request.getTable(), call)
                        .run(Step.EVICT, request.getKey(), claim)
                        .thenApply(tenure -> EndLockResponse.newBuilder()
                                .setEnded(tenure.getState() == State.HELD)
                                .setRemainingMillis(tenure.getMillis())
                                .build());
            }
        };
    }

    private void check(String table, ByteString key) {
        tables.check(table);
        tables.validator().key(key, "key");
    }

    /** @throws ApiException if the claim is invalid */
    public static Claim checked(Claim claim) {
        if (!ID.matcher(claim.getId()).matches()) {
            throw badClaim("id", "must have 1 to 64 letters, digits, '-' and '_', as a random UUID does");
        } else if (!LeaseService.isDuration(claim.getLeaseMillis())) {
            throw badClaim("lease_millis", "must be between one second and one day");
        } else if (claim.getHolderBytes().size() > MAX_HOLDER_BYTES) {
            throw badClaim("holder", "must have at most " + MAX_HOLDER_BYTES + " bytes");
        }
        return claim;
    }

    private static ApiException badClaim(String field, String rule) {
        return ApiException.inField(ErrorReason.BAD_CLAIM, "claim." + field, "the claim's " + field + " " + rule);
    }

    /** A holder whose lock was destroyed ends its pause too. If its table is gone, that is all. */
    private CompletionStage<?> release(ReleaseRequest request, Call call) {
        Claim claim = checked(request.getClaim());
        tables.validator().key(request.getKey(), "key");
        CompletionStage<?> resumed = completedFuture(null);
        for (LockPause pause :
                tables.pauses().waitingFor(request.getTable(), request.getKey().toByteArray(), claim.getId())) {
            resumed = resumed.thenCompose(done -> tables.orchestrator()
                    .apply(LockCommand.newBuilder().setResume(pause).build(), call));
        }
        return resumed.thenCompose(done -> {
            tables.check(request.getTable());
            return tables.steps(request.getTable(), call).run(Step.RELEASE, request.getKey(), LeaseSteps.stored(claim));
        });
    }

    // ---- Acquire ------------------------------------------------------------------------------------------------

    /** {@link Long#MAX_VALUE} for no limit. */
    public static long waitNanosOf(AcquireRequest request) {
        // The field is unsigned.
        return request.hasWaitMillis() && request.getWaitMillis() >= 0
                ? MILLISECONDS.toNanos(request.getWaitMillis())
                : Long.MAX_VALUE;
    }

    private Source<AcquireResponse, NotUsed> acquire(AcquireRequest request, Call call) {
        check(request.getTable(), request.getKey());
        var lock = new Lock(request.getTable(), request.getKey());
        var claim = StoredClaim.newBuilder()
                .setInfo(ClaimInfo.newBuilder()
                        .setClaim(checked(request.getClaim()))
                        .setOwner(call.owner()))
                .setCall(ThreadLocalRandom.current().nextLong() | 1)
                .build();
        return Source.fromGraph(new AcquireStage(
                listener -> begin(lock, new LockWaiters.Waiter(claim, waitNanosOf(request), listener))));
    }

    private synchronized AcquireStage.Begun begin(Lock name, LockWaiters.Waiter waiter) {
        WaitedLock lock = waited.computeIfAbsent(name, WaitedLock::new);
        lock.calls++;
        lock.execute(() -> lock.waiters.add(waiter));
        return hasDeliveredGrant -> end(lock, waiter, hasDeliveredGrant);
    }

    /** After its last call, a lock's object may still be cleaning up. A new one then acts like that of another node. */
    private synchronized void end(WaitedLock lock, LockWaiters.Waiter waiter, boolean hasDeliveredGrant) {
        if (--lock.calls == 0) {
            waited.remove(lock.name);
        }
        if (!hasDeliveredGrant) {
            lock.execute(() -> lock.waiters.cancel(waiter));
        }
    }

    private final class WaitedLock implements LockWaiters.Environment {
        private final Lock name;
        private final Executor inOrder = MoreExecutors.newSequentialExecutor(tables.threads());
        private final LockWaiters waiters;

        /** Guarded by the service's lock. */
        private int calls;

        WaitedLock(Lock name) {
            this.name = name;
            waiters = new LockWaiters(name.key, tables.steps(name.table), this);
        }

        @Override
        public void execute(Runnable task) {
            inOrder.execute(task);
        }

        @Override
        public long nanos() {
            return System.nanoTime();
        }

        @Override
        public Runnable awaitChange(long afterIndex, long delayNanos, Consumer<Optional<Claim>> then) {
            var changed = changes.next(name.table, name.key, afterIndex, delayNanos);
            changed.thenAcceptAsync(value -> then.accept(ClaimText.parse(value)), this);
            return () -> changed.complete(ByteString.EMPTY);
        }
    }

    // ---- Observe ------------------------------------------------------------------------------------------------

    /** What an observer has read last, and which response it was sent last, and when. */
    private record Observed(long index, ObserveResponse sent, long sentNanos) {
        long nanosUntilProgress() {
            return Call.PROGRESS_INTERVAL.toNanos() - (System.nanoTime() - sentNanos);
        }
    }

    /** The change request of a cancelled stream ends with its timer, within {@link Call#PROGRESS_INTERVAL}. */
    private Source<ObserveResponse, NotUsed> holdersOf(Lock lock) {
        var steps = tables.steps(lock.table);
        var query = Inspection.describing(LeaseKeys.ofMutex(lock.key), ByteString.EMPTY, 0);
        return Source.unfoldAsync(
                        Optional.<Observed>empty(),
                        last -> last.map(known ->
                                        changes.next(lock.table, lock.key, known.index, known.nanosUntilProgress()))
                                .orElseGet(() -> completedFuture(ByteString.EMPTY))
                                .thenCompose(due -> steps.ask(query))
                                .handle((answer, failure) -> {
                                    if (failure != null) {
                                        throw ApiException.of(failure).ofOwnDeadline();
                                    }
                                    return Optional.of(observed(last, answer));
                                }))
                .mapConcat(responses -> responses);
    }

    /** The observer's next state, and the response to send, if one is due. */
    private static Pair<Optional<Observed>, List<ObserveResponse>> observed(
            Optional<Observed> last, LeaseAnswer answer) {
        var response = answer.getLockInfosList().stream()
                .filter(held -> !held.getIsEnding())
                .map(held -> ObserveResponse.newBuilder()
                        .setClaim(held.getHolder().getClaim())
                        .build())
                .findFirst()
                .orElse(ObserveResponse.getDefaultInstance());
        Optional<Observed> unchanged =
                last.filter(known -> known.sent.equals(response) && known.nanosUntilProgress() > 0);
        long sentNanos = unchanged.map(Observed::sentNanos).orElseGet(System::nanoTime);
        return Pair.create(
                Optional.of(new Observed(answer.getIndex(), response, sentNanos)),
                unchanged.isPresent() ? List.of() : List.of(response));
    }
}
