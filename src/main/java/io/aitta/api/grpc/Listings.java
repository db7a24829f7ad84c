package io.aitta.api.grpc;

import com.google.common.math.LongMath;
import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.TableSnapshot;
import io.aitta.api.scan.ScanService;
import io.aitta.api.scan.SnapshotService;
import io.aitta.api.watch.WatchService;
import io.aitta.kv.rows.KeySpan;
import io.aitta.proto.record.v1.ListingToken;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.KeyRange;
import io.aitta.proto.v1.RequestHeader;
import io.aitta.proto.v1.ScanEntry;
import io.aitta.proto.v1.ScanRequest;
import io.aitta.proto.v1.ScanResponse;
import io.aitta.proto.v1.TakeSnapshotRequest;
import io.aitta.proto.v1.WatchRequest;
import io.aitta.proto.v1.WatchResponse;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import org.apache.pekko.NotUsed;
import org.apache.pekko.japi.pf.PFBuilder;
import org.apache.pekko.stream.javadsl.Source;

/**
 * Watches that first list their keys: a snapshot, an ordered scan at it, and a watch from its position. A token from the listing
 * has the snapshot and the scan's cursor, so a client resumes a listing as it resumes any watch. Throws {@link ApiException}.
 */
record Listings(SnapshotService snapshots, ScanService scans, WatchService watches) {
    /** The first byte of a listing's token. That of any other token is a small version number. */
    private static final ByteString MARK = ByteString.copyFromUtf8("L");

    private static final Duration LIFETIME = Duration.ofMinutes(10);

    /** How long a snapshot outlives a listing of several pages, whose last pages may never reach the client. */
    private static final Duration RESUME_PERIOD = Duration.ofSeconds(30);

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
        var responses = Source.lazyCompletionStage(() -> withSnapshot(from, request, call))
                .flatMapConcat(start -> established.concat(listThenWatch(request, start, call)));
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

    private CompletionStage<ListingToken> withSnapshot(ListingToken from, WatchRequest request, Call call) {
        if (!from.getSnapshot().isEmpty()) {
            return CompletableFuture.completedFuture(from);
        }
        var table = scans.routing().now().table(request.getTable());
        return scans.routing()
                .acrossSwitch(table, call.deadlineNanos(), routes -> snapshots.take(snapshotOf(request), call))
                .handle((taken, failure) -> {
                    if (failure != null) {
                        throw ApiException.of(failure).ofRepeatableRequest().ofOwnDeadline();
                    }
                    return ListingToken.newBuilder()
                            .setSnapshot(taken.getSnapshot())
                            .build();
                });
    }

    private TakeSnapshotRequest snapshotOf(WatchRequest request) {
        return TakeSnapshotRequest.newBuilder()
                .setTable(request.getTable())
                .setRange(rangeOf(request))
                .setLifetimeMillis(LIFETIME.toMillis())
                .build();
    }

    private KeyRange rangeOf(WatchRequest request) {
        var range = KeyRange.newBuilder().setPrefix(request.hasKey() ? request.getKey() : request.getPrefix());
        // A key of the greatest length is the only one with its prefix, and its successor would be too long.
        if (request.hasKey() && request.getKey().size() < scans.limits().maxKeyBytes()) {
            range.setEnd(KeySpan.ofKey(request.getKey()).to());
        }
        return range.build();
    }

    private Source<WatchResponse, NotUsed> listThenWatch(WatchRequest request, ListingToken from, Call call) {
        var snapshot =
                TableSnapshot.decode(from.getSnapshot(), scans.routing().now().table(request.getTable()));
        ByteString afterListing = snapshot.positions().encode();
        var scan = ScanRequest.newBuilder()
                .setHeader(RequestHeader.newBuilder().setSnapshot(from.getSnapshot()))
                .setTable(request.getTable())
                .setRange(rangeOf(request))
                .setOrdered(true)
                .setCursor(from.getCursor());
        return scans.scan(scan.build(), call)
                .zipWithIndex()
                .map(numbered -> {
                    ScanResponse page = numbered.first();
                    var response = WatchResponse.newBuilder();
                    page.getEntriesList().forEach(entry -> response.addEvents(eventOf(entry)));
                    if (!page.getCursor().isEmpty()) {
                        return withToken(
                                response,
                                from.toBuilder().setCursor(page.getCursor()).build());
                    }
                    discard(snapshot, numbered.second() > 0 || !from.getCursor().isEmpty());
                    return response.addEvents(Event.newBuilder().setKind(Event.Kind.KIND_END_OF_LISTING))
                            .setToken(afterListing)
                            .build();
                })
                .concatLazy(Source.lazySource(() ->
                        watches.watch(request.toBuilder().setToken(afterListing).build(), call)));
    }

    /** @param hasSentCursor whether the client may have a token that needs the snapshot */
    private void discard(TableSnapshot snapshot, boolean hasSentCursor) {
        CompletableFuture.delayedExecutor(hasSentCursor ? RESUME_PERIOD.toSeconds() : 0, TimeUnit.SECONDS)
                .execute(() -> snapshots.discard(snapshot));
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
