package io.aitta.api.grpc;

import com.google.common.math.LongMath;
import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.TableSnapshot;
import io.aitta.api.scan.ListingSnapshots;
import io.aitta.api.scan.ScanService;
import io.aitta.api.scan.SnapshotService;
import io.aitta.api.watch.OpenWatches;
import io.aitta.api.watch.WatchService;
import io.aitta.kv.rows.KeySpan;
import io.aitta.proto.record.v1.ListingToken;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.KeyRange;
import io.aitta.proto.v1.RequestHeader;
import io.aitta.proto.v1.ScanEntry;
import io.aitta.proto.v1.ScanRequest;
import io.aitta.proto.v1.TakeSnapshotRequest;
import io.aitta.proto.v1.WatchRequest;
import io.aitta.proto.v1.WatchResponse;
import org.apache.pekko.NotUsed;
import org.apache.pekko.japi.pf.PFBuilder;
import org.apache.pekko.stream.javadsl.Source;

/**
 * Watches that first list their keys: a snapshot, an ordered scan at it, and a watch from its position. A token from the listing
 * has the snapshot and the scan's cursor, so a client resumes a listing as it resumes any watch. Throws {@link ApiException}.
 */
record Listings(SnapshotService snapshots, ListingSnapshots shared, ScanService scans, WatchService watches) {
    /** The first byte of a listing's token. That of any other token is a small version number. */
    private static final ByteString MARK = ByteString.copyFromUtf8("L");

    /** Whether a request begins or continues a listing. */
    static boolean lists(WatchRequest request) {
        return request.getToken().isEmpty()
                ? request.getList()
                : request.getToken().startsWith(MARK);
    }

    Source<WatchResponse, NotUsed> watch(WatchRequest request, Call call) {
        watches.check(request);
        ListingToken from = decode(request.getToken());
        // Until the first page, a client's token begins the listing anew, so a listing of one page needs its snapshot
        // no longer.
        var established = Source.single(withToken(WatchResponse.newBuilder(), from));
        var responses = Source.lazySource(() -> {
                    var hold = hold(from, request, call);
                    var shown = watches.open().describe(request, call);
                    shown.start();
                    var taken = hold.snapshot().exceptionally(failure -> {
                        throw ApiException.of(failure).ofRepeatableRequest().ofOwnDeadline();
                    });
                    return Source.completionStage(taken)
                            .flatMapConcat(snapshot ->
                                    established.concat(listThenWatch(request, snapshot, from, hold, shown, call)))
                            .watchTermination((_, done) -> done.whenComplete((_, _) -> {
                                hold.release();
                                shown.close();
                            }));
                })
                .mapMaterializedValue(_ -> NotUsed.getInstance());
        return responses.mapError(new PFBuilder<Throwable, Throwable>()
                .matchAny(failure -> ofWatch(ApiException.of(failure)))
                .build());
    }

    private static ListingToken decode(ByteString token) {
        try {
            return ListingToken.parseFrom(token.isEmpty() ? token : token.substring(MARK.size()));
        } catch (InvalidProtocolBufferException malformed) {
            throw badToken();
        }
    }

    private static WatchResponse withToken(WatchResponse.Builder response, ListingToken token) {
        return response.setToken(MARK.concat(token.toByteString())).build();
    }

    private ListingSnapshots.Hold hold(ListingToken from, WatchRequest request, Call call) {
        if (!from.getSnapshot().isEmpty()) {
            return shared.resume(TableSnapshot.decode(
                    from.getSnapshot(), scans.routing().now().table(request.getTable())));
        }
        var wanted = TakeSnapshotRequest.newBuilder()
                .setTable(request.getTable())
                .setRange(rangeOf(request))
                .build();
        var table = snapshots.tableOf(wanted);
        return shared.begin(table, snapshots.slotsOf(wanted, table), call.deadlineNanos());
    }

    private KeyRange rangeOf(WatchRequest request) {
        var range = KeyRange.newBuilder().setPrefix(request.hasKey() ? request.getKey() : request.getPrefix());
        // A key of the greatest length is the only one with its prefix, and its successor would be too long.
        if (request.hasKey() && request.getKey().size() < scans.limits().maxKeyBytes()) {
            range.setEnd(KeySpan.ofKey(request.getKey()).to());
        }
        return range.build();
    }

    private Source<WatchResponse, NotUsed> listThenWatch(
            WatchRequest request,
            TableSnapshot snapshot,
            ListingToken from,
            ListingSnapshots.Hold hold,
            OpenWatches.Watch shown,
            Call call) {
        // A cursor is valid only with the very bytes of its snapshot.
        var start = from.getSnapshot().isEmpty()
                ? ListingToken.newBuilder().setSnapshot(snapshot.encode()).build()
                : from;
        ByteString afterListing = snapshot.positions().encode();
        var scan = ScanRequest.newBuilder()
                .setHeader(RequestHeader.newBuilder().setSnapshot(start.getSnapshot()))
                .setTable(request.getTable())
                .setRange(rangeOf(request))
                .setOrdered(true)
                .setCursor(start.getCursor());
        return scans.scan(scan.build(), call)
                .map(page -> {
                    var response = WatchResponse.newBuilder();
                    page.getEntriesList().forEach(entry -> response.addEvents(eventOf(entry)));
                    if (!page.getCursor().isEmpty()) {
                        hold.sendsCursor();
                        return withToken(
                                response,
                                start.toBuilder().setCursor(page.getCursor()).build());
                    }
                    hold.release();
                    return response.addEvents(Event.newBuilder().setKind(Event.Kind.KIND_END_OF_LISTING))
                            .setToken(afterListing)
                            .build();
                })
                .concatLazy(Source.lazySource(() ->
                        watches.watch(request.toBuilder().setToken(afterListing).build(), shown, call)));
    }

    private Event eventOf(ScanEntry entry) {
        var event = Event.newBuilder()
                .setKind(Event.Kind.KIND_LISTED)
                .setKey(entry.getKey())
                .setValue(entry.getValue())
                .setVersion(entry.getVersion())
                .setType(entry.getType());
        if (entry.hasRemainingMillis()) {
            event.setExpiresAtMillis(LongMath.saturatedAdd(scans.partitions().nowMillis(), entry.getRemainingMillis()));
        }
        return event.build();
    }

    /** The client knows neither a snapshot nor a cursor, but only its token. */
    private static ApiException ofWatch(ApiException error) {
        return switch (error.reason()) {
            case BAD_SNAPSHOT, BAD_CURSOR -> badToken();
            case SNAPSHOT_EXPIRED ->
                ApiException.of(
                        ErrorReason.TOKEN_EXPIRED,
                        "the state that was being listed is gone; watch without a token, to list the keys again");
            // Other listings close their snapshots soon.
            case TOO_MANY_SNAPSHOTS -> ApiException.of(ErrorReason.OVERLOADED, error.message());
            default -> error;
        };
    }

    private static ApiException badToken() {
        return ApiException.inField(
                ErrorReason.BAD_TOKEN,
                "token",
                "cannot continue from this token; send a token from the same watch, or none");
    }
}
