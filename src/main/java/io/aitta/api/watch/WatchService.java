package io.aitta.api.watch;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.Routing;
import io.aitta.api.TableRoutes;
import io.aitta.api.WatchToken;
import io.aitta.api.keys.RequestValidator;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.types.CollectionCodec;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.watch.ChangeAccess;
import io.aitta.proto.v1.WatchRequest;
import io.aitta.proto.v1.WatchResponse;
import java.util.Optional;
import org.apache.pekko.NotUsed;
import org.apache.pekko.stream.javadsl.Source;

/**
 * Checks the requests for watches, and finds the slots that can have matching changes. Throws
 * {@link ApiException}.
 */
public record WatchService(
        PartitionAccess partitions,
        ChangeAccess changes,
        Routing routing,
        RequestValidator checks,
        CollectionCodec collections,
        OpenWatches open) {
    /**
     * The target of a watch.
     *
     * @param slots the slots that may have keys of the span
     * @param from the token to resume from; empty to start at the current end of the logs
     */
    record Watched(
            TableRoutes table, SlotRange slots, KeySpan span, Optional<WatchToken> from, WatchEvents.Form form) {}

    /** Returns the request's key or prefix. */
    public ByteString check(WatchRequest request) {
        var name = request.hasKey() ? request.getKey() : request.getPrefix();
        if (request.hasKey() || !name.isEmpty()) {
            checks.key(name, request.hasKey() ? "key" : "prefix");
        }
        return name;
    }

    public Source<WatchResponse, NotUsed> watch(WatchRequest request, Call call) {
        return watch(request, open.describe(request, call), call);
    }

    /** @param shown under which the watch is listed; it is closed when the stream ends */
    public Source<WatchResponse, NotUsed> watch(WatchRequest request, OpenWatches.Watch shown, Call call) {
        var table = routing.now().table(request.getTable());
        var name = check(request);
        boolean isKey = request.hasKey();
        boolean isInOne = isKey || KeyHash.tagOf(name.toByteArray()).isPresent();
        var slots = isInOne ? SlotRange.ofKey(name.toByteArray()) : SlotRange.ALL;
        var span = isKey ? KeySpan.ofKey(name) : KeySpan.ofPrefix(name);
        var token = request.getToken().isEmpty()
                ? Optional.<WatchToken>empty()
                : Optional.of(WatchToken.decode(request.getToken(), table).only(slots));
        // The Java client accepts responses of any size, and its users expect one event for each change.
        var form = call.clientVersion() > 0 ? WatchEvents.Form.ELEMENTS : WatchEvents.Form.ELEMENTS_IN_PARTS;
        return Source.fromGraph(new WatchStage(
                new Watched(table, slots, span, token, form),
                shown,
                partitions,
                changes,
                routing,
                collections,
                call.memory(),
                Call.PROGRESS_INTERVAL));
    }
}
