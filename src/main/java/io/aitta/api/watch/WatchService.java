package io.aitta.api.watch;

import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.Routing;
import io.aitta.api.RoutingTable.TableRoutes;
import io.aitta.api.keys.RequestValidator;
import io.aitta.common.KeyHash;
import io.aitta.common.PartitionId;
import io.aitta.kv.KeySpan;
import io.aitta.partition.watch.ChangeAccess;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.WatchRequest;
import io.aitta.proto.v1.WatchResponse;
import java.util.List;
import java.util.Optional;
import java.util.stream.IntStream;
import org.apache.pekko.NotUsed;
import org.apache.pekko.stream.javadsl.Source;

/**
 * Checks the requests for watches, and finds the partitions that can have matching changes. Throws
 * {@link ApiException}.
 */
public record WatchService(ChangeAccess changes, Routing routing, RequestValidator checks) {
    /**
     * The target of a watch.
     *
     * @param partitions the watched ones, ascending; at least one
     * @param from the position to start from; empty: now
     */
    record Watched(TableRoutes table, List<PartitionId> partitions, KeySpan span, Optional<WatchToken> from) {}

    public Source<WatchResponse, NotUsed> watch(WatchRequest request, Call call) {
        var table = routing.now().table(request.getTable());
        boolean isKey = request.hasKey();
        var name = isKey ? request.getKey() : request.getPrefix();
        if (isKey || !name.isEmpty()) {
            checks.key(name, isKey ? "key" : "prefix");
        }
        boolean isInOne = isKey || KeyHash.tagOf(name.toByteArray()).isPresent();
        var partitions = isInOne
                ? List.of(table.idOf(name))
                : IntStream.range(0, table.partitions()).mapToObj(table::id).toList();
        var span = isKey ? KeySpan.ofKey(name) : KeySpan.ofPrefix(name);
        var token = request.getToken().isEmpty()
                ? Optional.<WatchToken>empty()
                : Optional.of(WatchToken.decode(request.getToken(), table).only(partitions));
        return Source.fromGraph(
                new WatchStage(new Watched(table, partitions, span, token), changes, this::gone, call.memory()));
    }

    /** The error to report if the watched table was dropped; empty if it still exists. */
    private Optional<ApiException> gone(Watched watched) {
        String name = watched.table().name();
        var now = routing.now();
        return now.hasTable(name)
                        && now.table(name).tableEpoch() == watched.table().tableEpoch()
                ? Optional.empty()
                : Optional.of(ApiException.of(ErrorReason.TABLE_NOT_FOUND, "the table '" + name + "' has been dropped")
                        .with("table", name));
    }
}
