package io.aitta.api.locks;

import static java.util.concurrent.CompletableFuture.completedFuture;

import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.Routing;
import io.aitta.api.TableRoutes;
import io.aitta.api.keys.IdempotencyKey;
import io.aitta.api.keys.LeaseId;
import io.aitta.api.keys.PartitionRequest;
import io.aitta.api.keys.RequestValidator;
import io.aitta.api.keys.WriteService;
import io.aitta.api.leases.LeaseService;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.KeySlots;
import io.aitta.kv.Operations;
import io.aitta.kv.leases.LeaseWrites;
import io.aitta.kv.rows.LeaseIds;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.Write;
import io.aitta.proto.record.v1.LeaseOperation;
import io.aitta.proto.record.v1.LeaseOutcome;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.GrantLeaseRequest;
import io.aitta.proto.v1.GrantLeaseResponse;
import io.aitta.proto.v1.KeepAliveRequest;
import io.aitta.proto.v1.KeepAliveResponse;
import io.aitta.proto.v1.Kv;
import io.aitta.proto.v1.RequestHeader;
import io.aitta.proto.v1.RevokeLeaseRequest;
import io.aitta.proto.v1.RevokeLeaseResponse;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.proto.v1.TransactionResponse;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * Serves the lease methods of {@code Kv}, and runs the steps of all leases and locks in their tables. Its methods throw
 * {@link ApiException}, or fail their results with one. Thread-safe.
 *
 * @param threads may wait for a read of the store
 */
