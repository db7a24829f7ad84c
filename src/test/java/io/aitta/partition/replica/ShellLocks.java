package io.aitta.partition.replica;

import static io.aitta.sim.World.MILLI;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.locks.LeaseReaper;
import io.aitta.api.locks.Leases;
import io.aitta.api.locks.LockKeys;
import io.aitta.api.locks.LockWaiters;
import io.aitta.common.PartitionId;
import io.aitta.kv.Commands;
import io.aitta.kv.GrpcWrite;
import io.aitta.kv.KeySlots;
import io.aitta.kv.Operations;
import io.aitta.kv.types.Value;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.v1.AcquireResponse;
import io.aitta.proto.v1.Claim;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RenewResponse;
import io.aitta.proto.v1.ResponseHeader;
import io.aitta.proto.v1.TransactionOperation;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.proto.v1.TransactionResponse;
import io.aitta.proto.v1.TransactionResult;
import io.aitta.storage.rocksdb.ReplicaStore.Row;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.stream.IntStream;

/**
 * Clients of a {@link ShellWorld} that compete for one lock by the steps of lock.proto, through the real {@link LockWaiters} of
 * any node. They lose responses, cancel calls, repeat calls while the first one still waits, and crash with the lock. Two must never
 * believe that they hold the lock, by the true time, tokens must rise, and in the end a cancelled call must leave no lock behind.
 *
 * <p>In a world without trouble, the clients do not fail either, and no waiter may be overtaken by one that came after it had its place.
 */
final class ShellLocks {
    private static final int CLIENTS = 5;

    /** What else happens to the lock. */
    private enum Disturbance {
        /** A holder must then keep the lock for its whole lease. */
        NONE,
        /** Its keys are flushed, or replaced by earlier values as in a restore. */
        WIPES
    }

    private final ShellWorld world;
    private final LockKeys keys = new LockKeys(ShellOrchestrator.TABLE, ByteString.copyFromUtf8("the-lock"));
    private final Map<ShellProcess, LockWaiters> waiters = new IdentityHashMap<>();
    private final Map<ShellProcess, LeaseReaper> reapers = new IdentityHashMap<>();
    private final List<Client> clients;
    private final Disturbance disturbance;
    private final long leaseMillis;
    private final long fifth;

    /** Writes what the lock's keys had at some earlier time. */
    private TransactionRequest backup;

    private int names;
    private long lastToken;
    private long lastTransactionNanos;
    private boolean hasPassedCancelledCall;
    private boolean mustSucceed;
    private boolean isStopped;

    ShellLocks(ShellWorld world) {
        this.world = world;
        clients = IntStream.range(0, CLIENTS).mapToObj(unused -> new Client()).toList();
        // A short lease would wake the first waiter in time, whatever else is late.
        leaseMillis = world.hasTrouble ? 1_000 : 10_000;
        fifth = leaseMillis * MILLI / 5;
        if (world.planted == ShellBug.LOCK_ENDS_WITH_ITS_KEY) {
            disturbance = Disturbance.WIPES;
        } else if (world.planted != ShellBug.NONE || !world.hasTrouble) {
            disturbance = Disturbance.NONE;
        } else {
            disturbance = world.pick(List.of(Disturbance.values()));
        }
    }

    /** Gives a world what its planted bug needs. */
    static void prepare(ShellWorld world) {
        world.hasOnlyLocks = world.planted.compareTo(ShellBug.CLAIM_IS_UNCONDITIONAL) >= 0
                && world.planted.compareTo(ShellBug.CANCELLED_CALL_RELEASES_LATER_GRANT) <= 0;
        boolean needsSteps =
                world.planted == ShellBug.LEASE_BY_WALL_CLOCK || world.planted == ShellBug.LOCK_KEYS_EXPIRE;
        if (needsSteps) {
            world.clocks.faults = ShellClocks.Faults.ALL_STEP;
        }
        // Among faults, the lock seldom has both a holder and a waiter.
        world.hasTrouble = !needsSteps && world.planted != ShellBug.FIRST_WAITER_OVERSLEEPS;
    }

    void begin() {
        world.trace("the lock's disturbance: %s", disturbance);
        if (disturbance == Disturbance.WIPES) {
            world.repeat(() -> world.random.nextLong(600 * MILLI), () -> !world.isQuiet(), () -> atAnyNode(this::wipe));
        }
        world.repeat(() -> fifth / 2, () -> !isStopped, () -> atAnyNode(this::reap));
        clients.forEach(Client::beginClaim);
    }

    private void atAnyNode(Consumer<ShellProcess> action) {
        var node = world.pick(List.copyOf(world.nodes()));
        if (node.isUp()) {
            action.accept(node.process().orElseThrow());
        }
    }

