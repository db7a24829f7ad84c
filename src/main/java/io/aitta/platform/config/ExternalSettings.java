package io.aitta.platform.config;

import io.aitta.common.HostPort;
import io.aitta.proto.v1.ExternalEndpoints;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;

/**
 * How clients outside the nodes' network reach this node, such as through published ports or NAT; the section
 * {@code aitta.external}. The node only advertises this address, and does not listen on it.
 *
 * @param grpcPort the advertised gRPC port; empty to advertise the port on which the node listens. The other ports work
 *     in the same way
 */
public record ExternalSettings(
        String host, OptionalInt grpcPort, OptionalInt httpPort, OptionalInt redisPort, OptionalInt sentinelPort) {
    /** Reads the section; empty if the node has no external address. */
    static Optional<ExternalSettings> read(ConfigSection section) {
        if (section.string("host").isEmpty()) {
            for (String port : List.of("grpc-port", "http-port", "redis-port", "sentinel-port")) {
                section.require(
                        section.portUnless("auto", port).isEmpty(),
                        port,
                        "set together with aitta.external.host (--external-host)");
            }
            return Optional.empty();
        }
        return Optional.of(new ExternalSettings(
                NodeSettings.advertisedHost(section, "clients outside the nodes' network"),
                section.portUnless("auto", "grpc-port"),
                section.portUnless("auto", "http-port"),
                section.portUnless("auto", "redis-port"),
                section.portUnless("auto", "sentinel-port")));
    }

    /**
     * The endpoints of a node that listens on these ports.
     *
     * @param redis the port for external Redis clients; 0 if the node has none
     * @param sentinel the Sentinel port for external clients; 0 if the node has none
     */
    public ExternalEndpoints endpoints(int grpc, int http, int redis, int sentinel) {
        return ExternalEndpoints.newBuilder()
                .setGrpcEndpoint(HostPort.of(host, grpcPort.orElse(grpc)))
                .setHttpEndpoint(HostPort.of(host, httpPort.orElse(http)))
                .setRedisEndpoint(redis == 0 ? "" : HostPort.of(host, redisPort.orElse(redis)))
                .setSentinelEndpoint(sentinel == 0 ? "" : HostPort.of(host, sentinelPort.orElse(sentinel)))
                .build();
    }
}
