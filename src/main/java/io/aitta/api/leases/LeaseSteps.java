package io.aitta.api.leases;

import static java.util.concurrent.CompletableFuture.completedFuture;

import com.google.common.collect.Iterables;
import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.kv.KeySlots;
import io.aitta.kv.rows.LeaseIds;
import io.aitta.proto.record.v1.LeaseAnswer;
import io.aitta.proto.record.v1.LeaseOperation;
import io.aitta.proto.record.v1.LeaseOutcome;
import io.aitta.proto.record.v1.LeaseQuery;
import io.aitta.proto.record.v1.MutexOperation;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.StoredClaim;
import io.aitta.proto.record.v1.Tenure;
import io.aitta.proto.record.v1.Tenure.State;
import io.aitta.proto.v1.Claim;
import io.aitta.proto.v1.ClaimInfo;
import io.aitta.proto.v1.ErrorReason;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import java.util.function.Predicate;

/** What takes more than one request to a partition: renewals, and the end of a lease. Deterministic, and as thread-safe as its table. */
public record LeaseSteps(LeaseTable table) {
    /** If the keys of a lease are too large for one operation, the next one deletes this many times fewer. */
    private static final int SHRINK_FACTOR = 16;

    public CompletionStage<LeaseOutcome> run(LeaseOperation.Builder lease) {
        return table.write(Operation.newBuilder().setLease(lease)).thenApply(Outcome::getLease);
    }

    public CompletionStage<Tenure> run(MutexOperation.Step step, ByteString key, StoredClaim claim) {
        return table.write(operation(step, key, claim)).thenApply(Outcome::getMutex);
    }

    public static Operation.Builder operation(MutexOperation.Step step, ByteString key, StoredClaim claim) {
        return Operation.newBuilder()
                .setMutex(MutexOperation.newBuilder().setStep(step).setKey(key).setClaim(claim));
    }

    public static StoredClaim stored(Claim claim) {
        return StoredClaim.newBuilder()
                .setInfo(ClaimInfo.newBuilder().setClaim(claim))
                .build();
    }

    // ---- reads and renewals ----------------------------------------------------------------------------------------

    /** Runs a query, and the writes that it turns out to need. No result is {@code NEEDS_WRITE}. */
    public CompletionStage<LeaseAnswer> ask(LeaseQuery query) {
        return table.read(query)
                .thenCompose(answer -> answer.getIsUntimed() ? askAfterWrite(query) : completedFuture(answer))
                .thenCompose(answer -> removeAges(query, answer));
    }

    /** A new primary gets its timers with its first write. This one changes nothing. */
    private CompletionStage<LeaseAnswer> askAfterWrite(LeaseQuery query) {
        var check = LeaseOperation.newBuilder()
                .setId(LeaseIds.of(query.getSlot(), 0))
                .setEnd(LeaseOperation.Ending.IF_OVER);
        return run(check).thenCompose(written -> table.read(query)).thenApply(answer -> {
            if (answer.getIsUntimed()) {
                throw ApiException.of(
                        ErrorReason.NO_PRIMARY, "the partition has changed its primary just now; try again");
            }
            return answer;
        });
    }

    private CompletionStage<LeaseAnswer> removeAges(LeaseQuery query, LeaseAnswer answer) {
        Predicate<Tenure> needsWrite = tenure -> tenure.getState() == State.NEEDS_WRITE;
        if (!Iterables.any(Iterables.concat(answer.getLeasesList(), answer.getClaimsList()), needsWrite::test)) {
            return completedFuture(answer);
        }
        var results = new ArrayList<CompletableFuture<Tenure>>();
        for (int i = 0; i < answer.getLeasesCount(); i++) {
            var renewal = LeaseOperation.newBuilder().setId(query.getLeases(i)).setRenew(true);
            results.add(
                    needsWrite.test(answer.getLeases(i))
                            ? run(renewal).thenApply(LeaseOutcome::getTenure).toCompletableFuture()
                            : completedFuture(answer.getLeases(i)));
        }
        for (int i = 0; i < answer.getClaimsCount(); i++) {
            var asked = query.getClaims(i);
            results.add(
                    needsWrite.test(answer.getClaims(i))
                            ? run(MutexOperation.Step.RENEW, asked.getKey(), stored(asked.getClaim()))
                                    .toCompletableFuture()
                            : completedFuture(answer.getClaims(i)));
        }
        return CompletableFuture.allOf(results.toArray(CompletableFuture<?>[]::new))
                .handle((done, failure) -> {
                    if (failure != null && results.size() == 1) {
                        throw ApiException.of(failure);
                    }
                    // A write that has failed leaves only its own result unknown.
                    var tenures = Lists.transform(
                            results,
                            result -> result.isCompletedExceptionally() ? Tenure.getDefaultInstance() : result.join());
                    return answer.toBuilder()
                            .clearLeases()
                            .addAllLeases(tenures.subList(0, answer.getLeasesCount()))
                            .clearClaims()
                            .addAllClaims(tenures.subList(answer.getLeasesCount(), tenures.size()))
                            .build();
                });
    }