    private void wipe(ShellProcess process) {
        var both = List.of(keys.key(), keys.queueKey());
        var flush = reading(keys.table(), both);
        both.forEach(key -> flush.addThenOperationsBuilder().getDeleteBuilder().setKey(key));
        boolean isRestore = backup != null && world.chance(0.5);
        world.trace(isRestore ? "the lock is restored" : "the lock is flushed");
        if (isRestore) {
            run(process, backup);
            return;
        }
        if (world.planted == ShellBug.LOCK_ENDS_WITH_ITS_KEY) {
            var removal = TransactionRequest.newBuilder().setTable(keys.lease().table());
            removal.addThenOperationsBuilder()
                    .getDeleteBuilder()
                    .setKey(keys.lease().key());
            run(process, removal.build());
        }
        run(process, flush.build()).thenAccept(flushed -> {
            var restore = flush.clone();
            for (int i = 0; i < both.size(); i++) {
                if (flushed.getResults(i).getExisted()) {
                    restore.addThenOperationsBuilder()
                            .getSetBuilder()
                            .setKey(both.get(i))
                            .setValue(flushed.getResults(i).getValue());
                }
            }
            backup = restore.build();
        });
    }

    private void reap(ShellProcess process) {
        var lease = keys.lease();
        run(process, reading(lease.table(), List.of(lease.key())).build()).thenAccept(read -> {
            var rows = read.getResultsList().stream()
                    .filter(TransactionResult::getExisted)
                    .map(found ->
                            new Row(lease.key(), new Value(found.getValue().toByteArray(), found.getVersion(), 0)))
                    .toList();
            reapers.computeIfAbsent(process, first -> new LeaseReaper())
                    .reap(rows, new Node(process).nanos(), 0, leasesAt(process), null);
        });
    }

    private static TransactionRequest.Builder reading(String table, List<ByteString> keys) {
        var request = TransactionRequest.newBuilder().setTable(table);
        keys.forEach(key -> request.addThenOperationsBuilder().getGetBuilder().setKey(key));
        return request;
    }

    private Leases leasesAt(ShellProcess process) {
        return new Leases(request -> run(process, request));
    }

    /**
     * From now on, clients no longer fail. A call for another lock is cancelled while its claim is being written; with a lease of an hour, the
     * call after it succeeds only if that claim is removed.
     */
    void expectSuccess() {
        world.trace(
                "the lock was held %s times",
                clients.stream().map(client -> client.holds).toList());
        mustSucceed = true;
        clients.forEach(client -> client.holds = 0);
        var process = world.pick(List.copyOf(world.nodes())).process().orElseThrow();
        var cancelled = new LockWaiters.Waiter(newClaim(3_600_000), "", Long.MAX_VALUE, new Ignoring());
        var next = new LockWaiters.Waiter(newClaim(leaseMillis), "", Long.MAX_VALUE, new Ignoring() {
            @Override
            public void onAcquired(AcquireResponse response) {
                hasPassedCancelledCall = true;
            }
        });
        var node = new Node(process);
        var other = new LockWaiters(new LockKeys(keys.table(), ByteString.copyFromUtf8("other")), node);
        node.afterNextClaim = () -> {
            other.cancel(cancelled);
            other.add(next);
        };
        other.add(cancelled);
    }

    boolean hasSucceeded() {
        return hasPassedCancelledCall && clients.stream().allMatch(client -> client.holds > 0);
    }

    void stop() {
        isStopped = true;
        clients.forEach(Client::cancelCall);
    }

    /** Whether the last transaction was long enough ago for the world to be at rest. */
    boolean isAtRest() {
        return world.now() - lastTransactionNanos > 400 * MILLI;
    }

    private Claim newClaim(long millis) {
        return Claim.newBuilder().setId("c" + ++names).setLeaseMillis(millis).build();
    }

    private boolean fails(double probability) {
        return !mustSucceed && world.hasTrouble && world.chance(probability);
    }

    /** Runs a transaction at a node. If the node's process ends, the future never completes. */
    private CompletableFuture<TransactionResponse> run(ShellProcess process, TransactionRequest request) {
        lastTransactionNanos = world.now();
        var expiring = request.toBuilder();
        if (world.planted == ShellBug.LOCK_KEYS_EXPIRE) {
            expiring.getThenOperationsBuilderList().stream()
                    .filter(operation -> operation.hasSet()
                            && request.getTable().equals(keys.lease().table()))
                    .forEach(operation -> operation.getSetBuilder().setTimeToLiveMillis(leaseMillis + 10_000));
        }
        var type = GrpcWrite.of(request);
        var used = type.keys(request);
        byte[] operation = Operations.encode(type.operation(expiring.build()).setTable(Commands.TABLE), null);
        var write = request.getTable().equals(keys.table())
                ? Write.toKeys(world.node(process.id).ownerOf(used.get(0).toStringUtf8()), KeySlots.of(used), operation)
                : Write.toPartition(PartitionId.META, operation);
        var response = new CompletableFuture<TransactionResponse>();
        process.write(
                write,
                1_000 * MILLI,
                reply -> process.virtual.execute(() -> {
                    if (reply instanceof WriteReply.Done done && done.decode().hasTransaction()) {
                        response.complete(done.decode().getTransaction());
                    } else {
                        response.completeExceptionally(ApiException.of(ErrorReason.NO_PRIMARY, "simulated"));
                    }
                }));
        return response;
    }

