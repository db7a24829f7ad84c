package io.aitta.platform.config;

import io.aitta.common.HostPort;
import io.aitta.common.NodeId;
import io.aitta.topology.NodeInfo;
import java.net.URI;
import java.net.URISyntaxException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;

/**
 * The identity and location of this node; the section {@code aitta.node}.
 *
 * @param id the configured node id. If empty, the id in the data directory is used, or a new one is generated
 * @param dataDir the directory for all data of the node
 * @param host the name or address by which other nodes, and clients in their network, reach this one
 * @param bind the name or address on which all ports listen; may be a wildcard address
 * @param clusterPort the port for cluster membership and requests between nodes; 0 means any free port
 * @param replicationPort the port for messages between replicas; 0 means any free port
 * @param seeds the cluster ports of other nodes, as HOST:PORT. If there are none, this node bootstraps a cluster, or
 *     waits to be joined
 * @param relocated whether the node may start at a new address even if its seeds include no node of its former cluster
 * @param waitForPeers how long restarted nodes that are a minority wait for the other nodes, which may still be running
 * @param rejoinIfRemoved whether a removed node sets its data aside and joins as a new one, instead of exiting
 * @param zone the node's location; the replicas of a partition are spread over zones
 * @param weight the node's share of the replicas, compared with other nodes; 0 for none
 */
public record NodeSettings(
        Optional<NodeId> id,
        Path dataDir,
        String host,
        String bind,
        int clusterPort,
        int replicationPort,
        List<String> seeds,
        boolean relocated,
        Duration waitForPeers,
        boolean rejoinIfRemoved,
        String zone,
        int weight) {
    private static final Pattern ZONE = Pattern.compile("[A-Za-z0-9._-]{1,64}");

    static NodeSettings read(ConfigSection section) {
        return new NodeSettings(
                id(section),
                dataDir(section),
                host(section),
                bind(section),
                section.integer("cluster-port", 0, 65_535),
                section.integer("replication-port", 0, 65_535),
                seeds(section),
                section.flag("relocated"),
                section.duration("wait-for-peers", Duration.ofSeconds(1), Duration.ofHours(1)),
                section.flag("rejoin-if-removed"),
                zone(section),
                section.integer("weight", 0, NodeInfo.MAX_WEIGHT));
    }

    private static Optional<NodeId> id(ConfigSection section) {
        String id = section.string("id");
        try {
            return id.isEmpty() ? Optional.empty() : Optional.of(new NodeId(id));
        } catch (IllegalArgumentException illegal) {
            throw new ConfigException(illegal.getMessage(), illegal);
        }
    }

    private static Path dataDir(ConfigSection section) {
        String directory = section.string("data-dir");
        section.require(!directory.isBlank(), "data-dir", "the name of a directory");
        return LocalPaths.of(directory);
    }

    private static String host(ConfigSection section) {
        return advertisedHost(section, "other nodes and clients");
    }

    /**
     * Reads the key {@code host}, which must not be a wildcard address, because it is advertised.
     *
     * @param others who connects to this address, for the error message
     */
    static String advertisedHost(ConfigSection section, String others) {
        String host = withoutBrackets(section.string("host"));
        section.require(
                isHostAndPort(HostPort.of(host, 1)) && !host.equals("0.0.0.0") && !host.equals("::"),
                "host",
                "a name or address by which " + others
                        + " reach this one, without a port; a name has letters, digits, '-' and"
                        + " '.' (to listen on all addresses, use --bind 0.0.0.0)");
        return host;
    }

    private static String bind(ConfigSection section) {
        String bind = withoutBrackets(section.string("bind"));
        if (bind.isEmpty()) {
            return host(section);
        }
        section.require(
                isHostAndPort(HostPort.of(bind, 1)),
                "bind",
                "a name or address of this machine without a port, or 0.0.0.0 for all its addresses");
        return bind;
    }

    private static String withoutBrackets(String host) {
        return host.startsWith("[") && host.endsWith("]") ? host.substring(1, host.length() - 1) : host;
    }

    private static List<String> seeds(ConfigSection section) {
        var seeds = new ArrayList<String>();
        for (String seed : section.strings("seeds")) {
            section.require(
                    isHostAndPort(seed),
                    "seeds",
                    "HOST:PORT of other nodes' cluster ports, such as 10.0.0.1:7401 or [fd00::1]:7401");
            seeds.add(seed);
        }
        return List.copyOf(seeds);
    }

    /** Whether the text is a valid HOST:PORT, by the same rules that other nodes and clients use to parse addresses. */
    private static boolean isHostAndPort(String text) {
        try {
            var address = new URI("aitta://" + text);
            return address.getHost() != null
                    && address.getPort() >= 1
                    && address.getPort() <= 65_535
                    && text.equals(address.getHost() + ":" + address.getPort());
        } catch (URISyntaxException e) {
            return false;
        }
    }

    private static String zone(ConfigSection section) {
        String zone = section.string("zone");
        section.require(ZONE.matcher(zone).matches(), "zone", "1 to 64 letters, digits, '-', '_' and '.'");
        return zone;
    }
}
