package io.aitta.api.leases;

import static java.util.concurrent.CompletableFuture.completedFuture;

import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.Routing;
import io.aitta.api.TableRoutes;
import io.aitta.api.keys.PartitionRequest;
import io.aitta.api.keys.RequestValidator;
import io.aitta.common.Feature;
import io.aitta.common.SlotRange;
import io.aitta.kv.KeySlots;
import io.aitta.kv.Operations;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Write;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.LeaseAnswer;
import io.aitta.proto.record.v1.LeaseQuery;
import io.aitta.proto.record.v1.LockCommand;
import io.aitta.proto.record.v1.MutexOperation;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RequestHeader;
import io.aitta.topology.LockPauses;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Reaches the tables of the cluster. Thread-safe.
 *
 * @param threads may wait for a read of the store
 * @param orchestrator submits a command, and completes when the topology has it. Fails with {@link ApiException}
 */
public record RoutedTables(
        PartitionAccess partitions,
        Routing routing,
        RequestValidator validator,
        Executor threads,
        BiFunction<LockCommand, Call, CompletionStage<?>> orchestrator) {
    /** The deadline of a step that no single client waits for. It covers the election of a primary. */
    private static final Duration OWN_DEADLINE = Duration.ofSeconds(10);

    public static Call ownCall() {
        return Call.ofOtherPort(System.nanoTime() + OWN_DEADLINE.toNanos());
    }

    /** @throws ApiException if the table cannot have leases */
    TableRoutes check(String table) {
        return validator.writable(table, RequestHeader.getDefaultInstance(), routing.now());
    }

    /** @throws ApiException if the cluster still times its leases in {@code _meta} */
    void requireTimers(String table, String method) {
        if (!Feature.LEASE_TIMERS.isEnabledAt(check(table).clusterVersion())) {
            throw ApiException.of(ErrorReason.UPGRADE_NOT_FINALIZED, Feature.LEASE_TIMERS.notEnabled(method));
        }
    }

    /** For the steps of a call, whose first one runs on the calling thread. */
    public LeaseSteps steps(String table, Call call) {
        return new LeaseSteps(new Routed(this, table, () -> call, Thread.currentThread()));
    }

    /** For steps that have a deadline of their own. */
    public LeaseSteps steps(String table) {
        return new LeaseSteps(new Routed(this, table, RoutedTables::ownCall, null));
    }

    /** Completes when the topology covers a claim with this lease: see {@link LockPauses}. */
    CompletionStage<?> allow(String table, long leaseMillis, Call call) {
        return leaseMillis <= pauses().longestMillis(table)
                ? completedFuture(null)
                : orchestrator
                        .apply(
                                LockCommand.newBuilder()
                                        .setTable(table)
                                        .setAllowMillis((int) leaseMillis)
                                        .build(),
                                call)
                        .exceptionally(failure -> {
                            throw ApiException.of(failure).ofRepeatableRequest();
                        });
    }

    public LockPauses pauses() {
        return routing.topology().lockPauses();
    }

    /** @param caller a thread that may wait for the store; null if there is none */
    private record Routed(
            RoutedTables node,
            String name,
            Supplier<Call> calls,
            @Nullable Thread caller) implements LeaseTable {
        @Override
        public CompletionStage<Outcome> write(Operation.Builder operation) {
            Call call = calls.get();
            SlotRange slots = KeySlots.of(LeaseTable.keysOf(operation));
            return step(call, Runnable::run, table -> {
                byte[] encoded = Operations.encode(operation.setTable(node.validator.settings(table)), null);
                var writes = call.inOrder(List.of(Write.toKeys(table.idOf(slots), slots, encoded)));
                // For each attempt, because a table that takes the name of a dropped one allows nothing yet.
                return node.allow(name, leaseMillisOfGrant(operation.getMutex()), call)
                        .thenCompose(allowed ->
                                node.partitions.writeAll(writes, Acknowledgement.QUORUM, call.deadlineNanos()))
                        .thenApply(done ->
                                PartitionRequest.outcome(done.getFirst().reply(), Outcome.getDefaultInstance(), call));
            });
        }

        /** 0 unless the operation can make its claim the holder. */
        private static long leaseMillisOfGrant(MutexOperation mutex) {
            return switch (mutex.getStep()) {
                case ACQUIRE, TRY_ACQUIRE, ADOPT ->
                    mutex.getClaim().getInfo().getClaim().getLeaseMillis();
                default -> 0;
            };
        }

        @Override
        public CompletionStage<LeaseAnswer> read(LeaseQuery query) {
            Call call = calls.get();
            var gets = List.of(GetOperation.newBuilder().setLeases(query).build());
            // A read may wait for the store, which the thread that has completed an earlier step must not.
            return step(
                    call,
                    Thread.currentThread().equals(caller) ? Runnable::run : node.threads,
                    table -> new Routing.Target(node.routing, table, SlotRange.of(query.getSlot()), 0)
                            .read(
                                    target -> node.partitions.getFirst(
                                            target.partition(), gets, ReadLevel.STRONG, call.deadlineNanos()),
                                    (header, found) -> found.outcomes().getFirst().getLeases().toBuilder()
                                            .setIndex(found.index())
                                            .build(),
                                    call.deadlineNanos()));
        }

        /** Every call for a lease or a lock may be repeated, so the errors of its steps say so. */
        private <R> CompletionStage<R> step(
                Call call, Executor thread, Function<TableRoutes, CompletionStage<R>> attempt) {
            return completedFuture(name)
                    .thenComposeAsync(
                            table -> node.routing.acrossSwitch(
                                    node.routing.now().table(table), call.deadlineNanos(), attempt),
                            thread)
                    .exceptionally(failure -> {
                        throw ApiException.of(failure).ofRepeatableRequest();
                    });
        }
    }
}
