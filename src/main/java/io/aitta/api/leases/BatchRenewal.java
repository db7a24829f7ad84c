package io.aitta.api.leases;

import static java.util.concurrent.TimeUnit.NANOSECONDS;

import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.TableRoutes;
import io.aitta.api.keys.LeaseId;
import io.aitta.common.PartitionId;
import io.aitta.kv.KeySlots;
import io.aitta.kv.rows.LeaseIds;
import io.aitta.proto.record.v1.LeaseAnswer;
import io.aitta.proto.record.v1.LeaseQuery;
import io.aitta.proto.record.v1.Tenure;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RenewAllRequest;
import io.aitta.proto.v1.RenewAllResponse;
import io.aitta.proto.v1.RenewAllResponse.Result;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** One call of {@code RenewAll}: one read for each partition that has any of its leases or locks. */
final class BatchRenewal {
    private static final Logger LOG = LoggerFactory.getLogger(BatchRenewal.class);
    private static final int MAX_RENEWALS = 10_000;

    /** A partition's query, and the positions of its leases and claims in the request. */
    private record Part(LeaseQuery.Builder query, List<Integer> leases, List<Integer> locks) {}

    private final RoutedTables tables;
    private final RenewAllRequest request;
    private final Call call;
    private final Map<PartitionId, Part> parts = new LinkedHashMap<>();
    private final Result[] leases;
    private final Result[] locks;

    BatchRenewal(RoutedTables tables, RenewAllRequest request, Call call) {
        this.tables = tables;
        this.request = request;
        this.call = call;
        leases = new Result[request.getLeasesCount()];
        locks = new Result[request.getLocksCount()];
        Arrays.fill(leases, Result.RESULT_UNSPECIFIED);
        Arrays.fill(locks, Result.RESULT_UNSPECIFIED);
    }

    /** @throws ApiException if the request is invalid */
    CompletionStage<RenewAllResponse> run() {
        tables.requireTimers(request.getTable(), "RenewAll");
        if (leases.length + locks.length > MAX_RENEWALS) {
            throw ApiException.of(
                    ErrorReason.REQUEST_TOO_LARGE,
                    "RenewAll takes at most " + MAX_RENEWALS + " leases and locks; send several requests");
        }
        TableRoutes table = tables.check(request.getTable());
        addLeases(table);
        addLocks(table);
        var steps = tables.steps(request.getTable(), call);
        var reads = parts.values().stream()
                .map(part -> steps.ask(part.query.build())
                        .thenAccept(answer -> note(part, answer))
                        .toCompletableFuture())
                .toArray(CompletableFuture<?>[]::new);
        return CompletableFuture.allOf(reads)
                .completeOnTimeout(null, call.remainingNanos() / 2, NANOSECONDS)
                .handle((done, failure) -> {
                    if (failure != null && Arrays.stream(reads).allMatch(CompletableFuture::isCompletedExceptionally)) {
                        throw ApiException.of(failure);
                    }
                    return response();
                });
    }

    private Part partOf(TableRoutes table, int slot) {
        return parts.computeIfAbsent(
                table.idOfSlot(slot),
                first -> new Part(
                        LeaseQuery.newBuilder()
                                .setSlot(slot)
                                .setUser(call.context().user()),
                        new ArrayList<>(),
                        new ArrayList<>()));
    }

    private void addLeases(TableRoutes table) {
        for (int i = 0; i < leases.length; i++) {
            String id = request.getLeases(i);
            if (LeaseId.parse(id, "leases").mayBeOf(call.context().user())) {
                Part part = partOf(table, LeaseIds.slotOf(id));
                part.query.addLeases(id);
                part.leases.add(i);
            } else {
                leases[i] = Result.RESULT_LOST;
            }
        }
    }

    private void addLocks(TableRoutes table) {
        int allowedMillis = tables.pauses().longestMillis(table.name());
        long longestMillis = 0;
        for (int i = 0; i < locks.length; i++) {
            var lock = request.getLocks(i);
            tables.validator().key(lock.getKey(), "locks.key");
            long millis = LockService.checked(lock.getClaim()).getLeaseMillis();
            longestMillis = Math.max(longestMillis, millis);
            if (millis <= allowedMillis) {
                Part part = partOf(table, KeySlots.slotOf(lock.getKey()));
                part.query.addClaimsBuilder().setKey(lock.getKey()).setClaim(lock.getClaim());
                part.locks.add(i);
            }
        }
        // A claim that the topology does not cover stays unknown this time, so that the others need not wait for the
        // orchestrator.
        tables.allow(table.name(), longestMillis, call).exceptionally(failure -> {
            LOG.debug("The longer leases of the locks of {} are left to a later renewal", table.name(), failure);
            return null;
        });
    }

    private synchronized void note(Part part, LeaseAnswer answer) {
        for (int i = 0; i < part.leases.size(); i++) {
            leases[part.leases.get(i)] = resultOf(answer.getLeases(i));
        }
        for (int i = 0; i < part.locks.size(); i++) {
            locks[part.locks.get(i)] = resultOf(answer.getClaims(i));
        }
    }

    private static Result resultOf(Tenure tenure) {
        return switch (tenure.getState()) {
            case HELD -> Result.RESULT_HELD;
            case GONE, FOREIGN -> Result.RESULT_LOST;
            default -> Result.RESULT_UNSPECIFIED;
        };
    }

    private synchronized RenewAllResponse response() {
        return RenewAllResponse.newBuilder()
                .addAllLeases(List.of(leases))
                .addAllLocks(List.of(locks))
                .build();
    }
}
