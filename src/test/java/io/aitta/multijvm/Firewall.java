package io.aitta.multijvm;

import io.aitta.Prerequisites;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.UUID;
import java.util.stream.Collectors;

/**
 * Drops packets between the nodes of a cluster, with nftables. Unlike {@link Links}, it lets TCP retransmit and back off as in a real
 * network. Clients are not affected. Without root, the test is skipped.
 */
final class Firewall implements AutoCloseable {
    private final String table = "inet aitta_" + UUID.randomUUID().toString().replace("-", "");
    private final Cluster cluster;

    Firewall(Cluster cluster) {
        this.cluster = cluster;
        Prerequisites.require(works(), "root, and nft of the package nftables");
        nft("add table " + table + "\nadd chain " + table + " in { type filter hook input priority 0; }");
    }

    private static boolean works() {
        try {
            nft("list tables");
            return true;
        } catch (UncheckedIOException | AssertionError missing) {
            return false;
        }
    }

    /** Cuts some nodes off from all others. Like every fault, it replaces the one before, in one step. */
    void isolate(ClusterNode... side) {
        dropAround(List.of(side), "");
    }

    void blockPort(ClusterNode node, int port) {
        nft(flush() + rule("ip daddr " + node.host() + " tcp dport " + port));
    }

    /** What a wrong MTU does. */
    void dropLargePackets(ClusterNode node) {
        dropAround(List.of(node), " meta length gt 1400");
    }

    void heal() {
        nft(flush());
    }

    private void dropAround(List<ClusterNode> side, String condition) {
        String inside = addresses(side);
        String outside = addresses(
                cluster.nodes().stream().filter(node -> !side.contains(node)).toList());
        nft(flush()
                + rule("ip saddr " + inside + " ip daddr " + outside + condition)
                + rule("ip saddr " + outside + " ip daddr " + inside + condition));
    }

    private static String addresses(List<ClusterNode> nodes) {
        return nodes.stream().map(node -> node.host()).collect(Collectors.joining(", ", "{ ", " }"));
    }

    private String flush() {
        return "flush chain " + table + " in\n";
    }

    private String rule(String match) {
        return "add rule " + table + " in " + match + " drop\n";
    }

    private static void nft(String script) {
        try {
            var nft = new ProcessBuilder("nft", "-f", "-")
                    .redirectErrorStream(true)
                    .start();
            try (var in = nft.getOutputStream()) {
                in.write((script + "\n").getBytes(StandardCharsets.US_ASCII));
            }
            String output = new String(nft.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
            if (nft.onExit().join().exitValue() != 0) {
                throw new AssertionError("nft has failed: " + output);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Override
    public void close() {
        nft("delete table " + table);
    }
}
