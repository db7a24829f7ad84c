package io.aitta.partition.replica;

import static io.aitta.sim.World.MILLI;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.locks.LockKeys;
import io.aitta.api.locks.LockWaiters;
import io.aitta.kv.Commands;
import io.aitta.kv.GrpcWrite;
import io.aitta.kv.KeySlots;
import io.aitta.kv.Operations;
import io.aitta.partition.replica.requests.PartitionAccess.Write;
import io.aitta.partition.replica.requests.PartitionAccess.WriteReply;
import io.aitta.proto.v1.AcquireResponse;
import io.aitta.proto.v1.Claim;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ResponseHeader;
import io.aitta.proto.v1.TransactionOperation;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.proto.v1.TransactionResponse;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.stream.IntStream;

/**
 * Clients of a {@link ShellWorld} that compete for one lock by the steps of lock.proto, through the real {@link LockWaiters} of
 * any node. They lose responses, cancel calls, repeat calls while the first one still waits, and crash with the lock. Two must never
 * believe that they hold the lock, tokens must rise, and in the end a cancelled call must leave no lock behind.
 */
final class ShellLocks {
    private static final int CLIENTS = 5;
    private static final long LEASE_MILLIS = 1_000;
    private static final long FIFTH = LEASE_MILLIS * MILLI / 5;

    private final ShellWorld world;
    private final LockKeys keys = new LockKeys(ShellOrchestrator.TABLE, ByteString.copyFromUtf8("the-lock"));
    private final Map<ShellProcess, LockWaiters> waiters = new IdentityHashMap<>();
    private final List<Client> clients;
    private int names;
    private long lastToken;
    private long lastTransactionNanos;
    private boolean hasPassedCancelledCall;
    private boolean mustSucceed;
    private boolean isStopped;

    ShellLocks(ShellWorld world) {
        this.world = world;
        clients = IntStream.range(0, CLIENTS).mapToObj(unused -> new Client()).toList();
    }

    void begin() {
        clients.forEach(Client::beginClaim);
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
        var other = new LockWaiters(new LockKeys(keys.table(), ByteString.copyFromUtf8("other")), new Node(process));
        var cancelled = new LockWaiters.Waiter(newClaim(3_600_000), Long.MAX_VALUE, new Ignoring());
        other.add(cancelled);
        other.cancel(cancelled);
        other.add(new LockWaiters.Waiter(newClaim(LEASE_MILLIS), Long.MAX_VALUE, new Ignoring() {
            @Override
            public void onAcquired(AcquireResponse response) {
                hasPassedCancelledCall = true;
            }
        }));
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
        return world.now() - lastTransactionNanos > 2 * FIFTH;
    }

    private Claim newClaim(long leaseMillis) {
        return Claim.newBuilder()
                .setId("c" + ++names)
                .setLeaseMillis(leaseMillis)
                .build();
    }

    private boolean fails(double probability) {
        return !mustSucceed && world.chance(probability);
    }

    /** Runs a transaction at a node. If the node's process ends, nothing is called. */
    private void run(
            ShellProcess process, TransactionRequest request, Consumer<TransactionResponse> then, Runnable onFailure) {
        lastTransactionNanos = world.now();
        var type = GrpcWrite.of(request);
        var used = type.keys(request);
        byte[] operation = Operations.encode(type.operation(request).setTable(Commands.TABLE), null);
        var write =
                Write.toKeys(world.node(process.id).ownerOf(used.get(0).toStringUtf8()), KeySlots.of(used), operation);
        process.write(
                write,
                1_000 * MILLI,
                reply -> process.virtual.execute(() -> {
                    if (reply instanceof WriteReply.Done done && done.decode().hasTransaction()) {
                        then.accept(done.decode().getTransaction());
                    } else {
                        onFailure.run();
                    }
                }));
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

        void beginClaim() {
            claim = newClaim(LEASE_MILLIS);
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
            world.time.after(world.random.nextLong(FIFTH, 15 * FIFTH), () -> onImpatience(number));
            var node = world.pick(List.copyOf(world.nodes()));
            if (!node.isUp()) {
                return;
            }
            var process = node.process().orElseThrow();
            var lock = waiters.computeIfAbsent(process, first -> new LockWaiters(keys, new Node(process)));
            long sentNanos = world.now();
            boolean[] isDelivered = {false};
            long waitNanos = fails(0.2) ? world.random.nextLong(3) * FIFTH : Long.MAX_VALUE;
            var waiter = new LockWaiters.Waiter(claim, waitNanos, new Ignoring() {
                @Override
                public void onAcquired(AcquireResponse response) {
                    isDelivered[0] = number == calls;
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
            if (world.now() - sentNanos <= FIFTH) {
                hold(sentNanos, token);
                return;
            }
            Claim granted = claim;
            long renewedNanos = world.now();
            send(keys.renewal(granted), renewed -> {
                if (claim == granted && renewed.getSucceeded() && world.now() - renewedNanos <= FIFTH) {
                    hold(renewedNanos, renewed.getVersion());
                }
            });
            world.time.after(FIFTH + 1, () -> {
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
            heldUntilNanos = fromNanos + 4 * FIFTH;
            if (fails(0.1)) {
                world.time.after(5 * FIFTH, this::beginClaim);
                return;
            }
            Claim held = claim;
            world.repeat(() -> FIFTH, () -> claim == held, () -> renew(held));
            world.within(fails(0.15) ? 1_500 : 30, this::release);
        }

        private void renew(Claim held) {
            long sentNanos = world.now();
            send(keys.renewal(held), renewed -> {
                if (claim == held && heldUntilNanos > world.now()) {
                    world.check(renewed.getSucceeded(), () -> held.getId() + " has lost the lock within its lease");
                    heldUntilNanos = Math.max(heldUntilNanos, sentNanos + 4 * FIFTH);
                }
            });
        }

        private void release() {
            send(keys.release(claim), released -> {});
            beginClaim();
        }

        private void send(TransactionRequest request, Consumer<TransactionResponse> then) {
            var node = world.pick(List.copyOf(world.nodes()));
            if (node.isUp()) {
                run(node.process().orElseThrow(), request, then, () -> {});
            }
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

        Node(ShellProcess process) {
            this.process = process;
        }

        @Override
        public long nanos() {
            return process.deadline(0) * (world.planted == ShellBug.LEASE_ENDS_EARLY ? 2 : 1);
        }

        @Override
        public String newOwner() {
            return "o" + ++names;
        }

        @Override
        public void run(
                TransactionRequest request, Consumer<TransactionResponse> then, Consumer<ApiException> onFailure) {
            ShellLocks.this.run(
                    process,
                    withBug(request),
                    then,
                    () -> onFailure.accept(ApiException.of(ErrorReason.NO_PRIMARY, "simulated")));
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
                    : first.getSet().getKey().equals(keys.key()) && world.planted == ShellBug.CLAIM_IS_UNCONDITIONAL;
            return ignoresCompares ? request.toBuilder().clearCompares().build() : request;
        }

        @Override
        public Runnable awaitChange(ResponseHeader since, long delayNanos, Runnable then) {
            world.time.after(
                    Math.min(delayNanos, world.random.nextLong(80 * MILLI)), () -> process.virtual.execute(then));
            return () -> {};
        }
    }
}
