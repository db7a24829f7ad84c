package io.aitta.api.redis;

import io.aitta.node.security.Role;
import java.util.LinkedHashMap;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/**
 * The reply to INFO, with the values that tools for Redis expect. {@code aitta info} shows the state of the cluster in
 * detail.
 */
final class ServerInfo {
    private static final Set<String> ALL = Set.of("DEFAULT", "ALL", "EVERYTHING");

    /** Charged for each reply, since a transaction may hold thousands. */
    private static final int HEAP_BYTES = 16 << 10;

    private final Request request;
    private final Set<String> wanted;
    private final StringBuilder text = new StringBuilder();

    ServerInfo(Request request) {
        this.request = request;
        this.wanted = IntStream.range(1, request.size()).mapToObj(request::word).collect(Collectors.toSet());
    }

    CompletionStage<String> sections() {
        request.client.collected.require(HEAP_BYTES);
        var clients = request.services.clients();
        var subscriptions = request.services.subscriptions();
        section("Server", server());
        section(
                "Clients",
                Map.of(
                        "connected_clients",
                        clients.count(),
                        "maxclients",
                        clients.limit(),
                        "blocked_clients",
                        clients.all().stream()
                                .map(client -> client.waiter)
                                .filter(waiter -> waiter != null && waiter.isWaiting())
                                .count(),
                        "total_blocking_keys",
                        blockingKeys(waiter -> true),
                        "total_blocking_keys_on_nokey",
                        blockingKeys(waiter -> waiter.request.command.name().equals("xreadgroup"))));
        section("Memory", memory());
        section("Persistence", Map.of("loading", 0, "aof_enabled", 1));
        section(
                "Stats",
                Map.of(
                        "total_connections_received",
                        clients.connections(),
                        "total_commands_processed",
                        clients.commands(),
                        "evicted_keys",
                        0,
                        "pubsub_channels",
                        subscriptions.count(Subscription.Kind.CHANNEL),
                        "pubsub_patterns",
                        subscriptions.count(Subscription.Kind.PATTERN)));
        var replication = ReplicationView.of(request);
        section("Replication", replication.info(request));
        section("Cluster", Map.of("cluster_enabled", replication.isCluster() ? 1 : 0));
        return keyspace().thenApply(lines -> {
            section("Keyspace", lines);
            return text.toString();
        });
    }

    private long blockingKeys(Predicate<Waiter> filter) {
        return request.services.clients().all().stream()
                .map(client -> client.waiter)
                .filter(waiter -> waiter != null && filter.test(waiter))
                .flatMap(waiter -> waiter.blocking.keys().stream()
                        .map(key -> Map.entry(waiter.request.table().name(), key)))
                .distinct()
                .count();
    }

    private Map<String, Object> server() {
        long seconds = (System.currentTimeMillis() - request.services.clients().sinceMillis()) / 1000;
        String address = request.client.localAddress;
        var server = new LinkedHashMap<String, Object>();
        server.put("redis_version", ServerCommands.REDIS_VERSION);
        server.put("redis_mode", ReplicationView.of(request).mode());
        server.put("server_name", "aitta");
        server.put("aitta_node", request.services.node().self().value());
        server.put("os", System.getProperty("os.name"));
        server.put("arch_bits", 64);
        server.put("process_id", ProcessHandle.current().pid());
        server.put("tcp_port", address.substring(address.lastIndexOf(':') + 1));
        server.put("uptime_in_seconds", seconds);
        server.put("uptime_in_days", seconds / 86_400);
        return server;
    }

    private Map<String, ?> memory() {
        long used = Runtime.getRuntime().totalMemory() - Runtime.getRuntime().freeMemory();
        return Map.of(
                "used_memory",
                used,
                "used_memory_human",
                (used >> 20) + "M",
                "number_of_cached_scripts",
                request.services.scripts().cachedCount(),
                "maxmemory",
                0,
                "maxmemory_policy",
                "noeviction");
    }

    private CompletionStage<Map<String, String>> keyspace() {
        CompletionStage<Map<String, String>> all = CompletableFuture.completedFuture(new LinkedHashMap<>());
        if (!isWanted("Keyspace")) {
            return all;
        }
        for (var table : Databases.all(request, Role.READ_ONLY)) {
            all = all.thenCombine(ScanCommands.count(request.in(table)), (lines, keys) -> {
                if (keys > 0) {
                    lines.put("db" + Databases.numberOf(table.name()), "keys=" + keys + ",expires=0,avg_ttl=0");
                }
                return lines;
            });
        }
        return all;
    }

    private boolean isWanted(String section) {
        return wanted.isEmpty()
                || wanted.contains(section.toUpperCase(Locale.ROOT))
                || wanted.stream().anyMatch(ALL::contains);
    }

    private void section(String name, Map<String, ?> lines) {
        if (!isWanted(name)) {
            return;
        }
        if (text.length() > 0) {
            text.append("\r\n");
        }
        text.append("# ").append(name).append("\r\n");
        lines.forEach((key, value) -> text.append(key).append(':').append(value).append("\r\n"));
    }
}
