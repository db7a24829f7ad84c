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
import io.aitta.api.watch.UnchangedKeys;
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
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import org.apache.pekko.NotUsed;
import org.apache.pekko.japi.pf.PFBuilder;
import org.apache.pekko.stream.Graph;
import org.apache.pekko.stream.SourceShape;
import org.apache.pekko.stream.javadsl.Source;

/**
 * Watches that first list their keys: a snapshot, an ordered scan at it, and a watch from its position. A token from the listing
 * has the snapshot and the scan's cursor, so a client resumes a listing as it resumes any watch. Throws {@link ApiException}.
 *
 * <p>A snapshot does not outlast a rolling restart. The listing then reads its remaining keys at a new snapshot, the
 * <em>substitute</em>, provided that none of them has changed between the two. The watch still begins at the first snapshot, so the
 * client cannot tell the difference. Otherwise the listing fails with TOKEN_EXPIRED. It must not begin again in the same
 * stream: a client would keep the listed keys that were deleted since.
 */
record Listings(SnapshotService snapshots, ListingSnapshots shared, ScanService scans, WatchService watches) {
    /** The first byte of a listing's token. That of any other token is a small version number. */
    private static final ByteString MARK = ByteString.copyFromUtf8("L");

    /** The most substitutes of one call. */
    private static final int MAX_SUBSTITUTES = 3;

    /** Whether a request begins or continues a listing. */
    static boolean lists(WatchRequest request) {
        return request.getToken().isEmpty()
                ? request.getList()
                : request.getToken().startsWith(MARK);
    }

