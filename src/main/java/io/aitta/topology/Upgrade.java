package io.aitta.topology;

import io.aitta.common.NodeId;
import io.aitta.proto.v1.ErrorReason;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/**
 * The progress of a rolling upgrade, judged by the releases with which the nodes have registered. Lost nodes are
 * ignored.
 */
public record Upgrade(Topology topology) {
    /** The highest cluster version that any node supports, and at least the current one. */
    public int targetVersion() {
        return nodes(node -> true).stream()
                .mapToInt(node -> node.release().maxVersion())
                .reduce(topology.clusterVersion(), Math::max);
    }

    public boolean isSupportedByAll(int version) {
        return nodes(node -> !node.release().supports(version)).isEmpty();
    }

    /**
     * The reason why the cluster version cannot be raised to {@code version} now; empty if it can, or if the cluster
     * has that version already. A node that is down prevents it, because the node may be restarting with a release
     * other than the one with which it has registered.
     */
    public Optional<Rejection> obstacleTo(int version, Set<NodeId> up) {
        int current = topology.clusterVersion();
        if (version == current) {
            return Optional.empty();
        }
        if (version < current) {
            return rejection(
                    ErrorReason.UNSUPPORTED_VERSION,
                    "the cluster has version " + current + ", which cannot be lowered to " + version);
        }
        if (!isSupportedByAll(version)) {
            return rejection(
                    ErrorReason.UNSUPPORTED_VERSION,
                    "cluster version " + version + " is not supported by release "
                            + byRelease(nodes(node -> !node.release().supports(version)))
                            + "; upgrade these nodes first");
        }
        var down = nodes(node -> !up.contains(node.id()));
        return down.isEmpty()
                ? Optional.empty()
                : rejection(
                        ErrorReason.NODE_NOT_UP,
                        "every node must be up to finalize an upgrade; start " + ids(down)
                                + ", or use 'aitta node remove --force' for a node that is gone for good");
    }

    /**
     * Lists the releases and their nodes, as in "0.2.0 on n1, n2 and 0.3.0 on n3"; empty if all nodes run the same
     * release.
     */
    public Optional<String> mixedReleases() {
        var all = nodes(node -> true);
        return all.stream().map(node -> node.release().name()).distinct().count() > 1
                ? Optional.of(byRelease(all))
                : Optional.empty();
    }

    private List<NodeInfo> nodes(Predicate<NodeInfo> filter) {
        return topology.nodes().stream()
                .filter(node -> !node.lost())
                .filter(filter)
                .toList();
    }

    private static String byRelease(List<NodeInfo> nodes) {
        return nodes.stream()
                .collect(Collectors.groupingBy(node -> node.release().name(), TreeMap::new, Collectors.toList()))
                .entrySet()
                .stream()
                .map(release -> release.getKey() + " on " + ids(release.getValue()))
                .collect(Collectors.joining(" and "));
    }

    private static String ids(List<NodeInfo> nodes) {
        return nodes.stream().map(node -> node.id().value()).collect(Collectors.joining(", "));
    }

    private static Optional<Rejection> rejection(ErrorReason reason, String message) {
        return Optional.of(new Rejection(reason, message));
    }
}
