package io.aitta.api.leases;

import static io.aitta.api.OpenPages.limitOf;
import static java.util.concurrent.CompletableFuture.completedFuture;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.Routing;
import io.aitta.api.TableRoutes;
import io.aitta.api.keys.LeaseId;
import io.aitta.common.KeyHash;
import io.aitta.kv.KeySlots;
import io.aitta.kv.leases.LeaseReads;
import io.aitta.kv.rows.LeaseIds;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.kv.rows.RowLayout;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.platform.security.Role;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.LeaseAnswer;
import io.aitta.proto.record.v1.LeaseQuery;
import io.aitta.proto.record.v1.LockPause;
import io.aitta.proto.v1.DescribeLeaseRequest;
import io.aitta.proto.v1.DescribeLeaseResponse;
import io.aitta.proto.v1.DescribeLockRequest;
import io.aitta.proto.v1.DescribeLockResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ListLeasesRequest;
import io.aitta.proto.v1.ListLeasesResponse;
import io.aitta.proto.v1.ListLocksRequest;
import io.aitta.proto.v1.ListLocksResponse;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.stream.IntStream;

/** Lists and describes the leases and locks of a table, for one call. Its methods throw {@link ApiException}, or fail their results with one. */
record Inspection(RoutedTables tables, String table, Call call) {
    Inspection {
        tables.requireTimers(table, "inspecting leases and locks");
    }

    private static ApiException badCursor() {
        return ApiException.inField(
                ErrorReason.BAD_CURSOR, "cursor", "the cursor is not one that this method has returned");
    }

    // ---- listings --------------------------------------------------------------------------------------------------

    CompletionStage<ListLeasesResponse> listLeases(ListLeasesRequest request) {
        return list(LeaseQuery.Listing.newBuilder(), request.getCursor(), request.getLimit())
                .thenApply(page -> ListLeasesResponse.newBuilder()
                        .addAllLeases(page.getLeaseInfosList())
                        .setCursor(page.getCursor())
                        .build());
    }

    CompletionStage<ListLocksResponse> listLocks(ListLocksRequest request) {
        var listing = LeaseQuery.Listing.newBuilder().setIsOfMutexes(true).setPrefix(request.getPrefix());
        return list(listing, request.getCursor(), request.getLimit())
                .thenApply(page -> ListLocksResponse.newBuilder()
                        .addAllLocks(page.getLockInfosList())
                        .setCursor(page.getCursor())
                        .setPausedMillis(tables.pauses().all().stream()
                                .filter(pause -> pause.getTable().equals(table))
                                .mapToInt(LockPause::getMillis)
                                .max()
                                .orElse(0))
                        .build());
    }

    private CompletionStage<LeaseAnswer> list(LeaseQuery.Listing.Builder listing, ByteString cursor, int limit) {
        if (!cursor.isEmpty() && (cursor.size() < RowLayout.PREFIX_BYTES || cursor.byteAt(1) != RowLayout.VALUE)) {
            throw badCursor();
        }
        ByteString from = cursor.isEmpty() ? ByteString.copyFrom(RowLayout.start(0, RowLayout.VALUE)) : cursor;
        return fill(LeaseAnswer.newBuilder(), listing.setFrom(from).setLimit(limitOf(limit)));
    }

    /** Goes on to the next partition while the page has room. */
    private CompletionStage<LeaseAnswer> fill(LeaseAnswer.Builder page, LeaseQuery.Listing.Builder listing) {
        int slot = Byte.toUnsignedInt(listing.getFrom().byteAt(0)) * KeyHash.SLOTS_PER_BUCKET;
        var query = LeaseQuery.newBuilder().setSlot(slot).setListing(listing).build();
        return tables.steps(table).ask(query).thenCompose(part -> {
            var filled = page.mergeFrom(part).setCursor(part.getCursor()).build();
            int room = listing.getLimit() - part.getLeaseInfosCount() - part.getLockInfosCount();
            boolean continues = part.getCursor().size() == RowLayout.PREFIX_BYTES
                    && room > 0
                    && filled.getSerializedSize() < LeaseReads.MAX_PAGE_BYTES
                    && !call.isExpired();
            return continues ? fill(page, listing.setFrom(part.getCursor()).setLimit(room)) : completedFuture(filled);
        });
    }

