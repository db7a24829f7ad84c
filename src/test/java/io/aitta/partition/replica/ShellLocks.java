package io.aitta.partition.replica;

import static io.aitta.sim.World.MILLI;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.aitta.api.ApiException;
import io.aitta.api.leases.AcquireListener;
import io.aitta.api.leases.LeaseSteps;
import io.aitta.api.leases.LockWaiters;
import io.aitta.kv.KeySlots;
import io.aitta.kv.Operations;
import io.aitta.kv.leases.ClaimText;
import io.aitta.kv.rows.KeySpan;
import io.aitta.partition.load.TableLoads;
import io.aitta.partition.replica.requests.Write;
import io.aitta.proto.record.v1.LoadCommand;
import io.aitta.proto.record.v1.LockCommand;
import io.aitta.proto.record.v1.MutexOperation;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.StoredClaim;
import io.aitta.proto.record.v1.Tenure;
import io.aitta.proto.v1.AcquireResponse;
import io.aitta.proto.v1.BeginLoadRequest;
import io.aitta.proto.v1.Claim;
import io.aitta.proto.v1.ClaimInfo;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.DropTableRequest;
import io.aitta.proto.v1.LoadMode;
import io.aitta.proto.v1.Owner;
import io.aitta.proto.v1.RenewResponse;
import io.aitta.proto.v1.ResumeLocksRequest;
import io.aitta.proto.v1.SetRequest;
import io.aitta.topology.TopologyCommand;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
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
        /** Its table is flushed, or its key is overwritten with an earlier claim. */
        WIPES,
        /** Its table is dropped and created again, with or without seals. */
        DROPS
    }

    private static final ByteString KEY = ByteString.copyFromUtf8("the-lock");

    private final ShellWorld world;
    private final String table;
    private final Map<ShellProcess, LockWaiters> waiters = new IdentityHashMap<>();
    private final ShellExpirations expirations;
    private final List<Client> clients;
    private final Disturbance disturbance;
    private final long leaseMillis;
    private final long fifth;

    /** The last holder; the default instance before the first. */
    private Claim lastHolder = Claim.getDefaultInstance();

    private int names;
    private long lastToken;

    private boolean hasPassedCancelledCall;
    private boolean mustSucceed;
    private boolean isStopped;

    ShellLocks(ShellWorld world) {
        this.world = world;
        clients = IntStream.range(0, CLIENTS).mapToObj(unused -> new Client()).toList();

        if (world.planted == ShellBug.LOCK_ENDS_WITH_ITS_KEY) {
            disturbance = Disturbance.WIPES;
        } else if (world.planted == ShellBug.DROP_FREES_LOCK) {
            disturbance = Disturbance.DROPS;
        } else if (world.planted != ShellBug.NONE || !world.hasTrouble) {
            disturbance = Disturbance.NONE;
        } else {
            disturbance = world.pick(
                    world.hasOnlyLocks ? List.of(Disturbance.values()) : List.of(Disturbance.NONE, Disturbance.WIPES));
        }
        // A short lease would hide a waiter that oversleeps, and would end before a new table has a primary.
        leaseMillis = !world.hasTrouble ? 10_000 : disturbance == Disturbance.DROPS ? 3_000 : 1_000;
        fifth = leaseMillis * MILLI / 5;
        table = disturbance == Disturbance.DROPS ? "locks" : ShellOrchestrator.TABLE;
        expirations = new ShellExpirations(world);
    }

    /** Gives a world what its planted bug needs. */
    static void prepare(ShellWorld world) {
        world.hasOnlyLocks = world.planted.compareTo(ShellBug.LEASE_ENDS_EARLY) >= 0
                && world.planted.compareTo(ShellBug.CANCELLED_CALL_RELEASES_LATER_GRANT) <= 0;
        world.hasTrouble = world.planted != ShellBug.WAITER_IS_OVERTAKEN;
    }

    void begin() {
        world.trace("the lock's disturbance: %s", disturbance);
        if (disturbance == Disturbance.WIPES) {
            world.repeat(() -> world.random.nextLong(600 * MILLI), () -> !world.isQuiet(), () -> atAnyNode(this::wipe));
        }
        if (disturbance == Disturbance.DROPS) {
            create();
            world.repeat(
                    () -> world.random.nextLong(500 * MILLI, 3_000 * MILLI),
                    () -> !world.isQuiet(),
                    () -> atAnyNode(this::drop));
        }
        expirations.begin();
        clients.forEach(Client::beginClaim);
    }

    private void atAnyNode(Consumer<ShellProcess> action) {
        var node = world.pick(List.copyOf(world.nodes()));
        if (node.isUp()) {
            action.accept(node.process().orElseThrow());
        }
    }

    private LeaseSteps stepsAt(ShellProcess process) {
        return new ShellLeaseTable(world, process, table).steps();
    }

    private void wipe(ShellProcess process) {
        var at = new ShellLeaseTable(world, process, table);
        if (world.planted == ShellBug.LOCK_ENDS_WITH_ITS_KEY) {
            at.steps().run(MutexOperation.Step.RELEASE, KEY, LeaseSteps.stored(lastHolder));
        }
        if (!lastHolder.getId().isEmpty() && world.chance(0.5)) {
            world.trace("the lock's key is overwritten");
            at.write(Operation.newBuilder()
                    .setSet(SetRequest.newBuilder().setKey(KEY).setValue(ClaimText.of(lastHolder))));
        } else {
            world.trace("the lock's keys are deleted");
            var fromLock = Operations.deleteRange(new KeySpan(KEY, ByteString.EMPTY), null);
            var write = Write.toPartition(
                    at.ownerOf(KeySlots.slotOf(KEY)).orElseThrow(),
                    world.hasOnlyLocks ? fromLock : Operations.delete(KEY, null));
            process.write(write, 5 * fifth, reply -> {});
        }
    }

    private void create() {
        var request = CreateTableRequest.newBuilder().setName(table).build();
        world.orchestrator.apply(new TopologyCommand.ByAdmin(request, world.ids(), 3, 0));
        world.orchestrator.request(LockCommand.newBuilder()
                .setTable(table)
                .setAllowMillis((int) leaseMillis)
                .build());
    }

    /** Takes the steps of {@code TableDropper}. */
    private void drop(ShellProcess process) {
        var orchestrator = world.orchestrator;
        if (world.chance(0.1)) {
            dropBy(DropTableRequest.newBuilder().setName(table).build());
            return;
        }
        var begin = BeginLoadRequest.newBuilder()
                .setTable(table)
                .setMode(LoadMode.LOAD_MODE_MERGE)
                .setSource("drop")
                .setReplacesEpoch(orchestrator
                        .topology()
                        .table(table)
                        .orElseThrow()
                        .createdEpoch()
                        .value());
        orchestrator.request(
                LoadCommand.newBuilder().setTable(table).setBegin(begin).build());
        orchestrator.topology().load(table).ifPresent(load -> {
            orchestrator.request(LoadCommand.newBuilder()
                    .setTable(table)
                    .setGeneration(load.generation())
                    .setBeginSwitch(true)
                    .build());
            var topology = orchestrator.topology();
            long switchEpoch = topology.load(table).orElseThrow().switchEpoch();
            process.virtual.execute(() -> TableLoads.sealForDrop(
                            process.router, topology, load, switchEpoch, process.deadline(5 * fifth))
                    .thenAccept(command -> world.within(50, () -> dropBy(command))));
        });
    }

    private void dropBy(Message command) {
        world.orchestrator.request(command);
        if (world.orchestrator.topology().table(table).isEmpty()) {
            create();
            if (world.planted == ShellBug.DROP_FREES_LOCK) {
                world.orchestrator.request(
                        ResumeLocksRequest.newBuilder().setTable(table).build());
            }
        }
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
        var cancelled = waiterFor(newClaim(3_600_000), "", Long.MAX_VALUE, new Ignoring());
        var next = waiterFor(newClaim(leaseMillis), "", Long.MAX_VALUE, new Ignoring() {
            @Override
            public void onAcquired(AcquireResponse response) {
                hasPassedCancelledCall = true;
            }
        });
        var other = new LockWaiters(ByteString.copyFromUtf8("other"), stepsAt(process), new Node(process));
        process.virtual.execute(() -> {
            other.add(cancelled);
            other.cancel(cancelled);
            other.add(next);
        });
    }

    boolean hasSucceeded() {
        return hasPassedCancelledCall && clients.stream().allMatch(client -> client.holds > 0);
    }

    void stop() {
        isStopped = true;
        clients.forEach(Client::cancelCall);
    }

    /** Whether every lock has been released, or has run out. */
    boolean isAtRest() {
        return expirations.stopIfIdle();
    }

    private LockWaiters.Waiter waiterFor(Claim claim, String address, long waitNanos, AcquireListener listener) {
        var info = ClaimInfo.newBuilder()
                .setClaim(claim)
                .setOwner(Owner.newBuilder().setAddress(address));
        return new LockWaiters.Waiter(
                StoredClaim.newBuilder().setInfo(info).setCall(++names).build(), waitNanos, listener);
    }

    private Claim newClaim(long millis) {
        return Claim.newBuilder().setId("c" + ++names).setLeaseMillis(millis).build();
    }

    private boolean fails(double probability) {
        return !mustSucceed && world.hasTrouble && world.chance(probability);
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
            var lock = waiters.computeIfAbsent(
                    process, first -> new LockWaiters(KEY, stepsAt(process), new Node(process)));
            long sentNanos = world.now();
            boolean[] isDelivered = {false};
            long waitNanos = fails(0.2) ? world.random.nextLong(3) * fifth : Long.MAX_VALUE;
            var waiter = waiterFor(claim, "client " + clients.indexOf(this) / 2, waitNanos, new Ignoring() {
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
            lastHolder = claim;
            holds++;
            heldUntilNanos = fromNanos + 4 * fifth;
            if (fails(disturbance == Disturbance.DROPS ? 0.4 : 0.1)) {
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
            atAnyNode(process -> stepsAt(process).run(MutexOperation.Step.RELEASE, KEY, LeaseSteps.stored(released)));
            beginClaim();
        }

        private void sendRenewal(Claim renewed, Consumer<RenewResponse> then) {
            atAnyNode(process -> stepsAt(process)
                    .renewClaim(KEY, renewed)
                    .thenAccept(tenure -> process.virtual.execute(() -> then.accept(RenewResponse.newBuilder()
                            .setHeld(tenure.getState() == Tenure.State.HELD)
                            .setToken(tenure.getToken())
                            .build()))));
        }
    }

    private static class Ignoring implements AcquireListener {
        @Override
        public void onWaiting() {}

        @Override
        public void onAcquired(AcquireResponse response) {}

        @Override
        public void onTimeout() {}

        @Override
        public void onFailure(ApiException error) {}
    }

    /** A node's side. It has no change requests, and reads the lock at random times instead. */
    private final class Node implements LockWaiters.Environment {
        private final ShellProcess process;

        Node(ShellProcess process) {
            this.process = process;
        }

        @Override
        public void execute(Runnable task) {
            process.virtual.execute(task);
        }

        @Override
        public long nanos() {
            return process.deadline(0);
        }

        @Override
        public Runnable awaitChange(long afterIndex, long delayNanos, Consumer<Optional<Claim>> then) {
            // A change request whose replica has moved away gets no response for seconds.
            boolean isLate = world.chance(0.02) && !mustSucceed;
            long timerNanos = world.planted == ShellBug.WAITER_IS_OVERTAKEN ? 10 * delayNanos : delayNanos;
            world.time.after(
                    isLate ? timerNanos : Math.min(timerNanos, world.random.nextLong(80 * MILLI)),
                    () -> execute(() -> then.accept(Optional.empty())));
            return () -> {};
        }
    }
}
