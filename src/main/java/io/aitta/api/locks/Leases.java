package io.aitta.api.locks;

import static java.util.concurrent.CompletableFuture.completedFuture;

import io.aitta.proto.v1.Claim;
import io.aitta.proto.v1.RenewResponse;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.proto.v1.TransactionResponse;
import io.aitta.proto.v1.TransactionResult;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;

/**
 * Renews and releases locks. A lock's key and its lease record are in different tables, so no transaction can change both. Instead,
 * the record is always changed first. A failure in between leaves either a record that ends with its lease, or a claim that counts for nothing.
 *
 * @param run runs a transaction in its table, which may be {@code _meta}
 */
public record Leases(Function<TransactionRequest, CompletionStage<TransactionResponse>> run) {
    public CompletionStage<RenewResponse> renew(LockKeys keys, Claim claim) {
        return renewRecord(keys, claim)
                .thenCompose(isRenewed -> isRenewed
                        ? run.apply(keys.renewal(claim))
                        : completedFuture(TransactionResponse.getDefaultInstance()))
                .thenApply(renewed -> RenewResponse.newBuilder()
                        .setHeld(renewed.getSucceeded())
                        .setToken(renewed.getVersion())
                        .build());
    }

    /** The key is read first, so that the renewals of a holder whose key is gone do not keep the others waiting. */
    private CompletionStage<Boolean> renewRecord(LockKeys keys, Claim claim) {
        return run.apply(keys.read().addCompares(keys.isHeldBy(claim)).build()).thenCompose(read -> {
            if (!read.getSucceeded()) {
                return completedFuture(false);
            }
            return succeeds(keys.lease().renewal(claim))
                    .thenCompose(isRenewed -> isRenewed || LockKeys.needsLease(read.getResults(0))
                            ? completedFuture(isRenewed)
                            : createRecord(keys, claim));
        });
    }

    /** For a lock that was granted before cluster version 7. */
    private CompletionStage<Boolean> createRecord(LockKeys keys, Claim claim) {
        return succeeds(new LeaseRecord(keys)
                .replace(0, Optional.empty(), Optional.of(claim))
                .build());
    }

    public CompletionStage<?> release(LockKeys keys, Claim claim) {
        return succeeds(new LeaseRecord(keys).release(claim).build())
                .thenCompose(hadRecord -> run.apply(keys.release(claim)));
    }

    /**
     * The claim in a lock's key, unless its lease is over, as after a restore that has brought it back.
     *
     * @param read the lock's key
     */
    CompletionStage<Optional<Claim>> holderIn(LockKeys keys, TransactionResult read) {
        Optional<Claim> claim = LockKeys.claimIn(read);
        if (claim.isEmpty() || !LockKeys.needsLease(read)) {
            return completedFuture(claim);
        }
        var lease = keys.lease();
        return succeeds(lease.read().addCompares(lease.isHeldBy(claim.get())).build())
                .thenApply(hasRecord -> hasRecord ? claim : Optional.empty());
    }

    /** Frees a lock whose record has had this version for a whole lease. */
    CompletionStage<?> expire(LockKeys keys, Claim claim, long version) {
        // The key's version is read first, because the same claim may be granted again as soon as its record is gone.
        return run.apply(keys.read().addCompares(keys.isHeldBy(claim)).build())
                // The record must go even if its table has been dropped.
                .exceptionally(unreadable -> TransactionResponse.getDefaultInstance())
                .thenCompose(read -> succeeds(
                                new LeaseRecord(keys).remove(version, claim).build())
                        .thenCompose(
                                isRemoved -> isRemoved && read.getSucceeded() && LockKeys.needsLease(read.getResults(0))
                                        ? succeeds(
                                                keys.removal(read.getResults(0).getVersion())
                                                        .build())
                                        : completedFuture(false)));
    }

    private CompletionStage<Boolean> succeeds(TransactionRequest request) {
        return run.apply(request).thenApply(TransactionResponse::getSucceeded);
    }
}
