package io.aitta.node;

import static java.util.concurrent.TimeUnit.NANOSECONDS;

import com.google.common.io.Closer;
import com.google.common.util.concurrent.Uninterruptibles;
import io.aitta.api.http.HealthChecks;
import io.aitta.partition.replica.Replica;
import io.aitta.partition.replica.snapshot.ClientDelays;
import io.aitta.platform.config.Directories;
import io.aitta.platform.security.PortSecurity;
import io.aitta.platform.security.Tokens;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CountDownLatch;
import java.util.function.BooleanSupplier;
import org.apache.pekko.actor.typed.DispatcherSelector;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Makes the JVM load and compile the request path before a failover brings this node its first clients. A secondary
 * never runs the code of the ports, the lanes, the evaluator or a Raft leader, and in the interpreter that code is too
 * slow for the traffic of a busy primary.
 *
 * <p>Compiled code belongs to the JVM, not to an object. So the requests go to a {@link ScratchCluster}, which shares only
 * the JVM and the disk with the node: no table, no metric and no connection of the node sees them.
 *
 * <p>One thread sends the requests, at most half of the time, and pauses while the node's own clients are delayed, or
 * the node is starved of CPU time.
 */
final class WarmUp implements AutoCloseable {
    /** The subdirectory of the data directory that holds the scratch cluster's files. */
    static final String DIRECTORY = "warm-up";

    /**
     * C2 compiles a method after 5,000 to 15,000 calls, and some methods run only once for each log entry. In a pass, each
     * client sends a request, which causes about two entries in all.
     */
    private static final int PASSES = 10_000;

    /** A node that has been the primary for this many writes is as warm as the warm-up would make it. */
    private static final long ENOUGH_REAL_WRITES = 200_000;

    /** Several times the size that the scratch cluster's files can reach. */
    private static final long MIN_FREE_BYTES = 512 << 20;

    private static final Duration POLL = Duration.ofMillis(100);
    private static final Duration SLICE = Duration.ofMillis(20);
    private static final Duration BACKOFF = Duration.ofMillis(250);

    private static final Logger log = LoggerFactory.getLogger(WarmUp.class);

    /** A connection to a port of the scratch cluster. Not thread-safe. */
    interface Client extends Closeable {
        /** Sends a few requests. */
        void send() throws IOException;

        /** Waits for the responses to the last {@link #send}. Fails if one of them is an error. */
        void receive() throws IOException;
    }

    /**
     * What the warm-up needs to know of its node.
     *
     * @param isDue whether the warm-up may begin
     * @param isObsolete whether the warm-up must end, because the node is stopping or is warm already
     * @param areClientsDelayed whether real requests have waited for the CPUs or the disk since the last call, or
     *     the node is starved
     * @param needsTokens whether the node's own ports require tokens
     */
    record Host(
            BooleanSupplier isDue,
            BooleanSupplier isObsolete,
            BooleanSupplier areClientsDelayed,
            boolean needsTokens,
            boolean hasRedis,
            HealthChecks health) {}

    private final Host host;
    private final Path directory;
    private final Duration limit;
    private final int passes;
    private final CountDownLatch closed = new CountDownLatch(1);
    private final Thread thread = new Thread(this::runAndLog, "aitta-warm-up");

    /** The passes that are complete. Confined to the thread of {@link #run}. */
    private int done;

    WarmUp(Host host, Path directory, Duration limit, int passes) {
        this.host = host;
        this.directory = directory;
        this.limit = limit;
        this.passes = passes;
    }

    /**
     * Returns at once. The warm-up begins when the node is ready and its cluster has a second node: a single node takes over
     * no primary, and has clients from the start.
     */
    static void schedule(NodeBase base, ClusterLink link, NodeDisk disk, HealthChecks health) {
        Path directory = base.directory().path().resolve(DIRECTORY);
        // A crash during the last warm-up has left its files.
        Directories.delete(directory);
        if (base.sections().warmUp().isZero()) {
            return;
        }
        var writes = base.resources().counters().writesOrdered();
        var host = new Host(
                () -> link.view().current().nodes().size() > 1
                        && health.isReady()
                        && !link.monitor().isStarved(base.self())
                        && disk.monitor().bytesAboveReserve() >= MIN_FREE_BYTES,
                () -> base.lifecycle().isStopping() || writes.sum() >= ENOUGH_REAL_WRITES,
                clientDelays(base, link, disk),
                !base.security().protection().isOpen(),
                base.settings().redis().enabled(),
                health);
        base.opened(new WarmUp(host, directory, base.sections().warmUp(), PASSES))
                .start();
    }