    // ---- descriptions ----------------------------------------------------------------------------------------------

    static LeaseQuery describing(ByteString row, ByteString cursor, int limit) {
        if (!cursor.isEmpty() && cursor.size() != Long.BYTES) {
            throw badCursor();
        }
        return LeaseQuery.newBuilder()
                .setSlot(KeySlots.slotOf(row))
                .setDescription(LeaseQuery.Description.newBuilder()
                        .setRow(row)
                        .setCursor(cursor)
                        .setLimit(limit))
                .build();
    }

    CompletionStage<DescribeLockResponse> describeLock(DescribeLockRequest request) {
        var query = describing(LeaseKeys.ofMutex(request.getKey()), request.getCursor(), limitOf(request.getLimit()));
        return tables.steps(table, call).ask(query).thenApply(answer -> {
            var response = DescribeLockResponse.newBuilder()
                    .addAllWaiters(answer.getWaitersList())
                    .setCursor(answer.getCursor())
                    .setPausedMillis(
                            tables.pauses().millisOf(table, request.getKey().toByteArray(), ""));
            answer.getLockInfosList().forEach(response::setLock);
            return response.build();
        });
    }

    CompletionStage<DescribeLeaseResponse> describeLease(DescribeLeaseRequest request) {
        String id = LeaseId.parse(request.getLease(), "lease").text();
        var query = describing(LeaseKeys.of(id), request.getCursor(), limitOf(request.getLimit()));
        return tables.steps(table, call)
                .ask(query)
                .thenComposeAsync(
                        answer -> {
                            if (answer.getLeaseInfosCount() == 0) {
                                throw ApiException.inField(
                                        ErrorReason.LEASE_NOT_FOUND,
                                        "lease",
                                        "the lease has ended, or is one of another table");
                            }
                            var readable = answer.getKeysList().stream()
                                    .filter(key -> call.caller().has(Role.READ_ONLY, table, key))
                                    .toList();
                            return tables.routing()
                                    .acrossSwitch(
                                            tables.check(table),
                                            call.deadlineNanos(),
                                            routes -> attached(routes, readable, LeaseIds.tagOf(id)))
                                    .thenApply(keys -> DescribeLeaseResponse.newBuilder()
                                            .setLease(answer.getLeaseInfos(0))
                                            .addAllKeys(keys)
                                            .setCursor(answer.getCursor())
                                            .build());
                        },
                        tables.threads());
    }

    /** A lease also lists keys that were deleted or detached, so each key's own row must confirm it. */
    private CompletionStage<List<ByteString>> attached(TableRoutes routes, List<ByteString> keys, long tag) {
        var reads = keys.stream()
                .map(key -> {
                    var get = List.of(GetOperation.newBuilder()
                            .setKey(key)
                            .setOmitsBytes(true)
                            .build());
                    return new Routing.Target(tables.routing(), routes, KeySlots.of(List.of(key)), 0)
                            .read(
                                    target -> tables.partitions()
                                            .get(target.partition(), get, ReadLevel.STRONG, call.deadlineNanos()),
                                    (header, found) -> LeaseIds.tagIn(found.outcomes()
                                                    .getFirst()
                                                    .getValue()
                                                    .getLease())
                                            == tag,
                                    call.deadlineNanos())
                            .toCompletableFuture();
                })
                .toList();
        return CompletableFuture.allOf(reads.toArray(CompletableFuture<?>[]::new))
                .thenApply(done -> IntStream.range(0, keys.size())
                        .filter(i -> reads.get(i).join())
                        .mapToObj(keys::get)
                        .toList());
    }
}
