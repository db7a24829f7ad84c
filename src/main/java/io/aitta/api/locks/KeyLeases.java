package io.aitta.api.locks;

import static java.util.concurrent.CompletableFuture.completedFuture;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.keys.LeaseId;
import io.aitta.api.leases.LeaseSteps;
import io.aitta.common.PartitionId;
import io.aitta.kv.rows.LeaseIds;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.proto.record.v1.LeaseOperation;
import io.aitta.proto.record.v1.LeaseOutcome;
import io.aitta.proto.v1.Claim;
import io.aitta.proto.v1.Compare;
import io.aitta.proto.v1.Condition;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.proto.v1.TransactionResponse;
import io.aitta.proto.v1.TransactionResult;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.LongConsumer;

/**
 * Grants, renews and ends the leases of keys. Like a lock, such a lease has a key in its table, and a {@link LeaseRecord} in
 * {@code _meta} that measures its time. No transaction can change both, so a lease ends in four steps, which any node can continue:
 *
 * <ol>
 *   <li>The record is marked as ended. From then on, every keep-alive fails.
 *   <li>The list of its keys is closed and read ({@link LeaseMembers}). From then on, no key can be attached.
 *   <li>One operation deletes those keys, and the lease's own key.
 *   <li>The record is removed, unless it has changed since the first step: see {@link #adopt}.
 * </ol>
 *
 * <p>Deterministic, and as thread-safe as its environment. Stages fail with {@link ApiException}.
 */
public record KeyLeases(Environment environment) {
    /** The holder in the record of a lease that has ended. The record of a live one has none. */
    private static final String ENDED = "ended";

    /** The tables of the cluster. */
    public interface Environment {
        /** Runs a transaction in its table, which may be {@code _meta}. */
        CompletionStage<TransactionResponse> run(TransactionRequest request);

        CompletionStage<LeaseOutcome> run(String table, LeaseOperation operation);

        /** How often {@code _meta} has been recovered by force. */
        int recoveries();
    }

    public static LockKeys keysOf(String table, LeaseId id) {
        return new LockKeys(table, LeaseKeys.of(id.text()));
    }

    private static Claim alive(LockKeys keys) {
        var id = new LeaseId(LeaseKeys.idIn(keys.key()));
        return Claim.newBuilder()
                .setId(id.text())
                .setLeaseMillis(LeaseIds.millisOfOld(id.text()))
                .build();
    }

    private static Claim ended(LockKeys keys) {
        return alive(keys).toBuilder().setHolder(ENDED).build();
    }

    static boolean hasEnded(Claim claim) {
        return claim.getHolder().equals(ENDED);
    }

    /**
     * Creates a lease, or extends the one that another attempt of the same request has created. The record comes first, so that a
     * grant which fails halfway is cleaned up.
     *
     * @param onUnshared gets each version of the record that no other attempt can rely on, for {@link #withdraw}
     * @return false if the lease has ended
     */
    public CompletionStage<Boolean> grant(LockKeys keys, LongConsumer onUnshared) {
        var record = new LeaseRecord(keys);
        return run(record.read(0))
                .thenCompose(read -> {
                    if (!read.getResults(0).getExisted()
                            && LeaseRecord.numberIn(read.getResults(1).getValue()) >= LeaseRecord.MAX_TABLE_BYTES) {
                        throw ApiException.of(
                                ErrorReason.LEASE_LIMIT,
                                "table '" + keys.table()
                                        + "' has too many leases and locks; revoke some, attach more keys"
                                        + " to each lease, or use another table");
                    }
                    return run(record.replace(0, Optional.empty(), Optional.of(alive(keys))));
                })
                .thenCompose(written -> {
                    if (written.getSucceeded()) {
                        onUnshared.accept(written.getVersion());
                    }
                    return environment
                            .run(keys.table(), operationOn(keys).setCreate(true).build())
                            // If that write was slow, the lease may have ended before it. Nothing would delete its keys
                            // then.
                            .thenCompose(created -> exists(keys))
                            .thenCompose(exists ->
                                    exists ? renewGranted(keys, written, onUnshared) : completedFuture(false));
                })
                .thenCompose(isAlive ->
                        isAlive ? completedFuture(true) : revoke(keys).thenApply(revoked -> false));
    }

    private CompletionStage<Boolean> renewGranted(LockKeys keys, TransactionResponse written, LongConsumer onUnshared) {
        if (!written.getSucceeded()) {
            return renewRecord(keys);
        }
        var ifUnchanged = keys.lease().renewal(alive(keys)).toBuilder()
                .addCompares(LockKeys.hasVersion(keys.lease().key(), written.getVersion()));
        return run(ifUnchanged).thenCompose(renewed -> {
            if (!renewed.getSucceeded()) {
                return renewRecord(keys);
            }
            onUnshared.accept(renewed.getVersion());
            return completedFuture(true);
        });
    }

    /**
     * Ends a lease whose grant has reached no client, unless its record has changed since this version. Another attempt of the same
     * request has then renewed it, and may have delivered it.
     */
    CompletionStage<?> withdraw(LockKeys keys, long version) {
        return expire(keys, alive(keys), version, environment.recoveries(), false);
    }

