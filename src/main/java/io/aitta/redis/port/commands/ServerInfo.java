package io.aitta.redis.port.commands;

import io.aitta.common.NumberedDatabases;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.platform.security.Role;
import io.aitta.redis.port.ConnectionCommands;
import io.aitta.redis.port.Databases;
import io.aitta.redis.port.Modules;
import io.aitta.redis.port.Request;
import io.aitta.redis.port.Waiter;
import io.aitta.redis.port.cluster.ReplicationView;
import io.aitta.redis.port.push.Subscription;
import io.aitta.redis.port.resp.Errors;
import io.aitta.storage.rocksdb.ReplicaStore.Estimate;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * The reply to INFO, with the values that tools for Redis expect. {@code aitta info} shows the state of the cluster in
 * detail.
 */
final class ServerInfo {
    private static final Set<String> ALL = Set.of("ALL", "EVERYTHING");
    private static final Set<String> NOT_BY_DEFAULT = Set.of("Commandstats", "Latencystats");

    /**
     * How long INFO waits for the primaries' key counts before it asks any replica. Health checks and connecting
     * clients send INFO, so it must not wait for a failover.
     */
    private static final Duration PRIMARY_TIMEOUT = Duration.ofMillis(500);

    /** The memory that is charged for each INFO reply, because a transaction may contain thousands of them. */
    private static final int HEAP_BYTES = 16 << 10;

    private final Request request;
    private final KeyCounts keyCounts;
    private final Set<String> wanted;
    private final StringBuilder text = new StringBuilder();

    ServerInfo(Request request, KeyCounts keyCounts) {
        this.request = request;
        this.keyCounts = keyCounts;
        this.wanted = IntStream.range(1, request.size()).mapToObj(request::word).collect(Collectors.toSet());
    }

    CompletionStage<String> sections() {
        request.client.collected().require(HEAP_BYTES);
        section("Server", this::server);
        section("Clients", this::clients);
        if (request.client.isOnSentinelPort) {
            section("CPU", ProcessInfo::cpu);
            section("Sentinel", () -> Sentinel.info(request));
            return CompletableFuture.completedFuture(finish());
        }
        section("Memory", this::memory);
        section("Persistence", () -> Map.of("loading", request.services.isLoading() ? 1 : 0, "aof_enabled", 1));
        section("Stats", this::stats);
        var replication = request.replication();
        section("Replication", () -> replication.info(request.services.node().self()));
        section("CPU", ProcessInfo::cpu);
        if (isWanted("Modules")) {
            append("Modules", Modules.info());
        }
        section("Commandstats", request.services.statistics()::commands);
        section("Errorstats", request.services.statistics()::errors);
        section("Latencystats", request.services.statistics()::latencies);
        section("Cluster", () -> Map.of("cluster_enabled", replication.isCluster() ? 1 : 0));
        return keyspace().thenApply(lines -> {
            section("Keyspace", () -> lines);
            return finish();
        });
    }

    private String finish() {
        request.client.collected().require(Math.max(0, text.length() - HEAP_BYTES));
        return text.toString();
    }

    private Map<String, ?> clients() {
        var clients = request.services.clients();
        var waiters = new ArrayList<Waiter>();
        int tracking = 0;
        for (var client : clients.all()) {
            var waiter = client.blockedBy();
            if (waiter != null) {
                waiters.add(waiter);
            }
            tracking += client.tracker() != null ? 1 : 0;
        }
        var lines = new LinkedHashMap<String, Object>();
        lines.put("connected_clients", clients.count());
        lines.put("maxclients", clients.limit());
        lines.put("blocked_clients", waiters.size());
        lines.put("tracking_clients", tracking);
        lines.put("total_blocking_keys", blockingKeys(waiters.stream()));
        lines.put(
                "total_blocking_keys_on_nokey",
                blockingKeys(waiters.stream()
                        .filter(waiter -> waiter.request.command.name().equals("xreadgroup"))));
        return lines;
    }

    private static long blockingKeys(Stream<Waiter> waiters) {
        return waiters.flatMap(waiter -> waiter.blocking.keys().stream()
                        .map(key -> Map.entry(waiter.request.table().name(), key)))
                .distinct()
                .count();
    }