    private final class Client {
        private Claim claim;
        /** Cancels the current call. */
        private Runnable cancel = () -> {};

        private int calls;
        private boolean isWaiting;
        /** Until when the client believes that it holds the lock. */
        private long heldUntilNanos;

        private int holds;
        private long begunNanos;
        /** When a node first reported that the claim has its place; {@link Long#MAX_VALUE} before that, and after the grant. */
        private long placedNanos;

        void beginClaim() {
            claim = newClaim(leaseMillis);
            begunNanos = world.now();
            placedNanos = Long.MAX_VALUE;
            heldUntilNanos = 0;
            isWaiting = true;
            world.within(50, this::call);
        }

        void cancelCall() {
            calls++;
            cancel.run();
            cancel = () -> {};
        }

        /** The node of the earlier call learns only later that the client has left. */
        private void call() {
            Runnable earlier = cancel;
            world.within(mustSucceed || isStopped ? 1 : 1_500, earlier);
            int number = ++calls;
            if (isStopped) {
                return;
            }
            if (world.hasTrouble) {
                world.time.after(world.random.nextLong(fifth, 15 * fifth), () -> onImpatience(number));
            }
            var node = world.pick(List.copyOf(world.nodes()));
            if (!node.isUp()) {
                return;
            }
            var process = node.process().orElseThrow();
            var lock = waiters.computeIfAbsent(process, first -> new LockWaiters(keys, new Node(process)));
            long sentNanos = world.now();
            boolean[] isDelivered = {false};
            long waitNanos = fails(0.2) ? world.random.nextLong(3) * fifth : Long.MAX_VALUE;
            var waiter =
                    new LockWaiters.Waiter(claim, "client " + clients.indexOf(this) / 2, waitNanos, new Ignoring() {
                        @Override
                        public void onWaiting() {
                            placedNanos = Math.min(placedNanos, world.now());
                        }

                        @Override
                        public void onAcquired(AcquireResponse response) {
                            isDelivered[0] = number == calls;
                            placedNanos = Long.MAX_VALUE;
                            world.check(
                                    world.hasTrouble
                                            || isStopped
                                            || clients.stream().allMatch(other -> other.placedNanos >= begunNanos),
                                    () -> claim.getId() + " has overtaken a waiter that had its place");
                            if (!fails(0.2)) {
                                world.within(20, () -> onGrant(number, sentNanos, response.getToken()));
                            }
                        }

                        @Override
                        public void onTimeout() {
                            world.within(20, () -> onImpatience(number));
                        }

                        @Override
                        public void onFailure(ApiException error) {
                            world.within(100, () -> repeat(number));
                        }
                    });
            process.virtual.execute(() -> lock.add(waiter));
            cancel = () -> process.virtual.execute(() -> {
                if (!isDelivered[0]) {
                    lock.cancel(waiter);
                }
            });
        }

        private void repeat(int number) {
            if (number == calls && isWaiting) {
                call();
            }
        }

        private void onImpatience(int number) {
            if (number == calls && isWaiting && fails(0.3)) {
                cancelCall();
                release();
            } else {
                repeat(number);
            }
        }

        private void onGrant(int number, long sentNanos, long token) {
            if (number != calls || !isWaiting) {
                return;
            }
            isWaiting = false;
            if (world.now() - sentNanos <= fifth) {
                hold(sentNanos, token);
                return;
            }
            Claim granted = claim;
            long renewedNanos = world.now();
            sendRenewal(granted, renewed -> {
                if (claim == granted && renewed.getHeld() && world.now() - renewedNanos <= fifth) {
                    hold(renewedNanos, renewed.getToken());
                }
            });
            world.time.after(fifth + 1, () -> {
                if (claim == granted && heldUntilNanos == 0) {
                    release();
                }
            });
        }

