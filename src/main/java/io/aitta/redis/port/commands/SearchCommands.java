package io.aitta.redis.port.commands;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.partition.replica.requests.Query;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.SearchReply;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.DataCommands;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.port.CommandPlanner;
import io.aitta.redis.port.Fragment;
import io.aitta.redis.port.Plan;
import io.aitta.redis.port.Reply;
import io.aitta.redis.port.Request;
import io.aitta.redis.search.schema.IndexCommands;
import java.util.ArrayList;
import java.util.List;

/**
 * The FT commands that need an index, and not only its definition. They are passed to the primary unparsed, and are
 * always strong reads.
 */
final class SearchCommands {

    private SearchCommands() {}

    /**
     * FT.CREATE. The partition itself rejects an index after a split, but a split that has only been requested must be
     * checked here.
     */
    static Plan create(Request request) {
        if (request.table().partitions() > 1) {
            throw new RedisException(IndexCommands.ONE_PARTITION);
        }
        return CommandPlanner.plan(request, DataCommands.named("ft.create"));
    }

    /** FT.DROPINDEX and FT.DROP. Documents are deleted by a series of writes, each of which has its own deadline. */
    static Plan drop(Request request) {
        return IndexCommands.deletesDocuments(request)
                ? dropStep(request, List.of(request.bytes(1)))
                : CommandPlanner.plan(request, DataCommands.named(request.command.name()));
    }

    private static Plan dropStep(Request request, List<ByteString> arguments) {
        var fragments = new CommandPlanner(request, DataCommands.named("ft._dropstep"), arguments).fragments();
        return new Plan.Keyed(fragments, replies -> {
            var next = replies.get(0).getElementsList().stream()
                    .map(RedisReply::getText)
                    .toList();
            return next.isEmpty() ? Reply.OK : dropStep(request, next);
        });
    }

    /** The cursor may have advanced. Clients repeat a command after TRYAGAIN, and would then skip a page. */
    private static RedisException lostPage(Rejection rejection) {
        return new RedisException(
                "Cursor not found: a page may be lost (" + rejection.message() + "); run the aggregation again");
    }

    static Plan search(Request request) {
        var table = request.table();
        int maxBytes = request.services.limits().requestBytes();
        if (request.byteCount > maxBytes) {
            throw RedisException.tooLarge("query", maxBytes);
        }
        var arguments = new ArrayList<>(List.of(ByteString.copyFromUtf8(request.command.name())));
        arguments.addAll(request.from(1));
        var query = new Query.Search(arguments, request.client.isResp3(), maxBytes, request.readableKeys());
        return new Plan.Async(() -> request.services
                .node()
                .partitions()
                .search(table.id(0), query, request.services.deadline())
                .thenApply(response -> {
                    if (response instanceof Rejection rejection) {
                        throw query.advancesCursor() ? lostPage(rejection) : ApiException.of(rejection);
                    }
                    return Reply.value(Fragment.requireNoError(((SearchReply.Answered) response).reply()));
                }));
    }
}
