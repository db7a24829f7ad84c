package io.aitta.partition.replica;

import static io.aitta.sim.World.MILLI;
import static java.util.concurrent.CompletableFuture.completedFuture;

import com.google.protobuf.ByteString;
import io.aitta.api.leases.Expirations;
import io.aitta.api.leases.LeaseSteps;
import io.aitta.api.leases.LeaseTable;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.leases.LeaseTimers;
import io.aitta.kv.rows.RowLayout;
import io.aitta.proto.record.v1.LeaseAnswer;
import io.aitta.proto.record.v1.LeaseOperation;
import io.aitta.proto.record.v1.LeaseQuery;
import io.aitta.proto.record.v1.MutexOperation;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import java.util.Collections;
import java.util.HashSet;
import java.util.IdentityHashMap;
import java.util.Set;
import java.util.concurrent.CompletionStage;

/** Runs the real {@link Expirations} on each node of a {@link ShellWorld}. The bugs that end something at the wrong time are planted here. */
final class ShellExpirations {
    private static final long INTERVAL = 100 * MILLI;

    private final ShellWorld world;
    private final IdentityHashMap<ShellProcess, Expirations> byProcess = new IdentityHashMap<>();
    private final Set<LeaseTimers> seenTimers = Collections.newSetFromMap(new IdentityHashMap<>());
    private final Set<String> closed = new HashSet<>();
    private boolean isStopped;

    /** Since when no primary has had a timer; {@link Long#MAX_VALUE} while one has. */
    private long idleSinceNanos = Long.MAX_VALUE;

    ShellExpirations(ShellWorld world) {
        this.world = world;
    }

    void begin() {
        world.repeat(() -> INTERVAL, () -> !isStopped, this::tick);
    }

    /** Stops once nothing has been held for a while, and returns whether that is so. */
    boolean stopIfIdle() {
        isStopped |= world.now() - idleSinceNanos > 10 * INTERVAL;
        return isStopped;
    }

    private void tick() {
        idleSinceNanos = Math.min(idleSinceNanos, world.now());
        for (ShellNode node : world.nodes()) {
            if (node.isUp()) {
                ShellProcess process = node.process().orElseThrow();
                if (!process.router.localLeases().isEmpty()) {
                    idleSinceNanos = Long.MAX_VALUE;
                }
                process.virtual.execute(() -> tick(process));
            }
        }
    }

    private void tick(ShellProcess process) {
        var primaries = process.router.localLeases();
        byProcess
                .computeIfAbsent(process, first -> new Expirations(table -> stepsOf(process, table)))
                .tick(primaries);
        primaries.forEach((partition, timers) -> {
            boolean isNew = seenTimers.add(timers);
            if (world.planted == ShellBug.LEASE_ENDS_EARLY
                    || world.planted == ShellBug.SUCCESSOR_SHORTENS_LEASE && isNew) {
                endTooEarly(process, partition);
            }
        });
    }

    private LeaseSteps stepsOf(ShellProcess process, String name) {
        var table = new ShellLeaseTable(world, process, name);
        if (world.planted != ShellBug.FAILED_END_IS_NOT_REPEATED) {
            return table.steps();
        }
        return new LeaseSteps(new LeaseTable() {
            @Override
            public CompletionStage<Outcome> write(Operation.Builder operation) {
                boolean isRepetition = operation.getLease().hasEnd()
                        && !closed.add(operation.getLease().getId());
                return isRepetition ? completedFuture(Outcome.getDefaultInstance()) : table.write(operation);
            }

            @Override
            public CompletionStage<LeaseAnswer> read(LeaseQuery query) {
                return table.read(query);
            }
        });
    }

    /** Frees a lock after half of its lease, or counts a lease from its grant instead of from the takeover. */
    private void endTooEarly(ShellProcess process, PartitionId partition) {
        var steps = stepsOf(process, partition.table());
        SlotRange slots = process.replicas.get(partition).slots();
        var listing = LeaseQuery.Listing.newBuilder()
                .setIsOfMutexes(world.planted == ShellBug.LEASE_ENDS_EARLY)
                .setFrom(ByteString.copyFrom(RowLayout.start(slots.firstBucket(), RowLayout.VALUE)))
                .setLimit(100);
        steps.ask(LeaseQuery.newBuilder()
                        .setSlot(slots.first())
                        .setListing(listing)
                        .build())
                .thenAccept(page -> {
                    page.getLockInfosList().stream()
                            .filter(lock -> lock.getRemainingMillis()
                                    < lock.getHolder().getClaim().getLeaseMillis() / 2)
                            .forEach(lock -> steps.run(
                                    MutexOperation.Step.RELEASE,
                                    lock.getKey(),
                                    LeaseSteps.stored(lock.getHolder().getClaim())));
                    page.getLeaseInfosList().stream()
                            .filter(lease -> world.nowMillis() - lease.getSinceMillis() > lease.getLeaseMillis())
                            .forEach(lease -> steps.end(LeaseOperation.newBuilder()
                                    .setId(lease.getLease())
                                    .setEnd(LeaseOperation.Ending.REVOKED)));
                });
    }
}