    /** Returns whether the lease is alive. It also needs its key, which a drop or a restore may have taken away. */
    public CompletionStage<Boolean> keepAlive(LockKeys keys) {
        return exists(keys).thenCompose(exists -> exists ? renewRecord(keys) : completedFuture(false));
    }

    private CompletionStage<Boolean> exists(LockKeys keys) {
        var exists = Compare.newBuilder()
                .setKey(keys.key())
                .setCondition(Condition.newBuilder().setExists(true));
        return run(keys.transaction().addCompares(exists)).thenApply(TransactionResponse::getSucceeded);
    }

    private CompletionStage<Boolean> renewRecord(LockKeys keys) {
        return environment.run(keys.lease().renewal(alive(keys))).thenApply(TransactionResponse::getSucceeded);
    }

    /** Completes when the lease's keys are gone. */
    public CompletionStage<?> revoke(LockKeys keys) {
        var read = LockKeys.get(keys.lease().key());
        var mark = new LeaseRecord(keys)
                .change(Optional.of(alive(keys)), Optional.of(ended(keys)))
                .addThenOperations(read)
                .addElseOperations(read);
        return run(mark)
                .thenCompose(marked -> finish(
                        keys, marked.getResults(marked.getResultsCount() - 1).getVersion()));
    }

    /**
     * Ends a lease whose record has had this version for long enough.
     *
     * @param recoveries those of {@code _meta} when that was decided. A later one may have lost a keep-alive, so the keys then stay
     *     until the holder has had the time to notice
     * @param knowsTable whether the table has been dropped if this node does not have it
     */
    CompletionStage<?> expire(LockKeys keys, Claim claim, long version, int recoveries, boolean knowsTable) {
        if (hasEnded(claim)) {
            return finish(keys, version)
                    .exceptionallyCompose(
                            failure -> knowsTable && ApiException.of(failure).reason() == ErrorReason.TABLE_NOT_FOUND
                                    ? removeRecord(keys, version)
                                    : CompletableFuture.failedFuture(failure));
        }
        return run(new LeaseRecord(keys).replace(version, Optional.of(claim), Optional.of(ended(keys))))
                .thenCompose(marked -> marked.getSucceeded() && environment.recoveries() == recoveries
                        ? finish(keys, marked.getVersion())
                        : completedFuture(null));
    }

    /** @param version that of the marked record; 0 if there is no record */
    private CompletionStage<TransactionResponse> finish(LockKeys keys, long version) {
        return deleteKeys(keys).thenCompose(deleted -> removeRecord(keys, version));
    }

    private CompletionStage<TransactionResponse> removeRecord(LockKeys keys, long version) {
        return run(new LeaseRecord(keys).remove(version, ended(keys)));
    }

    private CompletionStage<Void> deleteKeys(LockKeys keys) {
        return environment
                .run(keys.table(), operationOn(keys).setClose(true).build())
                .thenCompose(closed -> LeaseSteps.deleteKeys(
                        step -> environment.run(keys.table(), step.build()), LeaseKeys.idIn(keys.key()), closed));
    }

    /**
     * Gives each lease that is not alive a newly marked record, so that a {@link LeaseReaper} deletes its keys. A restore or a forced
     * recovery can bring back a lease that has ended, or lose its record. A record that is marked already gets a new version, because
     * whoever is about to remove it may have deleted the keys before the restore.
     *
     * @param found keys of leases in the table; at least one
     * @return whether that has succeeded for all of them
     */
    public CompletionStage<Boolean> adopt(String table, List<ByteString> found) {
        var leases = found.stream().map(key -> new LockKeys(table, key)).toList();
        var reads = TransactionRequest.newBuilder().setTable(PartitionId.META.table());
        leases.forEach(keys -> reads.addThenOperations(LockKeys.get(keys.lease().key())));
        return run(reads).thenCompose(read -> {
            var marks = new ArrayList<CompletableFuture<TransactionResponse>>();
            for (int i = 0; i < leases.size(); i++) {
                LockKeys keys = leases.get(i);
                TransactionResult record = read.getResults(i);
                Optional<Claim> claim = LockKeys.claimIn(record);
                if (claim.map(KeyLeases::hasEnded).orElse(true)) {
                    marks.add(run(new LeaseRecord(keys).replace(record.getVersion(), claim, Optional.of(ended(keys))))
                            .toCompletableFuture());
                }
            }
            return CompletableFuture.allOf(marks.toArray(CompletableFuture<?>[]::new))
                    .thenApply(
                            done -> marks.stream().allMatch(mark -> mark.join().getSucceeded()));
        });
    }

    private static LeaseOperation.Builder operationOn(LockKeys keys) {
        return LeaseOperation.newBuilder().setId(LeaseKeys.idIn(keys.key()));
    }

    private CompletionStage<TransactionResponse> run(TransactionRequest.Builder request) {
        return environment.run(request.build());
    }
}
