package io.aitta.api.admin;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.OpenPages;
import io.aitta.api.TopologySource;
import io.aitta.api.keys.PartitionRequest;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.kv.Pins;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.Write;
import io.aitta.proto.record.v1.NodeQuery;
import io.aitta.proto.record.v1.NodeReport;
import io.aitta.proto.record.v1.OpenPage.Entry;
import io.aitta.proto.record.v1.OpenQuery;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.EndSnapshotRequest;
import io.aitta.proto.v1.EndSnapshotResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ListSnapshotsRequest;
import io.aitta.proto.v1.ListSnapshotsResponse;
import io.aitta.proto.v1.ListWatchesRequest;
import io.aitta.proto.v1.ListWatchesResponse;
import io.aitta.proto.v1.Table;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletionStage;
import java.util.regex.Pattern;
import java.util.stream.IntStream;

/** Lists the open snapshots and watches of a table from the reports of all nodes, and ends snapshots. Thread-safe. */
record OpenService(TopologySource messages, LiveStateCollector live, PartitionAccess partitions) {
    private static final Pattern SNAPSHOT_ID = Pattern.compile("[0-9a-f]{16}");

    /** @param cursor empty for the last page */
    private record Page(List<Entry> entries, String cursor, List<String> silentNodes) {}

    CompletionStage<ListSnapshotsResponse> listSnapshots(ListSnapshotsRequest request, Call call) {
        var query = query(table(request.getTable()), request.getCursor(), request.getLimit());
        return collect(query.build(), call)
                .thenApply(page -> ListSnapshotsResponse.newBuilder()
                        .addAllSnapshots(
                                page.entries.stream().map(Entry::getSnapshot).toList())
                        .setCursor(page.cursor)
                        .addAllSilentNodes(page.silentNodes)
                        .build());
    }

    CompletionStage<ListWatchesResponse> listWatches(ListWatchesRequest request, Call call) {
        var query = query(table(request.getTable()), request.getCursor(), request.getLimit());
        return collect(query.setIsOfWatches(true).build(), call)
                .thenApply(page -> ListWatchesResponse.newBuilder()
                        .addAllWatches(
                                page.entries.stream().map(Entry::getWatch).toList())
                        .setCursor(page.cursor)
                        .addAllSilentNodes(page.silentNodes)
                        .build());
    }

    CompletionStage<EndSnapshotResponse> endSnapshot(EndSnapshotRequest request, Call call) {
        Table table = table(request.getTable());
        if (!SNAPSHOT_ID.matcher(request.getId()).matches()) {
            throw ApiException.inField(
                    ErrorReason.BAD_SNAPSHOT, "id", "give an id of 16 hex digits, as 'aitta snapshot list' prints it");
        }
        var query = query(table, "", 1).setSnapshotId(request.getId());
        return collect(query.build(), call).thenCompose(found -> {
            if (found.entries.isEmpty()) {
                throw notOpen(request, found.silentNodes);
            }
            return close(table, found.entries.getFirst().getPinName(), call);
        });
    }

    private static ApiException notOpen(EndSnapshotRequest request, List<String> silentNodes) {
        String doubt = silentNodes.isEmpty()
                ? ""
                : ", except perhaps on " + String.join(", ", silentNodes) + ", which did not respond";
        return ApiException.of(
                ErrorReason.SNAPSHOT_EXPIRED,
                "the table '" + request.getTable() + "' has no open snapshot " + request.getId() + doubt);
    }

    /** Writes to all partitions, because a silent node may be the only one that keeps the state of some. */
    private CompletionStage<EndSnapshotResponse> close(Table table, ByteString name, Call call) {
        byte[] close = Pins.close(name);
        var writes = IntStream.range(0, table.getPartitions())
                .mapToObj(partition -> new PartitionId(table.getName(), table.getCreatedEpoch(), partition))
                .map(partition -> Write.toPartition(partition, close));
        return partitions
                .writeAll(writes.toList(), Acknowledgement.QUORUM, call.deadlineNanos())
                .thenApply(done -> {
                    done.forEach(one -> PartitionRequest.outcome(one.reply(), Outcome.getDefaultInstance(), call));
                    return EndSnapshotResponse.getDefaultInstance();
                });
    }

    private Table table(String name) {
        return TableService.table(messages.current(), name);
    }

    private static OpenQuery.Builder query(Table table, String cursor, int limit) {
        if (!cursor.isEmpty() && !OpenPages.isCursor(cursor)) {
            throw ApiException.inField(
                    ErrorReason.BAD_CURSOR, "cursor", "give the cursor of the previous page, or none");
        }
        return OpenQuery.newBuilder()
                .setTable(table.getName())
                .setTableEpoch(table.getCreatedEpoch())
                .setAfter(cursor)
                .setLimit(OpenPages.limitOf(limit));
    }

    private CompletionStage<Page> collect(OpenQuery query, Call call) {
        var nodes = messages.current().getNodesList().stream()
                .map(node -> new NodeId(node.getId()))
                .toList();
        var asked = NodeQuery.newBuilder().setOpen(query).build();
        return live.ofNodes(nodes, asked, List.of(), call.deadlineNanos()).thenApply(reports -> {
            var entries = new ArrayList<Entry>();
            var silent = new ArrayList<String>();
            boolean hasMore = false;
            for (NodeId node : nodes) {
                var report = reports.node(node).orElse(NodeReport.getDefaultInstance());
                if (!report.hasOpen()) {
                    silent.add(node.value());
                }
                report.getOpen().getEntriesList().forEach(entry -> entries.add(withNode(entry, node)));
                hasMore |= report.getOpen().getHasMore();
            }
            var page = OpenPages.first(entries.stream(), query).build();
            String cursor = hasMore || page.getHasMore()
                    ? page.getEntriesList().getLast().getCursor()
                    : "";
            return new Page(page.getEntriesList(), cursor, silent);
        });
    }

    private static Entry withNode(Entry entry, NodeId node) {
        return entry.hasWatch()
                ? entry.toBuilder()
                        .setWatch(entry.getWatch().toBuilder().setNode(node.value()))
                        .build()
                : entry;
    }
}
