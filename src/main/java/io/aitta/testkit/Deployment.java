package io.aitta.testkit;

import io.aitta.client.Endpoint;
import io.aitta.config.Directories;
import io.aitta.node.AittaNode;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/** The running nodes behind an {@link AittaExtension}. */
sealed interface Deployment {
    /**
     * What to start. Shared extensions with equal specifications share their nodes.
     *
     * @param forks the number of nodes in separate JVMs; 0 for one node in this JVM
     */
    record Spec(int forks, Map<String, String> settings, List<String> jvmOptions) {
        /** Returns when all nodes are ready. After a failure nothing is left running. */
        Deployment start() {
            return forks == 0 ? InProcess.start(this) : Forked.start(this);
        }
    }

    List<Endpoint> endpoints();

    InetSocketAddress redisAddress();

    InetSocketAddress sentinelAddress();

    InetSocketAddress httpAddress();

    /** The nodes that run in separate JVMs; empty for a node in this JVM. */
    List<ForkedNode> forks();

    /** Reverts the faults that a test injected, and waits until all nodes are ready. */
    void recover();

    /** Stops the nodes, and deletes their data. */
    void close();

    record InProcess(AittaNode node) implements Deployment {
        static InProcess start(Spec spec) {
            var builder = AittaNode.builder();
            spec.settings().forEach(builder::set);
            return new InProcess(builder.start().awaitReady(ForkedNode.READY_TIMEOUT));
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
        public List<ForkedNode> forks() {
            return List.of();
        }

        @Override
        public void recover() {
            node.awaitReady(ForkedNode.READY_TIMEOUT);
        }

        @Override
        public void close() {
            node.close();
        }
    }

    record Forked(List<ForkedNode> forks, Path directory) implements Deployment {
        static Forked start(Spec spec) {
            Path directory;
            try {
                directory = Files.createTempDirectory("aitta-cluster-");
            } catch (IOException e) {
                throw new UncheckedIOException("no temporary directory can be created for the nodes", e);
            }
            var forked = new Forked(new ArrayList<>(), directory);
            try {
                forked.launch(spec);
                return forked;
            } catch (RuntimeException | Error failure) {
                forked.close();
                throw failure;
            }
        }

        private void launch(Spec spec) {
            for (int i = 1; i <= spec.forks(); i++) {
                String id = "n" + i;
                forks.add(new ForkedNode(id, "127.0.0.1", directory.resolve(id), directory.resolve(id + ".log")));
            }
            var seeds = forks.stream().map(ForkedNode::clusterAddress).toList();
            var settings = spec.settings().entrySet().stream()
                    .map(setting -> setting.getKey() + "=" + setting.getValue())
                    .toList();
            forks.forEach(node -> node.start(spec.jvmOptions(), seeds, settings));
            ForkedNode.awaitReady(forks);
        }

        @Override
        public List<Endpoint> endpoints() {
            return forks.stream().map(ForkedNode::endpoint).toList();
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

        private ForkedNode firstAlive() {
            return forks.stream().filter(ForkedNode::isAlive).findFirst().orElse(forks.get(0));
        }

        @Override
        public void recover() {
            for (var node : forks) {
                node.resume();
                if (!node.isAlive()) {
                    node.start();
                }
            }
            ForkedNode.awaitReady(forks);
        }

        @Override
        public void close() {
            forks.forEach(ForkedNode::close);
            Directories.delete(directory);
        }
    }
}
