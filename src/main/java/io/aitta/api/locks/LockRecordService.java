package io.aitta.api.locks;

import static java.util.concurrent.TimeUnit.NANOSECONDS;

import com.google.common.util.concurrent.MoreExecutors;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.Routing;
import io.aitta.api.TableNames;
import io.aitta.api.keys.RequestValidator;
import io.aitta.api.leases.AcquireStage;
import io.aitta.api.leases.LockService;
import io.aitta.common.Names;
import io.aitta.common.PartitionId;
import io.aitta.kv.rows.KeySpan;
import io.aitta.partition.watch.ChangeAccess;
import io.aitta.proto.v1.AcquireRequest;
import io.aitta.proto.v1.AcquireResponse;
import io.aitta.proto.v1.Claim;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ObserveRequest;
import io.aitta.proto.v1.ObserveResponse;
import io.aitta.proto.v1.ReleaseRequest;
import io.aitta.proto.v1.ReleaseResponse;
import io.aitta.proto.v1.RenewRequest;
import io.aitta.proto.v1.RenewResponse;
import io.aitta.proto.v1.ResponseHeader;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.proto.v1.TransactionResponse;
import java.time.Duration;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Consumer;
import org.apache.pekko.NotUsed;
import org.apache.pekko.japi.Pair;
import org.apache.pekko.stream.javadsl.Source;

/** Serves {@code Locking} on one node, and connects the {@link RecordWaiters} of each lock with its table. Thread-safe. */
public final class LockRecordService {
    /** The deadline of the transactions that waiting calls share. It covers the election of a primary. */
    private static final Duration DEADLINE = Duration.ofSeconds(5);

    private final LeaseRecordService service;
    private final ChangeAccess changes;
    private final Routing routing;
    private final RequestValidator validator;

    /** The locks for which calls wait. */
    @GuardedBy("this")
    private final Map<LockKeys, WaitedLock> waited = new HashMap<>();

    public LockRecordService(LeaseRecordService service, ChangeAccess changes) {
        this.service = service;
        this.changes = changes;
        routing = service.routing();
        validator = service.validator();
    }

    Source<AcquireResponse, NotUsed> acquire(AcquireRequest request, Call call) {
        var keys = keysOf(request.getTable(), request.getKey());
        validator.key(keys.queueKey(), "key");
        Claim claim = LockService.checked(request.getClaim());
        String connection = call.context().clientAddress();
        return Source.fromGraph(new AcquireStage(listener ->
                begin(keys, new RecordWaiters.Waiter(claim, connection, LockService.waitNanosOf(request), listener))));
    }

    CompletionStage<RenewResponse> renew(RenewRequest request, Call call) {
        var keys = keysOf(request.getTable(), request.getKey());
        return new Leases(step -> service.run(step, call)).renew(keys, LockService.checked(request.getClaim()));
    }

    CompletionStage<ReleaseResponse> release(ReleaseRequest request, Call call) {
        var keys = keysOf(request.getTable(), request.getKey());
        return new Leases(step -> service.run(step, call))
                .release(keys, LockService.checked(request.getClaim()))
                .thenApply(released -> ReleaseResponse.getDefaultInstance());
    }

    Source<ObserveResponse, NotUsed> observe(ObserveRequest request) {
        return holdersOf(keysOf(request.getTable(), request.getKey()));
    }

    private LockKeys keysOf(String table, ByteString key) {
        // Otherwise its transactions would pass for those of the lease records.
        if (Names.isSystemTable(table)) {
            throw TableNames.isProtected(table);
        } else if (!Names.isTable(table)) {
            throw TableNames.unknown(table, routing.now().topology());
        }
        validator.key(key, "key");
        return new LockKeys(table, key);
    }

    /** Runs a transaction for a stream, whose client has not set its deadline. */
    private CompletionStage<TransactionResponse> run(TransactionRequest request) {
        if (LeaseUpgrade.isFinalized(routing)) {
            return CompletableFuture.failedFuture(
                    ApiException.of(ErrorReason.OVERLOADED, "the upgrade was finalized just now; try again"));
        }
        return service.run(request, Call.ofOtherPort(System.nanoTime() + DEADLINE.toNanos()))
                .exceptionally(failure -> {
                    throw ApiException.of(failure).ofOwnDeadline();
                });
    }

