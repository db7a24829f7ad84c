package io.aitta.partition.replica;

import static io.aitta.sim.World.MILLI;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.leases.LeaseSteps;
import io.aitta.common.KeyHash;
import io.aitta.kv.KeySlots;
import io.aitta.kv.Operations;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.LeaseIds;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.partition.replica.requests.Write;
import io.aitta.proto.record.v1.LeaseOperation;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.StoredLease;
import io.aitta.proto.record.v1.Tenure;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.SetRequest;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.proto.v1.TransactionResponse;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;

/**
 * Clients of a {@link ShellWorld} that hold leases of keys, through the real {@link LeaseSteps} and {@link ShellExpirations} of any node. They
 * attach keys in any partitions, also too late, detach some, and then revoke their leases or crash. By the true time:
 *
 * <ul>
 *   <li>no key vanishes before a revocation, or within a lease of a keep-alive that has succeeded
 *   <li>the keys of a lease vanish together, and after that no keep-alive succeeds and no key can be attached
 *   <li>a detached key stays
 *   <li>in the end, no lease has left a key or a timer
 * </ul>
 */
final class ShellLeases {
    private static final String TABLE = ShellOrchestrator.TABLE;
    private static final int CLIENTS = 3;
    private static final int LEASE_MILLIS = 1_000;
    private static final long LEASE = LEASE_MILLIS * MILLI;
    private static final long NEVER = Long.MAX_VALUE;

    /** Covers the keys of the leases themselves, and no other. */
    private static final KeySpan LAST_KEYS = new KeySpan(ByteString.copyFromUtf8("z"), ByteString.EMPTY);

    private final ShellWorld world;
    private final List<Lease> leases = new ArrayList<>();
    private final ShellExpirations expirations;

    private boolean takesLeases = true;
    private boolean isStopped;

    ShellLeases(ShellWorld world) {
        this.world = world;
        expirations = new ShellExpirations(world);
    }

    void begin() {
        expirations.begin();
        world.repeat(() -> world.random.nextLong(LEASE), () -> takesLeases, () -> atAnyNode(Node::deleteLastKeys));
        for (int i = 0; i < CLIENTS; i++) {
            world.repeat(() -> world.random.nextLong(2 * LEASE), () -> takesLeases, () -> atAnyNode(this::grant));
        }
    }

    /** Call it when nothing fails any more. */
    void finish(long limitNanos) {
        long quietNanos = world.now();
        world.await(
                "a new lease has keys",
                limitNanos,
                () -> leases.stream().anyMatch(lease -> lease.begunNanos > quietNanos && !lease.attached.isEmpty()));
        takesLeases = false;
        world.until(world.now() + LEASE);
        world.await("all leases have ended", limitNanos, expirations::stopIfIdle);
        long endedNanos = world.now();
        isStopped = true;
        for (Lease lease : leases) {
            lease.goneNanos = Math.min(lease.goneNanos, endedNanos);
            lease.observe();
        }
        world.await(
                "all keys are read",
                limitNanos,
                () -> leases.stream().allMatch(lease -> lease.observedNanos >= endedNanos));
        world.trace(
                "%d leases had %d keys",
                leases.size(),
                leases.stream().mapToInt(lease -> lease.attached.size()).sum());
    }

    private void atAnyNode(Consumer<Node> action) {
        var node = world.pick(List.copyOf(world.nodes()));
        if (node.isUp()) {
            action.accept(new Node(node.process().orElseThrow()));
        }
    }

    private void grant(Node node) {
        boolean isBeside = world.chance(0.3);
        String tag = isBeside ? "{" + leases.size() + "}" : "";
        int slot = isBeside ? KeySlots.slotOf(ByteString.copyFromUtf8(tag)) : world.random.nextInt(KeyHash.SLOTS);
        var lease = new Lease(LeaseIds.of(slot, world.random.nextLong()), tag);
        leases.add(lease);
        var terms = StoredLease.newBuilder().setLeaseMillis(LEASE_MILLIS);
        node.steps()
                .run(LeaseOperation.newBuilder().setId(lease.id).setGrant(terms))
                .thenRun(lease::hold);
    }

    private static TransactionRequest reading(String table, List<ByteString> keys) {
        var request = TransactionRequest.newBuilder().setTable(table);
        keys.forEach(key -> request.addThenOperationsBuilder().getGetBuilder().setKey(key));
        return request.build();
    }

    /** A lease, with what its holder and the observers know. */
    private final class Lease {
        private final String id;

        /** The hash tag of all its keys, if the lease is beside them. */
        private final String tag;

        private final long begunNanos = world.now();

        /** The keys that may have been attached, and are never detached. */
        private final List<ByteString> sent = new ArrayList<>();

        private final List<ByteString> attached = new ArrayList<>();
        private final List<ByteString> detached = new ArrayList<>();

        private boolean isGranted;
        private long aliveUntilNanos;
        private long revokedNanos = NEVER;

        /** A time by which the keys had vanished. */
        private long goneNanos = NEVER;

        /** When the last successful read was sent. */
        private long observedNanos;

        Lease(String id, String tag) {
            this.id = id;
            this.tag = tag;
        }

