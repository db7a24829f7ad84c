package io.aitta.api.redis.commands;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.redis.CommandPlanner;
import io.aitta.api.redis.Plan;
import io.aitta.api.redis.Reply;
import io.aitta.api.redis.Request;
import io.aitta.api.redis.Step;
import io.aitta.kv.DataCommands;
import io.aitta.kv.indexes.IndexCommands;
import io.aitta.kv.redis.RedisException;
import io.aitta.partition.replica.requests.PartitionAccess.Rejection;
import io.aitta.partition.replica.requests.PartitionAccess.SearchReply;
import io.aitta.partition.replica.requests.Query;
import java.util.ArrayList;
import java.util.List;

/**
 * The FT commands that need an index, and not only its definition. They are passed to the primary unparsed, and are
 * always strong reads.
 */
final class SearchCommands {

    private SearchCommands() {}

    /** FT.CREATE. The partition has the last word, but does not know of a split that has only been requested. */
    static Plan create(Request request) {
        if (request.table().partitions() > 1) {
            throw new RedisException(IndexCommands.ONE_PARTITION);
        }
        return CommandPlanner.plan(request, DataCommands.named("ft.create"));
    }

    static Plan search(Request request) {
        var table = request.table();
        int maxBytes = request.services.limits().requestBytes();
        if (request.byteCount > maxBytes) {
            throw RedisException.tooLarge("query", maxBytes);
        }
        var arguments = new ArrayList<>(List.of(ByteString.copyFromUtf8(request.command.name())));
        arguments.addAll(request.from(1));
        var query = new Query.Search(arguments, request.client.isResp3(), maxBytes);
        return new Plan.Async(() -> request.services
                .node()
                .partitions()
                .search(table.id(0), query, request.services.deadline())
                .thenApply(response -> {
                    if (response instanceof Rejection rejection) {
                        throw ApiException.of(rejection);
                    }
                    return Reply.value(Step.requireNoError(((SearchReply.Answered) response).reply()));
                }));
    }
}
