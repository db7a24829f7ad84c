package io.aitta.testkit;

import io.aitta.client.Endpoint;
import io.aitta.node.AittaNode;
import io.aitta.platform.config.Directories;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** The running nodes behind an {@link AittaExtension}. */
sealed interface Deployment {
    /**
     * What to start. Shared extensions with equal specifications share their nodes.
     *
     * @param clusterSize the number of {@link TestNode}s; 0 for a single {@link AittaNode}, in which no fault is injected
     * @param jvmOptions those of each node's JVM; empty if the nodes run in this JVM
     */
    record Spec(int clusterSize, Map<String, String> settings, Optional<List<String>> jvmOptions, boolean hasLinks) {
        /** Returns when all nodes are ready. After a failure nothing is left running. */
        Deployment start() {
            return clusterSize == 0 ? SingleNode.start(this) : Cluster.start(this);
        }
    }

    List<Endpoint> endpoints();

    InetSocketAddress redisAddress();

    InetSocketAddress sentinelAddress();

    InetSocketAddress httpAddress();

    /** Reverts the faults that a test injected, and waits until all nodes are ready. */
    void recover();

    /** Stops the nodes, and deletes their data. */
    void close();

    record SingleNode(AittaNode node) implements Deployment {
        static SingleNode start(Spec spec) {
            var builder = AittaNode.builder();
            spec.settings().forEach(builder::set);
            return new SingleNode(builder.start().awaitReady(TestNode.READY_TIMEOUT));
        }

        @Override
        public List<Endpoint> endpoints() {
            return List.of(Endpoint.parse(node.endpoint()));
        }

        @Override
        public InetSocketAddress redisAddress() {
            return node.redisAddress();
        }

        @Override
        public InetSocketAddress sentinelAddress() {
            return node.sentinelAddress();
        }

        @Override
        public InetSocketAddress httpAddress() {
            return node.httpAddress();
        }

        @Override
        public void recover() {
            node.awaitReady(TestNode.READY_TIMEOUT);
        }

        @Override
        public void close() {
            node.close();
        }
    }

    record Cluster(List<TestNode> nodes, Links links, Path directory) implements Deployment {
        static Cluster start(Spec spec) {
            Path directory;
            try {
                directory = Files.createTempDirectory("aitta-cluster-");
            } catch (IOException e) {
                throw new UncheckedIOException("no temporary directory can be created for the nodes", e);
            }
            var cluster = new Cluster(new ArrayList<>(), new Links(), directory);
            try {
                cluster.launch(spec);
                return cluster;
            } catch (RuntimeException | Error failure) {
                cluster.close();
                throw failure;
            }
        }

        private void launch(Spec spec) {
            for (int i = 1; i <= spec.clusterSize(); i++) {
                String id = "n" + i;
                String host = spec.hasLinks() ? Links.hostOf(i, spec.clusterSize()) : "127.0.0.1";
                nodes.add(new TestNode(id, host, directory.resolve(id), directory.resolve(id + ".log")));
            }
            var seeds = nodes.stream().map(TestNode::clusterAddress).toList();
            for (var node : nodes) {
                var settings = new HashMap<String, String>(spec.hasLinks() ? links.attach(node) : Map.of());
                settings.putAll(spec.settings());
                node.start(spec.jvmOptions(), seeds, settings);
            }
            TestNode.awaitReady(nodes);
        }

        @Override
        public List<Endpoint> endpoints() {
            return nodes.stream().map(TestNode::endpoint).toList();
        }

        @Override
        public InetSocketAddress redisAddress() {
            return firstAlive().redisAddress();
        }

        @Override
        public InetSocketAddress sentinelAddress() {
            return firstAlive().sentinelAddress();
        }

        @Override
        public InetSocketAddress httpAddress() {
            return firstAlive().httpAddress();
        }

        private TestNode firstAlive() {
            return nodes.stream().filter(TestNode::isAlive).findFirst().orElse(nodes.get(0));
        }

        @Override
        public void recover() {
            links.heal();
            links.delay(Duration.ZERO);
            for (var node : nodes) {
                node.resume();
                if (!node.isAlive()) {
                    node.start();
                }
            }
            TestNode.awaitReady(nodes);
        }

        @Override
        public void close() {
            TestNode.kill(nodes);
            nodes.forEach(TestNode::close);
            links.close();
            Directories.delete(directory);
        }
    }
}