    Source<WatchResponse, NotUsed> watch(WatchRequest request, Call call) {
        watches.check(request);
        ListingToken from = decode(request.getToken());
        var responses = Source.lazySource(() -> new Listing(request, from, call).thenWatch())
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

    private KeyRange rangeOf(WatchRequest request) {
        var range = KeyRange.newBuilder().setPrefix(request.hasKey() ? request.getKey() : request.getPrefix());
        // A key of the greatest length is the only one with its prefix, and its successor would be too long.
        if (request.hasKey() && request.getKey().size() < scans.limits().maxKeyBytes()) {
            range.setEnd(KeySpan.ofKey(request.getKey()).to());
        }
        return range.build();
    }

    /** One call. Only its stream accesses it. */
    private final class Listing {
        private final WatchRequest request;
        private final Call call;

        /** The timeout for each page and each substitute, which may begin long after the call. */
        private final long timeoutNanos;

        /**
         * The position after the pages that were sent. Until the first page, it has no snapshot and begins the listing anew, so a
         * listing of one page needs its snapshot no longer.
         */
        private ListingToken reached;

        /** The token after the listing; empty until its last page. */
        private ByteString end = ByteString.EMPTY;

        Listing(WatchRequest request, ListingToken from, Call call) {
            this.request = request;
            this.call = call;
            timeoutNanos = call.remainingNanos();
            reached = from;
        }

        Source<WatchResponse, ?> thenWatch() {
            var hold = reached.getSnapshot().isEmpty()
                    ? begin(call.deadlineNanos())
                    : shared.resume(snapshotOf(readFrom(reached)));
            var shown = watches.open().describe(request, call);
            shown.start();
            var established = Source.single(withToken(WatchResponse.newBuilder(), reached));
            return holding(hold, snapshot -> established.concatLazy(pages(startAt(snapshot), hold)))
                    .recoverWithRetries(
                            MAX_SUBSTITUTES,
                            new PFBuilder<Throwable, Graph<SourceShape<WatchResponse>, NotUsed>>()
                                    .match(Throwable.class, Listings::isSnapshotGone, _ -> atSubstitute())
                                    .build())
                    .map(this::passOn)
                    .concatLazy(Source.lazySource(() ->
                            watches.watch(request.toBuilder().setToken(end).build(), shown, call)))
                    .watchTermination((_, done) -> done.whenComplete((_, _) -> shown.close()));
        }

        /** Notes the position only here, because a failure discards the pages that earlier stages have buffered. */
        private WatchResponse passOn(WatchResponse response) {
            if (response.getToken().startsWith(MARK)) {
                reached = decode(response.getToken());
            } else {
                end = response.getToken();
            }
            return response;
        }

        private ListingSnapshots.Hold begin(long deadlineNanos) {
            var table = snapshots.tableOf(wanted());
            return shared.begin(table, snapshots.slotsOf(wanted(), table), deadlineNanos);
        }

        private TakeSnapshotRequest wanted() {
            return TakeSnapshotRequest.newBuilder()
                    .setTable(request.getTable())
                    .setRange(rangeOf(request))
                    .build();
        }

        private TableSnapshot snapshotOf(ByteString snapshot) {
            return TableSnapshot.decode(snapshot, scans.routing().now().table(request.getTable()));
        }

        /** A cursor is valid only with the very bytes of its snapshot, so those of a token are kept. */
        private ListingToken startAt(TableSnapshot snapshot) {
            return reached.getSnapshot().isEmpty() ? tokenOf(snapshot) : reached;
        }

        private Source<WatchResponse, NotUsed> atSubstitute() {
            return Source.lazySource(() -> {
                        long deadlineNanos = System.nanoTime() + timeoutNanos;
                        var hold = begin(deadlineNanos);
                        return holding(
                                hold,
                                snapshot -> reached.getCursor().isEmpty()
                                        ? pages(tokenOf(snapshot), hold)
                                        : Source.completionStage(moveTo(snapshot, deadlineNanos))
                                                .flatMapConcat(moved -> pages(moved, hold)));
                    })
                    .mapMaterializedValue(_ -> NotUsed.getInstance());
        }

        /** The position {@link #reached} in a substitute. Fails with TOKEN_EXPIRED if the remaining keys may differ there. */
        private CompletionStage<ListingToken> moveTo(TableSnapshot substitute, long deadlineNanos) {
            var lost = snapshotOf(readFrom(reached)).positions();
            var slots = snapshots.slotsOf(wanted(), lost.table());
            var scan = scanAt(reached);
            ByteString encoded = substitute.encode();
            var moved = reached.toBuilder()
                    .setSubstitute(encoded)
                    .setCursor(scans.cursorAt(encoded, scan))
                    .build();
            var rest = new UnchangedKeys(scans.partitions(), scans.restOf(scan), deadlineNanos);
            return repeatable(rest.between(
                            lost.only(slots), substitute.positions().only(slots)))
                    .thenApply(isUnchanged -> {
                        if (!isUnchanged) {
                            throw expired();
                        }
                        return moved;
                    });
        }

        private ScanRequest scanAt(ListingToken position) {
            return ScanRequest.newBuilder()
                    .setHeader(RequestHeader.newBuilder().setSnapshot(readFrom(position)))
                    .setTable(request.getTable())
                    .setRange(rangeOf(request))
                    .setOrdered(true)
                    .setCursor(position.getCursor())
                    .build();
        }

        private Source<WatchResponse, NotUsed> pages(ListingToken start, ListingSnapshots.Hold hold) {
            ByteString afterListing =
                    snapshotOf(start.getSnapshot()).positions().encode();
            return scans.scan(scanAt(start), call.withDeadline(System.nanoTime() + timeoutNanos))
                    .map(page -> {
                        var response = WatchResponse.newBuilder();
                        page.getEntriesList().forEach(entry -> response.addEvents(eventOf(entry)));
                        if (!page.getCursor().isEmpty()) {
                            hold.sendsCursor();
                            return withToken(
                                    response,
                                    start.toBuilder()
                                            .setCursor(page.getCursor())
                                            .build());
                        }
                        hold.release();
                        return response.addEvents(Event.newBuilder().setKind(Event.Kind.KIND_END_OF_LISTING))
                                .setToken(afterListing)
                                .build();
                    });
        }
    }

    /** Releases the hold however the stream ends. */
    private static Source<WatchResponse, ?> holding(
            ListingSnapshots.Hold hold, Function<TableSnapshot, Source<WatchResponse, NotUsed>> responses) {
        return Source.completionStage(repeatable(hold.snapshot()))
                .flatMapConcat(responses::apply)
                .watchTermination((_, done) -> done.whenComplete((_, _) -> hold.release()));
    }

    /** Marks a failure as one after which the client may repeat its call. */
    private static <T> CompletionStage<T> repeatable(CompletionStage<T> step) {
        return step.exceptionally(failure -> {
            throw ApiException.of(failure).ofRepeatableRequest().ofOwnDeadline();
        });
    }

    private static boolean isSnapshotGone(Throwable failure) {
        return ApiException.of(failure).reason() == ErrorReason.SNAPSHOT_EXPIRED;
    }

    private static ListingToken tokenOf(TableSnapshot snapshot) {
        return ListingToken.newBuilder().setSnapshot(snapshot.encode()).build();
    }

    /** The snapshot for which the token's cursor is valid. */
    private static ByteString readFrom(ListingToken token) {
        return token.getSubstitute().isEmpty() ? token.getSnapshot() : token.getSubstitute();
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
            case SNAPSHOT_EXPIRED -> expired();
            // Other listings close their snapshots soon.
            case TOO_MANY_SNAPSHOTS -> ApiException.of(ErrorReason.OVERLOADED, error.message());
            default -> error;
        };
    }

    private static ApiException expired() {
        return ApiException.of(
                ErrorReason.TOKEN_EXPIRED,
                "the state that was being listed is gone; discard the listed keys, and watch without a token to list the"
                        + " keys again. A client's mirror does that by itself");
    }

    private static ApiException badToken() {
        return ApiException.inField(
                ErrorReason.BAD_TOKEN,
                "token",
                "cannot continue from this token; send a token from the same watch, or none");
    }
}
