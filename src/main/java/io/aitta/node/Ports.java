package io.aitta.node;

import io.aitta.common.HostPort;
import io.aitta.platform.config.DataDirectory;
import io.aitta.platform.config.Settings;
import io.aitta.topology.NodeInfo;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;

/**
 * The ports of a node; 0 stands for any free port, and for the Redis port of a node that has none.
 *
 * @param sentinel absent if the node has no Sentinel port
 */
record Ports(int grpc, int cluster, int replication, int http, int redis, OptionalInt sentinel) {
    static final Ports FREE = new Ports(0, 0, 0, 0, 0, OptionalInt.of(0));

    Map<String, Object> asSettings() {
        return Map.of(
                "aitta.grpc.port",
                grpc,
                "aitta.node.cluster-port",
                cluster,
                "aitta.node.replication-port",
                replication,
                "aitta.http.port",
                http,
                "aitta.redis.port",
                redis,
                "aitta.sentinel.port",
                sentinel.isPresent() ? Integer.toString(sentinel.getAsInt()) : "off");
    }

    /** What a node with these ports registers in the topology. */
    NodeInfo nodeInfo(Settings settings, DataDirectory directory) {
        var node = settings.node();
        var info = NodeInfo.unregistered(
                        directory.identity().nodeId(),
                        directory.identity().incarnation(),
                        node.host(),
                        grpc,
                        cluster,
                        http,
                        node.zone(),
                        node.weight())
                .withRedisEndpoint(redis == 0 ? "" : HostPort.of(node.host(), redis))
                .withSentinelEndpoint(sentinelEndpoint(node.host()).orElse(""));
        // If Redis has an external listener, the ordinary Sentinel port hands out internal addresses, so external
        // clients get only Sentinel's external listener, if there is one.
        int externalSentinel = redis != 0 && settings.redis().externalListener().isPresent()
                ? settings.sentinel().externalListener().orElse(0)
                : sentinel.orElse(0);
        int externalRedis = redis == 0 ? 0 : settings.redis().externalListener().orElse(redis);
        return settings.external()
                .map(external -> info.withExternal(external.endpoints(grpc, http, externalRedis, externalSentinel)))
                .orElse(info);
    }

    Optional<String> sentinelEndpoint(String host) {
        return sentinel.stream().mapToObj(port -> HostPort.of(host, port)).findAny();
    }
}