    private static BooleanSupplier clientDelays(NodeBase base, ClusterLink link, NodeDisk disk) {
        var threads = link.system().dispatchers().lookup(DispatcherSelector.fromConfig(Replica.DISPATCHER));
        var resources = base.resources();
        var clients = new ClientDelays(resources.clock(), resources.counters(), disk::journalBusyNanos, threads);
        return new BooleanSupplier() {
            private long lastWork = clients.work();

            @Override
            public boolean getAsBoolean() {
                long before = lastWork;
                lastWork = clients.work();
                return clients.areDelayed() && lastWork != before
                        || link.monitor().isStarved(base.self());
            }
        };
    }

    void start() {
        thread.setDaemon(true);
        thread.start();
    }

    private void runAndLog() {
        try {
            while (!host.isDue().getAsBoolean()) {
                pause(POLL);
            }
            log.info("The warm-up begins, in the background");
            long start = System.nanoTime();
            int percent = run() * 100 / passes;
            log.info(
                    "The warm-up has ended after {} s, with {} % of its requests",
                    NANOSECONDS.toSeconds(System.nanoTime() - start), percent);
        } catch (CancellationException obsolete) {
            log.debug("The warm-up is not needed");
        } catch (IOException | RuntimeException failure) {
            log.warn("The warm-up has failed. This node works, but its first clients will be slower", failure);
        }
    }

    /** Blocks until the warm-up has ended and its files are deleted, and returns the number of complete passes. */
    int run() throws IOException {
        long deadline = System.nanoTime() + limit.toNanos();
        Optional<String> token = host.needsTokens() ? Optional.of(Tokens.create()) : Optional.empty();
        try (var opened = Closer.create()) {
            opened.register(() -> Directories.delete(directory));
            var cluster = opened.register(new ScratchCluster(directory, host.hasRedis(), host.health()));
            while (!cluster.advanceStart()) {
                pauseBefore(deadline, SLICE);
            }
            var protection = token.map(PortSecurity::ofToken).orElse(PortSecurity.NONE);
            var clients = connect(cluster.openPorts(protection), token);
            clients.forEach(opened::register);
            sendRequests(clients, deadline);
        } catch (CancellationException cancelled) {
            log.debug("The warm-up ends early: {}", cancelled.getMessage());
        }
        return done;
    }

    private static List<Client> connect(ScratchCluster.Endpoints ports, Optional<String> token) {
        var clients = new ArrayList<Client>();
        ports.primary().redis().ifPresent(redis -> {
            clients.add(new WarmUpRedisClient(redis.address(), token));
            clients.add(new WarmUpRedisClient(redis.address(), token));
            clients.add(new WarmUpRedisClient(redis.address(), token));
        });
        // After a failover, the other nodes forward their clients' requests to the new primary.
        ports.secondary().redis().ifPresent(redis -> clients.add(new WarmUpRedisClient(redis.address(), token)));
        clients.add(new WarmUpGrpcClient(ports.primary().grpc().address(), token));
        return clients;
    }

    private void sendRequests(List<Client> clients, long deadline) throws IOException {
        while (done < passes) {
            long start = System.nanoTime();
            do {
                for (var client : clients) {
                    client.send();
                }
                for (var client : clients) {
                    client.receive();
                }
            } while (++done < passes && System.nanoTime() - start < SLICE.toNanos());
            pauseBefore(deadline, Duration.ofNanos(System.nanoTime() - start));
        }
    }

    /** Pauses for the given time, and then for as long as real clients are delayed. */
    private void pauseBefore(long deadline, Duration time) {
        boolean areDelayed = host.areClientsDelayed().getAsBoolean();
        do {
            if (System.nanoTime() - deadline >= 0) {
                throw new CancellationException("its time limit has passed");
            }
            pause(areDelayed ? BACKOFF : time);
            areDelayed = host.areClientsDelayed().getAsBoolean();
        } while (areDelayed);
    }

    /** @throws CancellationException if the warm-up must end */
    private void pause(Duration time) {
        if (Uninterruptibles.awaitUninterruptibly(closed, time)
                || host.isObsolete().getAsBoolean()) {
            throw new CancellationException("the node is stopping, or is warm already");
        }
    }

    /** Waits until the scratch cluster has closed its files. That began when the node began to stop. */
    @Override
    public void close() {
        closed.countDown();
        Uninterruptibles.joinUninterruptibly(thread);
    }
}
