package io.aitta.redis.port.commands;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.DataCommands;
import io.aitta.redis.commands.ScanOptions;
import io.aitta.redis.commands.collections.FieldCursors;
import io.aitta.redis.port.CommandPlanner;
import io.aitta.redis.port.Plan;
import io.aitta.redis.port.Reply;
import io.aitta.redis.port.Request;
import io.aitta.redis.port.ScanCursors;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;

/**
 * The HSCAN command. Its cursors need the node's {@link ScanCursors}, which a replica cannot use, so it is implemented here
 * by reading pages of HGETALL or HKEYS. A transaction cannot wait for the position of another node, so a scan that begins
 * in a transaction has {@link FieldCursors}, as in a script. The data command continues such scans.
 */
public final class HashScans {
    private static final long DEFAULT_PAGE = 10;
    private static final int LARGEST_PAGE = 10_000;

    private HashScans() {}

    private static CommandPlanner read(Request request, boolean withValues) {
        return new CommandPlanner(
                request, DataCommands.named(withValues ? "hgetall" : "hkeys"), List.of(request.bytes(1)));
    }

    public static Plan scan(Request request) {
        var options = ScanOptions.read(request, 3, true);
        // UTF-8 would give different binary keys the same scope, so that one user could continue at another's field.
        String scope = request.client.table() + '\0' + request.bytes(1).toString(StandardCharsets.ISO_8859_1);
        var services = request.services;
        long cursor = ScanOptions.cursor(request, 2);
        if (FieldCursors.isIssuedHere(cursor) || request.isQueued() && cursor == 0) {
            return CommandPlanner.plan(request, DataCommands.named("hscan"));
        }
        var found = services.cursors().find(scope, cursor, !request.isQueued());
        if (found.isDone()) {
            return scan(request, options, scope, found.join());
        }
        // The position must be fetched from another node, so the page is read outside the connection's partition queue.
        // It may therefore run concurrently with pipelined writes, which is allowed for any page after the first.
        var level = request.client.levelOfKeyReads();
        var pinned = request.in(request.table());
        return new Plan.Async(() -> found.thenApply(from -> scan(pinned, options, scope, from))
                .thenCompose(page -> services.fragments()
                        .readAll(page.fragments(), level, services.deadline())
                        .thenApply(done -> (Reply) page.next())));
    }

    private static Plan.Keyed scan(Request request, ScanOptions options, String scope, ScanCursors.Position from) {
        int count = (int) Math.min(options.count(DEFAULT_PAGE), LARGEST_PAGE);
        return new Plan.Keyed(List.of(read(request, !options.namesOnly()).page(from.after(), count)), replies -> {
            var page = replies.get(0);
            var texts = Lists.transform(page.getElementsList(), RedisReply::getText);
            var fields = Lists.partition(texts, options.namesOnly() ? 1 : 2);
            long next = 0;
            if (page.hasNext()) {
                fields = fields.subList(0, Math.min(count, fields.size()));
                var lastName = fields.get(fields.size() - 1).get(0);
                next = request.services.cursors().keep(scope, from, from.movedTo(0, lastName));
            }
            var found = new ArrayList<ByteString>();
            var matcher = options.limitedMatcher();
            for (var field : fields) {
                if (matcher.test(field.get(0))) {
                    found.addAll(field);
                }
            }
            return Reply.value(ScanOptions.reply(next, found));
        });
    }
}