public record LeaseRecordService(
        Function<Call, ? extends Kv> kv,
        PartitionAccess partitions,
        Routing routing,
        RequestValidator validator,
        Executor threads) {

    /** How many leases a request id names. A later one is granted only when the earlier ones have ended. */
    private static final int LEASES_OF_REQUEST = 4;

    /** For each step that ends a lease whose grant has reached no client. If one fails, the lease ends with its duration. */
    private static final Duration WITHDRAW_TIMEOUT = Duration.ofSeconds(10);

    private static final SecureRandom RANDOM = new SecureRandom();

    public CompletionStage<GrantLeaseResponse> grant(GrantLeaseRequest request, Call call) {
        checkTable(request.getTable());
        LeaseService.check(request);
        var key = IdempotencyKey.ofRepeatable(request.getRequestId(), "request_id", call);
        return grant(request, key, 0, call)
                .thenApply(id ->
                        GrantLeaseResponse.newBuilder().setLease(id.text()).build());
    }

    /**
     * All attempts of a request derive the same ids from its request id, so they find each other's lease. The table remembers that
     * it has created a lease for that request id. So a late attempt cannot bring back one that has ended, whose holder would then
     * renew it and miss the loss of its keys.
     *
     * @param ended how many of the request's leases have ended
     */
    private CompletionStage<LeaseId> grant(GrantLeaseRequest request, IdempotencyKey key, int ended, Call call) {
        Optional<Long> derived = key.hash(ended)
                .filter(_ -> ended < LEASES_OF_REQUEST)
                .map(hash -> hash.asReadOnlyByteBuffer().getLong());
        var id = LeaseId.of(
                derived.orElseGet(RANDOM::nextLong),
                (int) request.getLeaseMillis(),
                call.context().user());
        LockKeys keys = KeyLeases.keysOf(request.getTable(), id);
        var unshared = new AtomicLong();
        return keyLeases(() -> call, key)
                .grant(keys, unshared::set)
                .whenComplete((_, failure) -> {
                    if (failure == null) {
                        call.context().ifAbandoned(() -> withdraw(keys, unshared.get()));
                    } else {
                        withdraw(keys, unshared.get());
                    }
                })
                .thenCompose(isAlive -> {
                    if (isAlive) {
                        return completedFuture(id);
                    } else if (derived.isPresent()) {
                        return grant(request, key, ended + 1, call);
                    }
                    throw ApiException.of(
                            ErrorReason.OVERLOADED, "the lease ended while it was being granted; try again");
                });
    }

    /** @param version 0 if another attempt has created the lease */
    private void withdraw(LockKeys keys, long version) {
        if (version != 0) {
            keyLeases(() -> Call.ofOtherPort(System.nanoTime() + WITHDRAW_TIMEOUT.toNanos()))
                    .withdraw(keys, version);
        }
    }

    public CompletionStage<KeepAliveResponse> keepAlive(KeepAliveRequest request, Call call) {
        checkTable(request.getTable());
        return keyLeases(() -> call)
                .keepAlive(own(request.getTable(), request.getLease(), call))
                .thenApply(isAlive -> KeepAliveResponse.newBuilder()
                        .setAlive(isAlive)
                        .setLeaseMillis(isAlive ? LeaseIds.millisOfOld(request.getLease()) : 0)
                        .build());
    }

    public CompletionStage<RevokeLeaseResponse> revoke(RevokeLeaseRequest request, Call call) {
        checkTable(request.getTable());
        return keyLeases(() -> call)
                .revoke(own(request.getTable(), request.getLease(), call))
                .thenApply(revoked -> RevokeLeaseResponse.getDefaultInstance());
    }

    private void checkTable(String name) {
        validator.writable(name, RequestHeader.getDefaultInstance(), routing.now());
    }

    private static LockKeys own(String table, String lease, Call call) {
        return KeyLeases.keysOf(
                table,
                new LeaseId(
                        LeaseId.parse(lease, "lease").requireOf(call.context().user())));
    }

    /** @param calls supplies the call of each step */
    KeyLeases keyLeases(Supplier<Call> calls) {
        return keyLeases(calls, IdempotencyKey.NONE);
    }

    /** @param ofGrant identifies the step that creates a lease */
    private KeyLeases keyLeases(Supplier<Call> calls, IdempotencyKey ofGrant) {
        return new KeyLeases(new KeyLeases.Environment() {
            @Override
            public CompletionStage<TransactionResponse> run(TransactionRequest request) {
                Call call = calls.get();
                if (request.getTable().equals(PartitionId.META.table())) {
                    return LeaseRecordService.this.run(request, call);
                }
                var writes = new WriteService(partitions, routing, validator);
                return inTable(request.getTable(), call, routes -> writes.sendUnchecked(request, routes, call));
            }

            @Override
            public CompletionStage<LeaseOutcome> run(String table, LeaseOperation operation) {
                Call call = calls.get();
                var key = operation.hasCreate() ? ofGrant : IdempotencyKey.NONE;
                return inTable(table, call, routes -> write(routes, operation, key, call));
            }

            @Override
            public int recoveries() {
                return LeaseRecordService.this.recoveries();
            }
        });
    }

    private <R> CompletionStage<R> inTable(String table, Call call, Function<TableRoutes, CompletionStage<R>> attempt) {
        return step(() -> routing.acrossSwitch(routing.now().table(table), call.deadlineNanos(), attempt));
    }

    private CompletionStage<LeaseOutcome> write(
            TableRoutes table, LeaseOperation lease, IdempotencyKey key, Call call) {
        var keys = LeaseWrites.keysOf(lease);
        SlotRange slots = KeySlots.of(keys);
        byte[] operation = Operations.encode(
                key.addTo(Operation.newBuilder().setLease(lease).setTable(validator.settings(table)), keys.getFirst()),
                null);
        var writes = call.inOrder(List.of(Write.toKeys(table.idOf(slots), slots, operation)));
        return partitions
                .writeAll(writes, Acknowledgement.QUORUM, call.deadlineNanos())
                .thenApply(done -> PartitionRequest.outcome(done.getFirst().reply(), Outcome.getDefaultInstance(), call)
                        .getLease());
    }

    /** Runs a transaction in its table, which may be {@code _meta}. */
    CompletionStage<TransactionResponse> run(TransactionRequest request, Call call) {
        return step(() -> request.getTable().equals(PartitionId.META.table())
                ? new MetaTable(partitions).runUnlessClosed(request, call)
                : kv.apply(call).transaction(request));
    }

    /** Every call for a lease or a lock may be repeated, so the errors of its steps say so. */
    private <R> CompletionStage<R> step(Supplier<CompletionStage<R>> step) {
        // A read may wait for the store, which the thread that has completed the previous step must not.
        return completedFuture(step).thenComposeAsync(Supplier::get, threads).exceptionally(failure -> {
            throw ApiException.of(failure).ofRepeatableRequest();
        });
    }

    /** How often {@code _meta} has been recovered by force. */
    int recoveries() {
        var table = routing.now().find(PartitionId.META.table());
        return table == null ? 0 : table.recoveries();
    }
}