        void hold() {
            isGranted = true;
            onAlive(begunNanos);
            long endNanos = world.now() + world.random.nextLong(2 * LEASE);
            world.repeat(() -> LEASE / 5, () -> world.now() < endNanos, this::keepAlive);
            world.repeat(
                    () -> world.random.nextLong(LEASE / 3),
                    () -> !isStopped && goneNanos == NEVER && world.now() < endNanos + 3 * LEASE,
                    this::observe);
            for (int i = 0; i < 4; i++) {
                world.within(100, this::attach);
            }
            world.within(100, this::attachAndDetach);
            // These were delayed in the network, and race with the end.
            for (int i = 0; i < 3; i++) {
                world.time.after(endNanos - world.now() + world.random.nextLong(2 * LEASE), this::attach);
            }
            world.time.after(endNanos - world.now() + world.random.nextLong(2 * LEASE), this::keepAlive);
            world.repeat(
                    () -> world.random.nextLong(LEASE / 10),
                    () -> !isStopped && world.now() < endNanos + 5 * LEASE,
                    this::keepAliveIfGone);
            if (world.chance(0.4)) {
                world.time.after(endNanos - world.now(), this::revoke);
            }
        }

        /** A primary that was suspended may still have the lease. */
        private void keepAliveIfGone() {
            if (goneNanos != NEVER && world.hidesSuspensions) {
                keepAlive();
            }
        }

        private void keepAlive() {
            long sentNanos = world.now();
            atAnyNode(node -> node.steps().renewLease(id, "").thenAccept(tenure -> {
                if (tenure.getState() == Tenure.State.HELD) {
                    world.check(sentNanos <= goneNanos, () -> this + " is alive after its keys have vanished");
                    onAlive(sentNanos);
                } else {
                    checkMayEnd(world.now());
                }
            }));
        }

        private void onAlive(long sentNanos) {
            aliveUntilNanos = Math.max(aliveUntilNanos, sentNanos + LEASE);
            checkMayEnd(goneNanos);
        }

        private void checkMayEnd(long nanos) {
            world.check(
                    nanos >= Math.min(aliveUntilNanos, revokedNanos),
                    () -> this + " has ended " + (aliveUntilNanos - nanos) / MILLI + " ms early");
        }

        private void onGone() {
            goneNanos = Math.min(goneNanos, world.now());
            checkMayEnd(goneNanos);
        }

        private void revoke() {
            revokedNanos = world.now();
            atAnyNode(node -> node.steps()
                    .end(LeaseOperation.newBuilder().setId(id).setEnd(LeaseOperation.Ending.REVOKED))
                    .thenRun(() -> {
                        onGone();
                        observe();
                    }));
            world.within(20, this::attach);
        }

        private void attach() {
            var key = keyOf("k" + sent.size());
            sent.add(key);
            long sentNanos = world.now();
            atAnyNode(node -> node.set(key, id).whenComplete((outcome, failure) -> {
                if (failure == null) {
                    world.check(sentNanos <= goneNanos, () -> this + " has taken a key after its end");
                    attached.add(key);
                } else if (ApiException.of(failure).reason() == ErrorReason.LEASE_NOT_FOUND) {
                    checkMayEnd(world.now());
                }
            }));
        }

        private void attachAndDetach() {
            var key = keyOf("detached");
            atAnyNode(node ->
                    node.set(key, id).thenCompose(done -> node.set(key, "")).thenRun(() -> detached.add(key)));
        }

        private ByteString keyOf(String name) {
            return ByteString.copyFromUtf8(name + tag + " of " + this);
        }

        /** Reads all keys in one transaction. */
        void observe() {
            long sentNanos = world.now();
            var expected = List.copyOf(attached);
            var staying = List.copyOf(detached);
            var leased = List.copyOf(sent);
            var read = new ArrayList<>(leased);
            read.addAll(staying);
            var request = reading(TABLE, read).toBuilder();
            request.addComparesBuilder()
                    .setKey(LeaseKeys.of(id))
                    .getConditionBuilder()
                    .setExists(true);
            request.addAllElseOperations(request.getThenOperationsList());
            atAnyNode(node -> node.run(request.build()).thenAccept(response -> {
                var found = read.stream()
                        .filter(key -> response.getResults(read.indexOf(key)).getExisted())
                        .toList();
                world.check(found.containsAll(staying), () -> this + " has deleted a detached key");
                if (response.getSucceeded()) {
                    world.check(found.containsAll(expected), () -> this + " has lost only some of its keys");
                    // A grant that has failed may create the lease's own key too late.
                    world.check(
                            sentNanos <= goneNanos || !isGranted, () -> "the keys of " + this + " have outlived it");
                } else {
                    world.check(leased.stream().noneMatch(found::contains), () -> "a key has outlived " + this);
                    onGone();
                }
                observedNanos = Math.max(observedNanos, sentNanos);
            }));
        }

        @Override
        public String toString() {
            return "lease " + leases.indexOf(this);
        }
    }

    /** A node's side. */
    private final class Node {
        private final ShellLeaseTable table;

        Node(ShellProcess process) {
            table = new ShellLeaseTable(world, process, TABLE);
        }

        LeaseSteps steps() {
            return table.steps();
        }

        void deleteLastKeys() {
            var owner = table.ownerOf(world.random.nextInt(KeyHash.SLOTS)).orElseThrow();
            table.process()
                    .write(Write.toPartition(owner, Operations.deleteRange(LAST_KEYS, null)), LEASE, reply -> {});
        }

        CompletionStage<Outcome> set(ByteString key, String lease) {
            return table.write(Operation.newBuilder()
                    .setSet(SetRequest.newBuilder().setKey(key).setLease(lease)));
        }

        CompletionStage<TransactionResponse> run(TransactionRequest request) {
            return table.write(Operation.newBuilder()
                            .setTransaction(request.toBuilder().clearTable()))
                    .thenApply(Outcome::getTransaction);
        }
    }
}
