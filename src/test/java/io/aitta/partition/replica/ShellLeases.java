package io.aitta.partition.replica;

import static io.aitta.sim.World.MILLI;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.keys.LeaseId;
import io.aitta.api.locks.KeyLeases;
import io.aitta.api.locks.LeaseReaper;
import io.aitta.api.locks.Leases;
import io.aitta.api.locks.LockKeys;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.Commands;
import io.aitta.kv.KeySlots;
import io.aitta.kv.Operations;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.kv.types.Value;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.LeaseOperation;
import io.aitta.proto.record.v1.LeaseOutcome;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.SetRequest;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.proto.v1.TransactionResponse;
import io.aitta.proto.v1.TransactionResult;
import io.aitta.redis.DataCommands;
import io.aitta.storage.rocksdb.ReplicaStore.Row;
import java.util.ArrayList;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;

/**
 * Clients of a {@link ShellWorld} that hold leases of keys, through the real {@link KeyLeases} and {@link LeaseReaper} of any node. They
 * attach keys in any partitions, also too late, detach some, and then revoke their leases or crash. By the true time:
 *
 * <ul>
 *   <li>no key vanishes before a revocation, or within a lease of a keep-alive that has succeeded
 *   <li>the keys of a lease vanish together, and after that no keep-alive succeeds and no key can be attached
 *   <li>a detached key stays
 *   <li>in the end, no lease has left a key or a record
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
    private final IdentityHashMap<ShellProcess, LeaseReaper> reapers = new IdentityHashMap<>();

    private boolean takesLeases = true;
    private boolean isStopped;
    private long lastWriteNanos;

    /** When the last read was sent that has found no lease record. */
    private long noRecordsNanos;

    ShellLeases(ShellWorld world) {
        this.world = world;
    }

    void begin() {
        world.repeat(() -> LEASE / 10, () -> !isStopped, () -> atAnyNode(Node::reap));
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
        world.await("all lease records are gone", limitNanos, () -> noRecordsNanos > lastWriteNanos + 3 * LEASE);
        isStopped = true;
        for (Lease lease : leases) {
            lease.goneNanos = Math.min(lease.goneNanos, noRecordsNanos);
            lease.observe();
        }
        world.await(
                "all keys are read",
                limitNanos,
                () -> leases.stream().allMatch(lease -> lease.observedNanos >= noRecordsNanos));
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
        var lease = new Lease(LeaseId.of(leases.size(), LEASE_MILLIS, ""));
        leases.add(lease);
        lastWriteNanos = world.now();
        new KeyLeases(node).grant(lease.keys, _ -> {}).thenAccept(isAlive -> {
            if (isAlive) {
                lease.hold();
            }
        });
    }

    private static TransactionRequest reading(String table, List<ByteString> keys) {
        var request = TransactionRequest.newBuilder().setTable(table);
        keys.forEach(key -> request.addThenOperationsBuilder().getGetBuilder().setKey(key));
        return request.build();
    }

    /** A lease, with what its holder and the observers know. */
    private final class Lease {
        private final LeaseId id;
        private final LockKeys keys;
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

        Lease(LeaseId id) {
            this.id = id;
            keys = KeyLeases.keysOf(TABLE, id);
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
            if (world.chance(0.4)) {
                world.time.after(endNanos - world.now(), this::revoke);
            }
        }

        private void keepAlive() {
            long sentNanos = world.now();
            atAnyNode(node -> new KeyLeases(node).keepAlive(keys).thenAccept(isAlive -> {
                if (isAlive) {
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
            atAnyNode(node -> new KeyLeases(node).revoke(keys).thenRun(() -> {
                onGone();
                observe();
            }));
            world.within(20, this::attach);
        }

        private void attach() {
            var key = keyOf("k" + sent.size());
            sent.add(key);
            long sentNanos = world.now();
            atAnyNode(node -> node.set(key, id.text()).whenComplete((outcome, failure) -> {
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
            atAnyNode(node -> node.set(key, id.text())
                    .thenCompose(done -> node.set(key, ""))
                    .thenRun(() -> detached.add(key)));
        }

        private ByteString keyOf(String name) {
            return ByteString.copyFromUtf8(name + " of " + this);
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
                    .setKey(keys.key())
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

    /** A node's side. If its process ends, the stages never complete. The bugs of leases are planted here. */
    private final class Node implements KeyLeases.Environment {
        private final ShellProcess process;

        Node(ShellProcess process) {
            this.process = process;
        }

        void reap() {
            var records = leases.stream().map(lease -> lease.keys.lease().key()).toList();
            if (records.isEmpty()) {
                return;
            }
            long sentNanos = world.now();
            run(reading(PartitionId.META.table(), records)).thenAccept(read -> {
                var rows = new ArrayList<Row>();
                for (int i = 0; i < records.size(); i++) {
                    TransactionResult found = read.getResults(i);
                    if (found.getExisted()) {
                        rows.add(new Row(
                                records.get(i), new Value(found.getValue().toByteArray(), found.getVersion(), 0)));
                    }
                }
                noRecordsNanos = rows.isEmpty() ? Math.max(noRecordsNanos, sentNanos) : noRecordsNanos;
                long nanos = process.deadline(0) * (world.planted == ShellBug.KEYS_VANISH_EARLY ? 3 : 1);
                reapers.computeIfAbsent(process, first -> new LeaseReaper())
                        .reap(rows, nanos, 0, new Leases(this::run), new KeyLeases(this));
            });
        }

        void deleteLastKeys() {
            var owner = world.node(process.id).ownerOf(LeaseKeys.SPAN.from().toStringUtf8());
            process.write(Write.toPartition(owner, Operations.deleteRange(LAST_KEYS, null)), LEASE, reply -> {});
        }

        CompletionStage<Outcome> set(ByteString key, String lease) {
            lastWriteNanos = world.now();
            return send(Operation.newBuilder()
                    .setSet(SetRequest.newBuilder().setKey(key).setLease(lease)));
        }

        @Override
        public CompletionStage<TransactionResponse> run(TransactionRequest request) {
            var operation =
                    Operation.newBuilder().setTransaction(request.toBuilder().clearTable());
            return (request.getTable().equals(TABLE)
                            ? send(operation)
                            : send(Write.toPartition(PartitionId.META, encode(operation))))
                    .thenApply(Outcome::getTransaction);
        }

        @Override
        public CompletionStage<LeaseOutcome> run(String table, LeaseOperation lease) {
            var done = send(Operation.newBuilder().setLease(lease)).thenApply(Outcome::getLease);
            if (lease.hasCreate()) {
                return done;
            } else if (world.planted == ShellBug.FAILED_END_IS_NOT_REPEATED) {
                return done.exceptionally(failure -> LeaseOutcome.getDefaultInstance());
            } else if (world.planted == ShellBug.ENDED_LEASE_TAKES_KEYS && lease.hasDelete()) {
                return done.thenCompose(deleted ->
                        run(table, lease.toBuilder().setCreate(true).build()).thenApply(created -> deleted));
            }
            return done;
        }

        @Override
        public int recoveries() {
            return 0;
        }

        private CompletionStage<Outcome> send(Operation.Builder operation) {
            SlotRange slots = KeySlots.of(Operations.keysOf(operation.build(), DataCommands.TABLE));
            return send(Write.toKeys(world.node(process.id).ownerOf(""), slots, encode(operation)));
        }

        private static byte[] encode(Operation.Builder operation) {
            return Operations.encode(operation.setTable(Commands.TABLE), null);
        }

        private CompletionStage<Outcome> send(Write write) {
            var response = new CompletableFuture<Outcome>();
            process.write(
                    write,
                    LEASE,
                    reply -> process.virtual.execute(() -> {
                        if (!(reply instanceof WriteReply.Done done)) {
                            response.completeExceptionally(ApiException.of(ErrorReason.NO_PRIMARY, "simulated"));
                        } else if (done.decode().hasRejected()) {
                            response.completeExceptionally(
                                    ApiException.rejectedByReplica(done.decode().getRejected()));
                        } else {
                            response.complete(done.decode());
                        }
                    }));
            return response;
        }
    }
}
