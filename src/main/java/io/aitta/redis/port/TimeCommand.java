package io.aitta.redis.port;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.api.TableRoutes;
import io.aitta.common.SlotRange;
import io.aitta.kv.LogClock;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.platform.security.Role;
import io.aitta.proto.record.v1.RedisRequest;
import io.aitta.redis.DataCommands;
import io.aitta.redis.commands.Replies;
import java.util.List;
import java.util.Optional;

/**
 * The TIME command outside of scripts. Applications use it as the one clock that all their processes share, and compare
 * it with expiry times and stream ids. The nodes' clocks may differ by seconds, so TIME runs as an operation in the log
 * of the selected table's first partition, just as a script that calls TIME would. Thread-safe.
 */
public final class TimeCommand {
    /** This node's clock, for connections that cannot use a table's: see {@link #tableOf}. */
    @GuardedBy("this")
    private final LogClock nodeClock = new LogClock(0);

    public Plan plan(Request request) {
        // A transaction replaces this plan if it runs in a partition.
        var ofTable =
                request.isQueued() ? Optional.<Plan>empty() : tableOf(request).<Plan>map(table -> in(table, request));
        return ofTable.orElseGet(() -> Reply.value(Replies.time(nodeMicros(request))));
    }

    private synchronized long nodeMicros(Request request) {
        nodeClock.advanceToMicros(request.services.node().partitions().nowMicros());
        nodeClock.tick();
        return nodeClock.read();
    }

    /**
     * Returns the table whose clock a request without keys uses, and charges the request to that table's quota. Empty
     * if the client reads from replicas (READONLY), or if its table does not exist or it may not read it.
     */
    public static Optional<TableRoutes> tableOf(Request request) {
        var client = request.client;
        if (client.readLevel() != ReadLevel.STRONG
                || !request.routes().hasTable(client.table())
                || client.keys(Role.READ_ONLY, client.table()).isEmpty()) {
            return Optional.empty();
        }
        var table = request.routes().table(client.table());
        request.services.permissions().takeQuota(client.table(), 1, request.byteCount);
        return Optional.of(table);
    }

    /**
     * Plans TIME as a fragment in a table. The fragment is a write, because only a committed log entry keeps the next primary
     * from returning the same time again.
     */
    public static Plan.Keyed in(TableRoutes table, Request request) {
        var time = RedisRequest.newBuilder()
                .addCommands(DataCommands.named("time").with(List.of()))
                .setTable(table.redisSettings(request.services.limits()))
                .build();
        return new Plan.Keyed(
                List.of(new Fragment(table, SlotRange.of(0), time, null)), replies -> Reply.value(replies.get(0)));
    }
}
