package io.aitta.api.redis;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.RoutingTable.TableRoutes;
import io.aitta.common.KeyHash;
import io.aitta.kv.KeySpan;
import io.aitta.kv.redis.Glob;
import io.aitta.partition.replica.PartitionAccess.Rejection;
import io.aitta.partition.replica.PartitionAccess.ScanQuery;
import io.aitta.partition.replica.PartitionAccess.ScanReply;
import io.aitta.storage.rocksdb.ReplicaStore.Row;
import java.util.List;
import java.util.concurrent.CompletionStage;

/**
 * Reads the keys of a table that can match a pattern, page by page and partition by partition. Each page is read from a
 * new snapshot. Keys that exist during the whole walk are found, others may be missed. Used by one thread at a time.
 */
final class KeyScanner {
    static final int MAX_ROWS = 8_192;
    private static final int PAGE_BYTES = 512 << 10;

    private final Request request;
    private final TableRoutes routes;
    private final KeySpan span;
    private final int last;
    private Cursors.Position position;

    /** @param from the position to start from; partitions that cannot have a match are skipped */
    KeyScanner(Request request, Glob pattern, Cursors.Position from) {
        this.request = request;
        this.routes = request.table();
        byte[] prefix = pattern.prefix();
        this.span = KeySpan.ofPrefix(ByteString.copyFrom(prefix));
        // If the prefix contains a whole hash tag, all matching keys have this tag and are in one partition.
        boolean isTagged = KeyHash.tagOf(prefix).isPresent();
        int first = isTagged ? routes.idOf(prefix).partition() : 0;
        this.last = isTagged ? first : routes.partitions() - 1;
        this.position = from.partition() < first ? new Cursors.Position(first, null, from.restarts()) : from;
    }

    boolean hasEnded() {
        return position.partition() > last;
    }

    /** The position from which to continue. */
    Cursors.Position position() {
        return position;
    }

    /**
     * Returns the next page of keys, without values. A page may be empty even if more follow. Must not be called after
     * the last page.
     */
    CompletionStage<List<Row>> next(int rows) {
        var partitions = request.services.node().partitions();
        var id = routes.id(position.partition());
        var query = new ScanQuery(
                span, null, position.after(), Math.min(rows, MAX_ROWS), PAGE_BYTES, true, "", true, false);
        return partitions
                .scan(id, query, request.client.readLevel, request.services.deadline())
                .thenApply(response -> {
                    if (response instanceof Rejection rejected) {
                        throw ApiException.of(rejected);
                    }
                    var page = (ScanReply.Page) response;
                    ByteString after = page.rows().next();
                    if (after == null) {
                        position = position.nextPartition();
                    } else {
                        position = position.after(after);
                        partitions.release(id, page.snapshot());
                    }
                    return page.rows().rows();
                });
    }
}
