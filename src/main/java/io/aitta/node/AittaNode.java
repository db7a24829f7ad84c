package io.aitta.node;

import com.google.common.base.Throwables;
import io.aitta.common.HostPort;
import io.aitta.common.Invariant;
import io.aitta.platform.config.ConfigException;
import io.aitta.platform.config.DataDirectory;
import io.aitta.platform.config.Directories;
import io.aitta.platform.config.Settings;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A node in the caller's JVM. It is the node that {@code aitta serve} runs, with the same settings and guarantees.
 *
 * <pre>{@code
 * try (var node = AittaNode.builder().dataDir(Path.of("data")).start().awaitReady(Duration.ofMinutes(1));
 *         var client = AittaClient.builder().endpoints(node.endpoint()).build()) {
 *     client.table("default").set("greeting", "hello").await();
 * }
 * }</pre>
 *
 * <p>A JVM can run several nodes. A node never exits the JVM, installs no shutdown hook, does not read the
 * application's {@code application.conf}, and logs through SLF4J. Its threads keep the JVM alive until
 * {@link #close()}. If the cluster removes the node, or one of its actors fails, it restarts automatically on the same
 * ports. Thread-safe.
 */
public final class AittaNode implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(AittaNode.class);
    private static final long POLL_MILLIS = 10;

    private final Settings settings;
    private final Ports ports;
    private final PortReservation reservation;
    private final Thread supervisor;
    /** Completes when everything is closed; with the cause if the node did not stop on request. */
    private final CompletableFuture<Optional<Throwable>> stopped = new CompletableFuture<>();

    private volatile Node node;
    /** How the node was last told to stop; empty until then. */
    private volatile Optional<Consumer<Node>> stopRequest = Optional.empty();

    /** The settings that the last successful {@link #reload} has read; empty until then. */
    private volatile Optional<Settings> reloaded = Optional.empty();

    private AittaNode(Settings settings, DataDirectory directory, PortReservation reservation, boolean isTemporary) {
        this.reservation = reservation;
        node = Node.start(
                reservation.applyTo(settings), directory, settings.node().clusterPort() != 0, storage -> {});
        ports = node.ports();
        // Clients and other nodes remember the ports, so a restart must not choose free ones again.
        this.settings = settings.with(ports.asSettings());
        supervisor = new Thread(
                () -> supervise(directory, isTemporary),
                "aitta-node-" + directory.identity().nodeId());
        supervisor.setDaemon(false);
    }

    public static Builder builder() {
        return new Builder();
    }

    /** @param isTemporary whether the data directory is deleted when the node stops */
    static AittaNode start(Settings settings, boolean isTemporary) {
        var directory =
                DataDirectory.open(settings.node().dataDir(), settings.node().id());
        var reservation = new PortReservation(settings);
        try {
            var started = new AittaNode(settings, directory, reservation, isTemporary);
            started.supervisor.start();
            return started;
        } catch (Throwable failure) {
            try (directory) {
                reservation.close();
            } catch (IOException also) {
                failure.addSuppressed(also);
            }
            throw failure;
        }
    }

    private void supervise(DataDirectory directory, boolean isTemporary) {
        try {
            try (directory;
                    reservation) {
                runUntilStopped(directory);
            } finally {
                if (isTemporary) {
                    Directories.delete(directory.path());
                }
            }
            stopped.complete(Optional.empty());
        } catch (Throwable failure) {
            log.error("This node has stopped: {}", failure.toString());
            stopped.complete(Optional.of(failure));
        }
    }

    private void runUntilStopped(DataDirectory directory) {
        while (true) {
            Lifecycle.End end;
            try (var running = node) {
                end = running.awaitEnd();
            }
            if (end instanceof Lifecycle.End.Rejected rejected) {
                throw new IllegalStateException(rejected.message());
            }
            if (end instanceof Lifecycle.End.Stuck stuck) {
                throw new IllegalStateException(stuck.message());
            }
            if (stopRequest.isPresent() || end instanceof Lifecycle.End.Stopped) {
                return;
            }
            if (end instanceof Lifecycle.End.Restart restart) {
                log.warn("This node starts again, because {}", restart.why());
                node = Node.start(settings, directory, true, restart.preparation());
            } else {
                Invariant.checkKind(end, end instanceof Lifecycle.End.Removed);
                log.warn("This node was removed from the cluster. It sets its data aside, and joins as a new node");
                NodeStorage.reset(directory);
                node = Node.start(settings, directory);
            }
            reloaded.ifPresent(files -> node.reload(() -> files));
            // A stop request may have gone to the previous instance.
            stopRequest.ifPresent(stop -> stop.accept(node));
        }
    }

    /**
     * Blocks until the node can serve all requests, which is when its own readiness check passes. A node of a new
     * cluster is ready only after all its seeds have started.
     *
     * @return this node
     * @throws IllegalStateException if the node has stopped, the cluster has rejected it, the timeout has passed, or
     *     the thread was interrupted. The message says which. The node is closed in all these cases
     */
    public AittaNode awaitReady(Duration timeout) {
        long deadline = System.nanoTime() + timeout.toNanos();
        try {
            for (var problem = readinessProblem(); problem.isPresent(); problem = readinessProblem()) {
                if (stopped.isDone()) {
                    awaitStop();
                    throw new IllegalStateException("the node has been closed");
                }
                if (System.nanoTime() - deadline >= 0) {
                    throw new IllegalStateException(
                            "the node is not ready after " + timeout.toMillis() + " ms: " + problem.get());
                }
                TimeUnit.MILLISECONDS.sleep(POLL_MILLIS);
            }
            return this;
        } catch (InterruptedException e) {
            stopAndWait();
            Thread.currentThread().interrupt();
            throw new IllegalStateException("interrupted while waiting for the node to become ready", e);
        } catch (RuntimeException notReady) {
            // Stop the node here: a caller that chains start().awaitReady(..) has no reference with which to close it.
            stopAndWait();
            throw notReady;
        }
    }

    /** Why the node cannot serve all requests now; empty if it can. Never blocks. */
    public Optional<String> readinessProblem() {
        return stopped.isDone()
                ? Optional.of("the node has stopped"
                        + stopped.join().map(cause -> ": " + cause).orElse(""))
                : node.readinessProblem();
    }

    /** {@code HOST:PORT} of the gRPC port, as {@code AittaClient.Builder.endpoints} takes it. */
    public String endpoint() {
        return HostPort.of(settings.node().host(), ports.grpc());
    }

    /** @throws IllegalStateException if {@code aitta.redis.enabled} is off */
    public InetSocketAddress redisAddress() {
        if (!settings.redis().enabled()) {
            throw new IllegalStateException("the node has no Redis port, because aitta.redis.enabled is off");
        }
        return new InetSocketAddress(settings.node().host(), ports.redis());
    }

    /**
     * The address of the port that is only a Redis Sentinel.
     *
     * @throws IllegalStateException if {@code aitta.sentinel.port} or {@code aitta.redis.enabled} is off
     */
    public InetSocketAddress sentinelAddress() {
        int port = ports.sentinel()
                .orElseThrow(() -> new IllegalStateException(
                        "the node has no Sentinel port, because aitta.sentinel.port or aitta.redis.enabled is off"));
        return new InetSocketAddress(settings.node().host(), port);
    }

    /** The address of the dashboard, the health checks and the HTTP API. */
    public InetSocketAddress httpAddress() {
        return new InetSocketAddress(settings.node().host(), ports.http());
    }

    /** {@code HOST:PORT} of the cluster port, as {@link Builder#seeds} takes it. */
    public String clusterAddress() {
        return HostPort.of(settings.node().host(), ports.cluster());
    }

    public Path dataDir() {
        return settings.node().dataDir();
    }

    /**
     * Reads the node's files again, and uses their live settings. If the files are invalid, the node logs why, and keeps its
     * settings.
     */
    synchronized void reload(Supplier<Settings> files) {
        try {
            reloaded = Optional.of(node.reload(() -> reservation.applyTo(files.get())));
            log.info("Reloaded the configuration");
        } catch (ConfigException | com.typesafe.config.ConfigException invalid) {
            log.error(
                    "Reloading the configuration failed, and the old settings stay in use: {}. Correct that before this"
                            + " node restarts, and send SIGHUP again",
                    invalid.getMessage());
        }
    }

    /** The {@link Node} that is running now. Each restart creates a new one. */
    Node current() {
        return node;
    }

    /** Starts the graceful shutdown of {@link #close()}, and returns immediately. */
    public void requestStop() {
        request(Node::stop);
    }

    private void request(Consumer<Node> stop) {
        stopRequest = Optional.of(stop);
        stop.accept(node);
    }

    /**
     * Stops the node as a crash would, for tests. The node drops all its connections, transfers no primary, and does not
     * leave the cluster or flush its store. No acknowledged write is lost: the next start replays the binlogs. When this
     * returns, the node's ports and its data directory are free. Idempotent.
     */
    public void abort() {
        request(Node::abort);
        stopped.join();
    }

    /**
     * Blocks until the node has stopped.
     *
     * @throws RuntimeException the cause, if the stop was not requested
     */
    public void awaitStop() {
        stopped.join().ifPresent(failure -> {
            Throwables.throwIfUnchecked(failure);
            throw new IllegalStateException("the node has failed: " + failure, failure);
        });
    }

    private void stopAndWait() {
        requestStop();
        stopped.join();
    }

    /**
     * Stops the node gracefully: it transfers its primaries to other nodes, leaves the cluster and closes its files.
     * When this returns, its ports and its data directory are free, and its last threads are exiting. Idempotent.
     *
     * @throws RuntimeException the error that had stopped the node before, such as a rejection by the cluster
     */
    @Override
    public void close() {
        requestStop();
        awaitStop();
    }

    /**
     * The settings of a node. By default it bootstraps its own cluster, listens on free ports of 127.0.0.1, and keeps
     * its data in a temporary directory that {@link #close()} deletes. It does not warm up ({@code aitta.node.warm-up}). Not thread-safe.
     */
    public static final class Builder {
        private static final String DATA_DIR = "aitta.node.data-dir";

        private final Map<String, String> settings = new LinkedHashMap<>();

        private Builder() {
            Ports.FREE.asSettings().forEach(this::set);
            // The CPU time of the JVM belongs to the application.
            set("aitta.node.warm-up", "0 s");
        }

        /** Keeps the data in this directory, which is created if necessary and outlives the node. */
        public Builder dataDir(Path directory) {
            return set(DATA_DIR, directory);
        }

        /** The {@link #clusterAddress()} of nodes whose cluster this one joins. */
        public Builder seeds(String... clusterAddresses) {
            return set("aitta.node.seeds", String.join(",", clusterAddresses));
        }

        /**
         * Sets a key of {@code reference.conf}, as {@code aitta serve -D} does. {@link #start()} checks it.
         *
         * @param key such as {@code aitta.grpc.port}
         * @param value used as text: {@code 7400}, {@code "64MiB"}, {@code "5s"}; lists are comma-separated
         */
        public Builder set(String key, Object value) {
            settings.put(key, value.toString());
            return this;
        }

        /**
         * Starts the node, and returns when its ports are open. See {@link #awaitReady}.
         *
         * @throws ConfigException if a setting is invalid, or a port or the data directory cannot be used; the message
         *     says what to change. Nothing is left running
         */
        public AittaNode start() {
            if (settings.containsKey(DATA_DIR)) {
                return AittaNode.start(Settings.of(settings), false);
            }
            Path temporary;
            try {
                temporary = Files.createTempDirectory("aitta-node-");
            } catch (IOException e) {
                throw new ConfigException("no temporary directory can be created (" + e + "); set dataDir", e);
            }
            try {
                var all = new LinkedHashMap<>(settings);
                all.put(DATA_DIR, temporary.toString());
                return AittaNode.start(Settings.of(all), true);
            } catch (Throwable failure) {
                Directories.delete(temporary);
                throw failure;
            }
        }
    }
}