        private void hold(long fromNanos, long token) {
            world.check(
                    clients.stream().noneMatch(other -> other.heldUntilNanos > world.now()),
                    () -> claim.getId() + " has the lock while another client holds it");
            world.check(token > lastToken, () -> "the token " + token + " follows " + lastToken);
            lastToken = token;
            holds++;
            heldUntilNanos = fromNanos + 4 * fifth;
            if (fails(0.1)) {
                world.time.after(5 * fifth, this::beginClaim);
                return;
            }
            Claim held = claim;
            world.repeat(() -> fifth, () -> claim == held, () -> renew(held));
            boolean awaitsStep = world.clocks.faults != ShellClocks.Faults.NONE && !mustSucceed && world.chance(0.15);
            world.within(awaitsStep || fails(0.15) ? 1_500 : 30, this::release);
        }

        private void renew(Claim held) {
            long sentNanos = world.now();
            sendRenewal(held, renewed -> {
                if (claim != held || heldUntilNanos <= world.now()) {
                    return;
                }
                world.check(
                        renewed.getHeld() || disturbance != Disturbance.NONE,
                        () -> held.getId() + " has lost the lock within its lease");
                heldUntilNanos = renewed.getHeld() ? Math.max(heldUntilNanos, sentNanos + 4 * fifth) : world.now();
            });
        }

        private void release() {
            Claim released = claim;
            atAnyNode(process -> leasesAt(process).release(keys, released));
            beginClaim();
        }

        private void sendRenewal(Claim renewed, Consumer<RenewResponse> then) {
            atAnyNode(process -> leasesAt(process).renew(keys, renewed).thenAccept(then));
        }
    }

    private static class Ignoring implements LockWaiters.Listener {
        @Override
        public void onWaiting() {}

        @Override
        public void onAcquired(AcquireResponse response) {}

        @Override
        public void onTimeout() {}

        @Override
        public void onFailure(ApiException error) {}
    }

    /** A node's side. It has no change requests, and reads the lock at random times instead. The bugs of locks are planted here. */
    private final class Node implements LockWaiters.Environment {
        private final ShellProcess process;

        /** Runs once, while a claim is being written. */
        private Runnable afterNextClaim = () -> {};

        Node(ShellProcess process) {
            this.process = process;
        }

        @Override
        public long nanos() {
            if (world.planted == ShellBug.LEASE_BY_WALL_CLOCK) {
                return world.now() + world.clocks.errorMillisOf(world.node(process.id)) * MILLI;
            }
            return process.deadline(0) * (world.planted == ShellBug.LEASE_ENDS_EARLY ? 2 : 1);
        }

        @Override
        public String newOwner() {
            return "o" + ++names;
        }

        @Override
        public int recoveries() {
            return 0;
        }

        @Override
        public void run(
                TransactionRequest request, Consumer<TransactionResponse> then, Consumer<ApiException> onFailure) {
            if (request.getTable().equals(keys.table())
                    && request.getThenOperations(0).hasSet()) {
                process.virtual.execute(afterNextClaim);
                afterNextClaim = () -> {};
            }
            // A task of its own, so that the world sees what the callbacks throw.
            ShellLocks.this
                    .run(process, withBug(request))
                    .whenComplete((response, failure) -> process.virtual.execute(() -> {
                        if (failure == null) {
                            then.accept(response);
                        } else {
                            onFailure.accept(ApiException.of(failure));
                        }
                    }));
        }

        private TransactionRequest withBug(TransactionRequest request) {
            TransactionOperation first = request.getThenOperations(0);
            boolean givesUpGrant = first.hasDelete()
                    && !first.getDelete().getKey().toStringUtf8().endsWith("queue");
            if (givesUpGrant && world.planted == ShellBug.CANCELLED_CALL_KEEPS_LOCK) {
                return request.toBuilder().removeThenOperations(0).build();
            }
            boolean ignoresCompares = givesUpGrant
                    ? world.planted == ShellBug.CANCELLED_CALL_RELEASES_LATER_GRANT
                    : first.getSet().getKey().endsWith(keys.key()) && world.planted == ShellBug.CLAIM_IS_UNCONDITIONAL;
            return ignoresCompares ? request.toBuilder().clearCompares().build() : request;
        }

        @Override
        public Runnable awaitChange(ResponseHeader since, long delayNanos, Runnable then) {
            // A change request whose replica has moved away gets no response for seconds.
            boolean isLate = world.chance(0.02) && !mustSucceed;
            boolean oversleeps = world.planted == ShellBug.FIRST_WAITER_OVERSLEEPS && delayNanos >= 1_000 * MILLI;
            long timerNanos = oversleeps ? 5 * delayNanos : delayNanos;
            world.time.after(
                    isLate ? timerNanos : Math.min(timerNanos, world.random.nextLong(80 * MILLI)),
                    () -> process.virtual.execute(then));
            return () -> {};
        }
    }
}