    /**
     * Completes when the lock's key may have changed since a response, or else after the delay. Completing the result earlier
     * releases the change request and the timer.
     */
    private CompletableFuture<Boolean> changed(LockKeys keys, ResponseHeader since, long delayNanos) {
        var changed = new CompletableFuture<Boolean>().completeOnTimeout(false, delayNanos, NANOSECONDS);
        // Without a change request, as just after a split, the lock is polled.
        Runnable poll = () -> changed.completeOnTimeout(false, RecordWaiters.POLL_NANOS, NANOSECONDS);
        var table = routing.now().find(keys.table());
        PartitionId partition = table == null ? null : table.idOf(keys.key().toByteArray());
        var position = since.getPositionsList().stream()
                .filter(seen -> partition != null
                        && seen.getPartition() == partition.partition()
                        && seen.getTableEpoch() == partition.tableEpoch())
                .findFirst();
        if (partition == null || position.isEmpty()) {
            poll.run();
            return changed;
        }
        var request = changes.changes(partition, position.get().getIndex(), KeySpan.ofKey(keys.key()), 1, response -> {
            if (response instanceof ChangeAccess.Response.Changed) {
                changed.complete(true);
            } else {
                poll.run();
            }
        });
        changed.whenComplete((result, failure) -> request.withdraw());
        return changed;
    }

    // ---- Acquire ------------------------------------------------------------------------------------------------

    private synchronized AcquireStage.Begun begin(LockKeys keys, RecordWaiters.Waiter waiter) {
        WaitedLock lock = waited.computeIfAbsent(keys, WaitedLock::new);
        lock.calls++;
        lock.inOrder.execute(() -> lock.waiters.add(waiter));
        return hasDeliveredGrant -> end(lock, waiter, hasDeliveredGrant);
    }

    /** After its last call, a lock's object may still be cleaning up. A new one then acts like that of another node. */
    private synchronized void end(WaitedLock lock, RecordWaiters.Waiter waiter, boolean hasDeliveredGrant) {
        if (--lock.calls == 0) {
            waited.remove(lock.keys);
        }
        if (!hasDeliveredGrant) {
            lock.inOrder.execute(() -> lock.waiters.cancel(waiter));
        }
    }

    private final class WaitedLock implements RecordWaiters.Environment {
        private final LockKeys keys;
        private final Executor inOrder = MoreExecutors.newSequentialExecutor(service.threads());
        private final RecordWaiters waiters;
        /** Guarded by the service's lock. */
        private int calls;

        WaitedLock(LockKeys keys) {
            this.keys = keys;
            waiters = new RecordWaiters(keys, this);
        }

        @Override
        public long nanos() {
            return System.nanoTime();
        }

        @Override
        public String newOwner() {
            return HexFormat.of().toHexDigits(ThreadLocalRandom.current().nextInt());
        }

        @Override
        public int recoveries() {
            return service.recoveries();
        }

        @Override
        public void run(
                TransactionRequest request, Consumer<TransactionResponse> then, Consumer<ApiException> onFailure) {
            LockRecordService.this
                    .run(request)
                    .whenComplete((response, failure) -> inOrder.execute(() -> {
                        if (failure == null) {
                            then.accept(response);
                        } else {
                            onFailure.accept(ApiException.of(failure));
                        }
                    }));
        }

        @Override
        public Runnable awaitChange(ResponseHeader since, long delayNanos, Runnable then) {
            var changed = changed(keys, since, delayNanos);
            changed.whenComplete((result, failure) -> inOrder.execute(then));
            return () -> changed.complete(false);
        }
    }

    // ---- Observe ------------------------------------------------------------------------------------------------

    /** What an observer has read last, and which response it was sent last, and when. */
    private record Observed(ResponseHeader header, ObserveResponse sent, long sentNanos) {
        long nanosUntilProgress() {
            return Call.PROGRESS_INTERVAL.toNanos() - (System.nanoTime() - sentNanos);
        }
    }

    /** The change request of a cancelled stream ends with its timer, within {@link Call#PROGRESS_INTERVAL}. */
    private Source<ObserveResponse, NotUsed> holdersOf(LockKeys keys) {
        return Source.unfoldAsync(
                        Optional.<Observed>empty(),
                        last -> last.map(known -> changed(keys, known.header, known.nanosUntilProgress()))
                                .orElseGet(() -> CompletableFuture.completedFuture(true))
                                .thenCompose(due -> run(keys.read().build()))
                                .thenCompose(read -> new Leases(this::run)
                                        .holderIn(keys, read.getResults(0))
                                        .thenApply(holder -> Optional.of(observed(last, read.getHeader(), holder)))))
                .mapConcat(responses -> responses);
    }

    /** The observer's next state, and the response to send, if one is due. */
    private static Pair<Optional<Observed>, List<ObserveResponse>> observed(
            Optional<Observed> last, ResponseHeader header, Optional<Claim> claim) {
        var holder = ObserveResponse.newBuilder();
        claim.ifPresent(holder::setClaim);
        var response = holder.build();
        Optional<Observed> unchanged =
                last.filter(known -> known.sent.equals(response) && known.nanosUntilProgress() > 0);
        long sentNanos = unchanged.map(Observed::sentNanos).orElseGet(System::nanoTime);
        return Pair.create(
                Optional.of(new Observed(header, response, sentNanos)),
                unchanged.isPresent() ? List.of() : List.of(response));
    }
}
