package io.aitta.redis.port;

import io.aitta.api.ApiException;
import io.aitta.api.TableNames;
import io.aitta.api.TableRoutes;
import io.aitta.common.NumberedDatabases;
import io.aitta.kv.Seals;
import io.aitta.platform.security.AccessDenied;
import io.aitta.platform.security.Principal;
import io.aitta.platform.security.Role;
import io.aitta.proto.record.v1.SealLevel;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.redis.DataCommands;
import io.aitta.redis.commands.Numbers;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.port.resp.Errors;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * Redis's numbered databases. Database 0 is the table {@code default}. Databases 1 to 15 are the single-partition
 * tables named "1" to "15", which SELECT creates on first use. These 16 tables together act as one Redis server, and
 * every other table acts as a server of its own.
 */
public final class Databases {
    private Databases() {}

    /** SELECT NUMBER or SELECT TABLE. */
    public static Plan select(Request request) {
        return afterCreating(request, () -> {
            String table = request.text(1);
            if (Numbers.read(request.bytes(1)).isPresent()
                    && !request.services.routing().now().hasTable(table)) {
                if (!table.equals("0")) {
                    throw request.services.isLoading()
                            ? TableNames.notKnownYet()
                            : new RedisException("ERR DB index is out of range");
                }
                table = Client.DEFAULT_TABLE;
            }
            choose(request, table);
            return Reply.OK;
        });
    }

    static void choose(Request request, String table) {
        if (table.startsWith("_")) {
            throw new RedisException("ERR the table '" + table + "' is a system table");
        }
        // SELECT 0 is part of some clients' handshakes, which must succeed while the node is loading.
        if (!request.services.isLoading() || !table.equals(Client.DEFAULT_TABLE)) {
            request.services.table(table);
        }
        request.client.table = table;
    }

    /**
     * Creates the numbered database that a SELECT names if it is missing, and then replies with {@code then}. Creating
     * it requires only the permission to write to it.
     */
    static Plan afterCreating(Request select, Supplier<Reply> then) {
        String table = select.text(1);
        var services = select.services;
        if (NumberedDatabases.numberOf(table) == 0 || services.routing().now().hasTable(table)) {
            return then.get();
        }
        var create = CreateTableRequest.newBuilder()
                .setName(table)
                .setSinglePartition(true)
                .build();
        return new Plan.Async(() -> services.admin()
                .createTable(create)
                .handle((created, failure) -> {
                    if (failure == null) {
                        services.permissions().auditChange(select, "created the table " + table);
                    } else if (ApiException.of(failure).reason() == ErrorReason.LOAD_CONFLICT) {
                        throw new RedisException(
                                "LOADING " + ApiException.of(failure).message());
                    } else if (ApiException.of(failure).reason() != ErrorReason.TABLE_EXISTS) {
                        throw Errors.of(failure);
                    }
                    return table;
                })
                .thenCompose(exists -> whenKnown(services, table))
                .thenApply(known -> then.get()));
    }

    /**
     * Completes when this node's topology has the table, or at the request deadline. The topology may lag, for example
     * if another node has only just created the table.
     */
    private static CompletableFuture<Void> whenKnown(Services services, String table) {
        var known = new CompletableFuture<Void>();
        Runnable check = () -> {
            if (services.routing().now().hasTable(table)) {
                known.complete(null);
            }
        };
        var subscription = services.node().topology().subscribe(topology -> check.run());
        check.run();
        return known.completeOnTimeout(null, services.node().deadline().get().toMillis(), TimeUnit.MILLISECONDS)
                .thenRun(subscription::close);
    }

    /**
     * The tables that a command on all databases, such as FLUSHALL, covers: the existing numbered databases if the
     * client has selected one, and otherwise only the selected table. Tables for which it lacks the role are left out.
     */
    public static List<TableRoutes> all(Request request, Role role) {
        var routing = request.services.routing().now();
        var client = request.client;
        var numbered = NumberedDatabases.TABLES;
        return (numbered.contains(client.table) ? numbered.stream().filter(routing::hasTable) : Stream.of(client.table))
                .filter(table -> client.may(role, table))
                .map(routing::table)
                .toList();
    }

    public static Plan flushAll(Request request) {
        var tables = all(request, Role.READ_WRITE).stream()
                .filter(table -> mayFlush(request.client.authenticatedCaller(), table.name()))
                .toList();
        tables.forEach(TableRoutes::requireInService);
        for (var table : tables) {
            // The databases are flushed independently, so a rejection by one of them would come too late for the
            // others.
            if (request.services
                    .node()
                    .topology()
                    .loadOf(table.name())
                    .filter(load -> load.isMerge() && !load.isSwitching())
                    .isPresent()) {
                throw ApiException.rejectedByReplica(
                        Seals.rejection(SealLevel.SEAL_LEVEL_WRITES).getRejected());
            }
        }
        var fragments = tables.stream()
                .flatMap(table -> new CommandPlanner(request.in(table), DataCommands.named("flushall"), request.from(1))
                        .fragments().stream())
                .toList();
        return new Plan.Keyed(fragments, replies -> Reply.OK);
    }

    private static boolean mayFlush(Principal caller, String table) {
        try {
            caller.requireFlush(table);
            return true;
        } catch (AccessDenied denied) {
            return false;
        }
    }
}
