package io.aitta.redis.port;

import io.aitta.api.ApiException;
import io.aitta.partition.replica.requests.Query;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.SearchReply;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.RedisException;
import java.util.ArrayList;
import java.util.List;

/**
 * The EXEC of a transaction with searches, which redis-py sends for a pipeline by default. The primary serves all
 * searches from one snapshot. An index follows the log, so a search could not see a write of its own transaction.
 */
final class SearchTransaction {

    /** Each waiting search takes about 1 KiB at the primary, and more than these would not finish before the deadline. */
    private static final int MAX_SEARCHES = 10_000;

    private SearchTransaction() {}

    static Plan plan(Request exec, List<Request> commands, boolean watchesKeys) {
        var services = exec.services;
        if (watchesKeys
                || commands.size() > MAX_SEARCHES
                || !commands.stream()
                        .allMatch(each -> each.command.isSearch()
                                && each.bytes(1).equals(commands.get(0).bytes(1)))) {
            throw RedisException.limit("a transaction with a search can have only searches of one index, at most "
                    + MAX_SEARCHES + ", and no WATCH; send the commands in a pipeline without MULTI");
        }
        commands.forEach(services.permissions()::admit);
        var table = exec.table();
        services.permissions().takeQuota(exec.client.table, commands);
        commands.forEach(services.monitors()::show);
        services.monitors().show(exec);
        var query = Query.Search.transaction(
                commands.stream().map(each -> each.from(0)).toList(),
                exec.client.isResp3(),
                services.limits().requestBytes(),
                exec.readableKeys());
        return new Plan.Async(() -> {
            long deadlineNanos = services.deadline();
            return services.routing()
                    .acrossSwitch(
                            table,
                            deadlineNanos,
                            routes -> services.node()
                                    .partitions()
                                    .search(routes.id(0), query, deadlineNanos)
                                    .thenApply(response -> reply(commands, response)));
        });
    }

    private static Reply reply(List<Request> commands, SearchReply response) {
        if (response instanceof Rejection rejection) {
            throw ApiException.of(rejection);
        }
        var replies = new ArrayList<Reply>();
        for (var part : Fragment.requireNoError(((SearchReply.Answered) response).reply())
                .getElementsList()) {
            var request = commands.get(replies.size());
            var reply = part.getKind() == RedisReply.Kind.ERROR
                    ? Reply.error(part.getText().toStringUtf8())
                    : Reply.value(part);
            request.services.statistics().completed(request.command, 0, reply);
            replies.add(reply);
        }
        return Reply.array(replies);
    }
}
