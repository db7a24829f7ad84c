package io.aitta.api.locks;

import static java.util.concurrent.CompletableFuture.completedFuture;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.keys.IdempotencyKey;
import io.aitta.api.leases.LeaseSteps;
import io.aitta.api.leases.RoutedTables;
import io.aitta.common.KeyHash;
import io.aitta.proto.record.v1.LeaseOperation;
import io.aitta.proto.record.v1.LockCommand;
import io.aitta.proto.record.v1.LockPause;
import io.aitta.proto.record.v1.MutexOperation;
import io.aitta.proto.v1.Claim;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.storage.rocksdb.ReplicaStore.Row;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Moves the records that {@code _meta} has when the upgrade is finalized to the rows that replace them. No record changes after that
 * ({@link MetaTable#runUnlessClosed}), and each is deleted only after its row is written, so any node can repeat any step. Thread-safe.
 */
final class RecordMover {
    private static final Logger LOG = LoggerFactory.getLogger(RecordMover.class);
    private static final int AT_ONCE = 500;

    private final RoutedTables tables;
    private final LeaseRecordService service;
    private final MetaTable meta;
    private final AtomicBoolean isMoving = new AtomicBoolean();

    RecordMover(RoutedTables tables, LeaseRecordService service) {
        this.tables = tables;
        this.service = service;
        meta = new MetaTable(tables.partitions());
    }

    /** Completes when the lock has no old record. */
    CompletionStage<?> moveLock(String table, ByteString key) {
        if (!tables.pauses().hasOldRecords()) {
            return completedFuture(null);
        }
        var lock = new LockKeys(table, key);
        return completedFuture(lock.lease().read().build())
                .thenComposeAsync(read -> meta.run(read, RoutedTables.ownCall()), tables.threads())
                .thenCompose(read -> read.getResults(0).getExisted()
                        ? move(lock.lease().key(), read.getResults(0).getValue())
                        : completedFuture(null))
                .exceptionally(failure -> {
                    throw ApiException.of(failure).ofRepeatableRequest().ofOwnDeadline();
                });
    }

    /** Moves all records in the background, unless that has begun already. When none is left, it tells the orchestrator. */
    void moveAll(Supplier<CompletionStage<List<Row>>> records) {
        if (isMoving.compareAndSet(false, true)) {
            completedFuture(records)
                    .thenCompose(Supplier::get)
                    .thenCompose(this::moveAll)
                    .whenComplete((done, failure) -> {
                        isMoving.set(false);
                        if (failure != null) {
                            LOG.debug("Some records of leases and locks are left to a later pass", failure);
                        }
                    });
        }
    }

    private CompletionStage<?> moveAll(List<Row> records) {
        if (records.isEmpty()) {
            return tables.orchestrator()
                    .apply(LockCommand.newBuilder().setOldRecordsAreMoved(true).build(), RoutedTables.ownCall());
        }
        CompletionStage<?> done = completedFuture(null);
        for (List<Row> part : Lists.partition(records, AT_ONCE)) {
            // A table that is down must not hold up the records of the others.
            done = done.handleAsync(
                            (earlier, failure) -> CompletableFuture.allOf(part.stream()
                                    .map(row -> move(
                                                    row.key(),
                                                    ByteString.copyFrom(
                                                            row.value().bytes()))
                                            .toCompletableFuture())
                                    .toArray(CompletableFuture<?>[]::new)),
                            tables.threads())
                    .thenCompose(moved -> moved);
        }
        return done;
    }

    private CompletionStage<?> move(ByteString record, ByteString value) {
        boolean isCount = record.startsWith(LeaseRecord.USED_BYTES) || record.startsWith(LeaseReaper.RECOVERY_AGES);
        var removal = TransactionRequest.newBuilder()
                .addThenOperations(LockKeys.delete(record))
                .build();
        return (isCount ? completedFuture(null) : writeRow(LockKeys.ofLease(record), LockKeys.claimIn(value)))
                .thenCompose(written -> meta.run(removal, RoutedTables.ownCall()));
    }

    private CompletionStage<?> writeRow(LockKeys keys, Claim claim) {
        var steps = tables.steps(keys.table());
        boolean isDropped = tables.routing().now().find(keys.table()) == null;
        if (keys.isOfLease()) {
            var lease = LeaseOperation.newBuilder().setId(claim.getId());
            if (isDropped) {
                return completedFuture(null);
            }
            return KeyLeases.hasEnded(claim)
                    ? steps.end(lease.setEnd(LeaseOperation.Ending.REVOKED))
                    : steps.run(lease.setAdopt(true));
        }
        Call call = RoutedTables.ownCall();
        if (isDropped) {
            var pause = LockPause.newBuilder()
                    .setKeyHash(KeyHash.fingerprintOf(keys.key().toByteArray()))
                    .setClaim(claim.getId())
                    .setMillis((int) claim.getLeaseMillis());
            return tables.orchestrator()
                    .apply(
                            LockCommand.newBuilder()
                                    .setTable(keys.table())
                                    .setPause(pause)
                                    .build(),
                            call);
        }
        // With a request id, a slow node cannot adopt the claim again after its holder has released the lock.
        var adoption = IdempotencyKey.ofRepeatable("adopt " + claim.getId(), "claim", call)
                .addTo(
                        LeaseSteps.operation(MutexOperation.Step.ADOPT, keys.key(), LeaseSteps.stored(claim)),
                        keys.key());
        return steps.table().write(adoption).thenCompose(adopted -> deleteQueue(keys, call));
    }

    /** Its waiters repeat their calls, and so join the new queue. A lock with a very long name has had none. */
    private CompletionStage<?> deleteQueue(LockKeys keys, Call call) {
        return keys.queueKey().size() > tables.validator().limits().maxKeyBytes()
                ? completedFuture(null)
                : service.run(
                        keys.transaction()
                                .addThenOperations(LockKeys.delete(keys.queueKey()))
                                .build(),
                        call);
    }
}