    private Map<String, Object> server() {
        long seconds = request.services.clients().uptime().toSeconds();
        String address = request.client.localAddress;
        var server = new LinkedHashMap<String, Object>();
        server.put("redis_version", ConnectionCommands.REDIS_VERSION);
        server.put(
                "redis_mode",
                request.client.isOnSentinelPort
                        ? ReplicationView.SENTINEL_MODE
                        : request.replication().mode());
        server.put("server_name", "aitta");
        server.put("aitta_node", request.services.node().self().value());
        server.put(
                "aitta_cluster_id", request.services.node().topology().current().getClusterId());
        server.put("os", System.getProperty("os.name"));
        server.put("arch_bits", 64);
        server.put("process_id", ProcessHandle.current().pid());
        server.put("tcp_port", address.substring(address.lastIndexOf(':') + 1));
        server.put("uptime_in_seconds", seconds);
        server.put("uptime_in_days", seconds / 86_400);
        return server;
    }

    private Map<String, ?> memory() {
        var memory = ProcessInfo.memory();
        memory.put("number_of_cached_scripts", request.services.scripts().cachedCount());
        memory.put("maxmemory", 0);
        memory.put("maxmemory_policy", "noeviction");
        return memory;
    }

    private Map<String, ?> stats() {
        var subscriptions = request.services.subscriptions();
        var stats = request.services.statistics().totals();
        stats.put("evicted_keys", 0);
        stats.put("pubsub_channels", subscriptions.count(Subscription.Kind.CHANNEL));
        stats.put("pubsub_patterns", subscriptions.count(Subscription.Kind.PATTERN));
        stats.put("pubsubshard_channels", subscriptions.count(Subscription.Kind.SHARD));
        stats.putAll(request.services.tracking().statistics());
        return stats;
    }

    private CompletionStage<Map<String, String>> keyspace() {
        CompletionStage<Map<String, String>> all = CompletableFuture.completedFuture(new LinkedHashMap<>());
        if (!isWanted("Keyspace")) {
            return all;
        }
        // A client that asks for this section by name, or has written, is likely to look at the numbers.
        boolean mustBeCurrent = request.client.takeMayHaveWritten() || wanted.contains("KEYSPACE");
        for (var table : Databases.all(request, Role.READ_ONLY)) {
            String name = "db" + NumberedDatabases.numberOf(table.name());
            all = all.thenCombine(keysOf(request.in(table), name, mustBeCurrent), (lines, line) -> {
                lines.putAll(line);
                return lines;
            });
        }
        return all;
    }

    /** Asks the primaries for the counts, and falls back to any replicas. */
    private static CompletionStage<Estimate> count(Request inTable) {
        return ScanCommands.count(inTable, ReadLevel.STRONG, System.nanoTime() + PRIMARY_TIMEOUT.toNanos())
                .exceptionallyCompose(
                        unavailable -> ScanCommands.count(inTable, ReadLevel.EVENTUAL, inTable.services.deadline()));
    }

    /** Builds a database's line of the Keyspace section, or no line if the database is empty. */
    private CompletionStage<Map<String, String>> keysOf(Request inTable, String name, boolean mustBeCurrent) {
        return keyCounts
                .get(inTable.table().id(0), mustBeCurrent, () -> count(inTable))
                .handle((total, failure) -> {
                    if (failure != null) {
                        return Map.of(
                                "uncounted_" + name, Errors.of(failure).reason().name());
                    }
                    String line = "keys=" + total.keys() + ",expires=" + total.expiring() + ",avg_ttl="
                            + total.meanTtlMillis();
                    return total.keys() == 0 ? Map.of() : Map.of(name, line);
                });
    }

    private boolean isWanted(String section) {
        return (wanted.isEmpty() || wanted.contains("DEFAULT")) && !NOT_BY_DEFAULT.contains(section)
                || wanted.contains(section.toUpperCase(Locale.ROOT))
                || wanted.stream().anyMatch(ALL::contains);
    }

    private void section(String name, Supplier<Map<String, ?>> lines) {
        if (isWanted(name)) {
            append(name, lines.get().entrySet());
        }
    }

    private void append(String name, Collection<? extends Map.Entry<String, ?>> lines) {
        if (text.length() > 0) {
            text.append("\r\n");
        }
        text.append("# ").append(name).append("\r\n");
        lines.forEach(line ->
                text.append(line.getKey()).append(':').append(line.getValue()).append("\r\n"));
    }
}