    /** The result is HELD, GONE or FOREIGN. */
    public CompletionStage<Tenure> renewLease(String id, String user) {
        var query = LeaseQuery.newBuilder()
                .setSlot(LeaseIds.slotOf(id))
                .addLeases(id)
                .setUser(user);
        return ask(query.build()).thenApply(answer -> known(answer.getLeases(0)));
    }

    /** The result is HELD or GONE. */
    public CompletionStage<Tenure> renewClaim(ByteString key, Claim claim) {
        var query = LeaseQuery.newBuilder()
                .setSlot(KeySlots.slotOf(key))
                .addClaims(LeaseQuery.Claim.newBuilder().setKey(key).setClaim(claim));
        return ask(query.build()).thenApply(answer -> known(answer.getClaims(0)));
    }

    private static Tenure known(Tenure tenure) {
        if (tenure.getState() == State.UNKNOWN) {
            throw ApiException.of(ErrorReason.NO_PRIMARY, "the primary cannot renew it just now; try again");
        }
        return tenure;
    }

    // ---- the end of a lease ----------------------------------------------------------------------------------------

    /**
     * Completes when the lease's keys are gone, or if the operation has left the lease alone.
     *
     * @return false if the lease is another user's
     */
    public CompletionStage<Boolean> end(LeaseOperation.Builder ending) {
        return run(ending)
                .exceptionallyCompose(failure -> isTooMuch(failure)
                        ? run(ending.clone().setOnlyCloses(true))
                        : CompletableFuture.failedFuture(failure))
                .thenCompose(closed -> deleteKeys(this::run, ending.getId(), closed)
                        .thenApply(deleted -> closed.getTenure().getState() != State.FOREIGN));
    }

    private static boolean isTooMuch(Throwable failure) {
        ErrorReason reason = ApiException.of(failure).reason();
        return reason == ErrorReason.REQUEST_TOO_LARGE || reason == ErrorReason.REQUEST_TOO_SLOW;
    }

    /** Deletes the keys and the row of a lease, if an outcome says that it is closed. */
    public static CompletionStage<Void> deleteKeys(
            Function<LeaseOperation.Builder, CompletionStage<LeaseOutcome>> run, String id, LeaseOutcome closed) {
        return closed.getVersion() == 0
                ? completedFuture(null)
                : new Deletion(run, id, closed.getVersion()).delete(closed.getKeysList(), closed.getKeysCount());
    }

    private record Deletion(
            Function<LeaseOperation.Builder, CompletionStage<LeaseOutcome>> run, String id, long version) {
        /**
         * Deletes all keys at once if that is possible. It may not be, as when their values have grown since they were attached. They are
         * then deleted in parts, rather than never.
         */
        CompletionStage<Void> delete(List<ByteString> rest, int limit) {
            int count = Math.min(limit, rest.size());
            var deletion = LeaseOperation.Deletion.newBuilder()
                    .addAllKeys(rest.subList(0, count))
                    .setVersion(version)
                    .setIsLast(count == rest.size());
            return run.apply(LeaseOperation.newBuilder().setId(id).setDelete(deletion))
                    .<CompletionStage<Void>>handle((outcome, failure) -> {
                        if (failure != null) {
                            if (!isTooMuch(failure) || count <= 1) {
                                throw ApiException.of(failure);
                            }
                            return delete(rest, Math.ceilDiv(count, SHRINK_FACTOR));
                        } else if (outcome.getVersion() == 0) {
                            return completedFuture(null);
                        } else if (outcome.getVersion() != version || deletion.getIsLast()) {
                            throw ApiException.of(
                                    ErrorReason.OVERLOADED,
                                    "the table was restored while the lease was ending; try again");
                        }
                        return delete(rest.subList(count, rest.size()), limit);
                    })
                    .thenCompose(next -> next);
        }
    }
}
