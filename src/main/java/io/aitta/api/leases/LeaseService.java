package io.aitta.api.leases;

import static java.util.concurrent.CompletableFuture.completedFuture;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.keys.IdempotencyKey;
import io.aitta.api.keys.LeaseId;
import io.aitta.common.KeyHash;
import io.aitta.kv.KeySlots;
import io.aitta.kv.rows.LeaseIds;
import io.aitta.proto.record.v1.LeaseOperation;
import io.aitta.proto.record.v1.LeaseOperation.Ending;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.StoredLease;
import io.aitta.proto.record.v1.Tenure.State;
import io.aitta.proto.v1.DescribeLeaseRequest;
import io.aitta.proto.v1.DescribeLeaseResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.GrantLeaseRequest;
import io.aitta.proto.v1.GrantLeaseResponse;
import io.aitta.proto.v1.KeepAliveRequest;
import io.aitta.proto.v1.KeepAliveResponse;
import io.aitta.proto.v1.ListLeasesRequest;
import io.aitta.proto.v1.ListLeasesResponse;
import io.aitta.proto.v1.RevokeLeaseRequest;
import io.aitta.proto.v1.RevokeLeaseResponse;
import java.security.SecureRandom;
import java.util.concurrent.CompletionStage;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Serves the lease methods of {@code Kv} for one call. Its methods throw {@link ApiException}, or fail their results with one. */
public record LeaseService(RoutedTables tables, Call call) {
    public static final long MIN_MILLIS = 1_000;
    public static final long MAX_MILLIS = 86_400_000;

    private static final Logger LOG = LoggerFactory.getLogger(LeaseService.class);
    private static final int MAX_HOLDER_BYTES = 256;

    /** How many leases a request id names. A later one is granted only when the earlier ones have ended. */
    private static final int LEASES_OF_REQUEST = 4;

    private static final SecureRandom RANDOM = new SecureRandom();

    public static boolean isDuration(long millis) {
        return millis >= MIN_MILLIS && millis <= MAX_MILLIS;
    }

    /** @throws ApiException if the request is invalid */
    public static void check(GrantLeaseRequest request) {
        if (!isDuration(request.getLeaseMillis())) {
            throw ApiException.inField(
                    ErrorReason.BAD_LEASE, "lease_millis", "a lease must last between one second and one day");
        } else if (request.getHolderBytes().size() > MAX_HOLDER_BYTES) {
            throw ApiException.inField(
                    ErrorReason.BAD_LEASE, "holder", "a lease's holder has at most " + MAX_HOLDER_BYTES + " bytes");
        }
    }

    public CompletionStage<GrantLeaseResponse> grant(GrantLeaseRequest request) {
        tables.check(request.getTable());
        check(request);
        var key = IdempotencyKey.ofRepeatable(request.getRequestId(), "request_id", call);
        return grant(request, key, 0)
                .thenApply(id -> GrantLeaseResponse.newBuilder().setLease(id).build());
    }

    /**
     * The partition remembers which lease a request id has got. So a late attempt cannot bring back one that has ended, whose holder would
     * then renew it and miss the loss of its keys. All attempts of a request choose the same slot, and so find that memory.
     *
     * @param ended how many of the request's leases have ended
     */
    private CompletionStage<String> grant(GrantLeaseRequest request, IdempotencyKey key, int ended) {
        if (ended > LEASES_OF_REQUEST) {
            throw ApiException.of(ErrorReason.OVERLOADED, "the lease ended while it was being granted; try again");
        }
        int slot = request.getBeside().isEmpty()
                ? key.hash(0).map(KeySlots::slotOf).orElseGet(() -> RANDOM.nextInt(KeyHash.SLOTS))
                : KeySlots.slotOf(request.getBeside());
        String id = LeaseIds.of(slot, RANDOM.nextLong());
        var terms = StoredLease.newBuilder()
                .setLeaseMillis((int) request.getLeaseMillis())
                .setOwner(call.owner())
                .setHolder(request.getHolder());
        var operation = Operation.newBuilder()
                .setLease(LeaseOperation.newBuilder().setId(id).setGrant(terms));
        if (ended < LEASES_OF_REQUEST) {
            key.addTo(operation, ByteString.copyFromUtf8(ended + " " + request.getLeaseMillis()));
        }
        var steps = tables.steps(request.getTable(), call);
        return steps.table().write(operation).thenCompose(outcome -> {
            String granted = outcome.getLease().getGranted();
            if (granted.equals(id)) {
                call.context().ifAbandoned(() -> withdraw(request.getTable(), id));
                return completedFuture(id);
            } else if (granted.isEmpty()) {
                return grant(request, key, ended + 1);
            }
            return steps.renewLease(granted, call.context().user())
                    .thenCompose(tenure -> tenure.getState() == State.HELD
                            ? completedFuture(granted)
                            : grant(request, key, ended + 1));
        });
    }

    /** Ends a lease whose grant has reached no client, unless another attempt has renewed it. If this fails, the lease runs out. */
    private void withdraw(String table, String id) {
        tables.steps(table)
                .end(LeaseOperation.newBuilder().setId(id).setEnd(Ending.IF_FRESH))
                .exceptionally(failure -> {
                    LOG.debug("An abandoned lease of table {} is left to run out", table, failure);
                    return false;
                });
    }

    public CompletionStage<KeepAliveResponse> keepAlive(KeepAliveRequest request) {
        tables.check(request.getTable());
        return tables.steps(request.getTable(), call)
                .renewLease(
                        LeaseId.parse(request.getLease(), "lease")
                                .requireOf(call.context().user()),
                        call.context().user())
                .thenApply(tenure -> switch (tenure.getState()) {
                    case HELD ->
                        KeepAliveResponse.newBuilder()
                                .setAlive(true)
                                .setLeaseMillis(tenure.getMillis())
                                .build();
                    case FOREIGN -> throw LeaseId.ofAnotherUser();
                    default -> KeepAliveResponse.getDefaultInstance();
                });
    }

    public CompletionStage<RevokeLeaseResponse> revoke(RevokeLeaseRequest request) {
        tables.check(request.getTable());
        String user = call.context().user();
        return end(
                request,
                LeaseOperation.newBuilder()
                        .setId(LeaseId.parse(request.getLease(), "lease").requireOf(user))
                        .setUser(user));
    }

    /** For an administrator. */
    public CompletionStage<RevokeLeaseResponse> end(RevokeLeaseRequest request) {
        tables.requireTimers(request.getTable(), "EndLease");
        return end(
                request,
                LeaseOperation.newBuilder()
                        .setId(LeaseId.parse(request.getLease(), "lease").text()));
    }

    private CompletionStage<RevokeLeaseResponse> end(RevokeLeaseRequest request, LeaseOperation.Builder lease) {
        return tables.steps(request.getTable(), call)
                .end(lease.setEnd(Ending.REVOKED))
                .thenApply(isOwn -> {
                    if (!isOwn) {
                        throw LeaseId.ofAnotherUser();
                    }
                    return RevokeLeaseResponse.getDefaultInstance();
                });
    }

    public CompletionStage<ListLeasesResponse> list(ListLeasesRequest request) {
        return new Inspection(tables, request.getTable(), call).listLeases(request);
    }

    public CompletionStage<DescribeLeaseResponse> describe(DescribeLeaseRequest request) {
        return new Inspection(tables, request.getTable(), call).describeLease(request);
    }
}
