package io.aitta.node;

import static java.util.concurrent.TimeUnit.NANOSECONDS;

import com.google.common.io.Closer;
import com.google.common.util.concurrent.Uninterruptibles;
import io.aitta.api.http.HealthChecks;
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
import java.util.function.LongSupplier;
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
 * <p>One thread sends the requests, at most half of the time, and only while the node has no traffic. Real traffic
 * compiles the same code, and on few cores a warm-up beside it would halve its rate. A pause closes the scratch
 * cluster, whose timers and heartbeats would keep running. The JIT compiler needs no such care, because it drops the
 * queued methods that are no longer called.
 */
final class WarmUp implements AutoCloseable {
    /** The subdirectory of the data directory that holds the scratch cluster's files. */
    static final String DIRECTORY = "warm-up";

    /**
     * C2 compiles a method after 5,000 to 15,000 calls, and some methods run only once for each log entry. In a pass, each
     * client sends a request, which causes about two entries in all.
     */
    private static final int PASSES = 10_000;

    /**
     * The warm-up begins or resumes only after this long without traffic. Otherwise it would start and close a scratch
     * cluster in each short gap between requests.
     */
    private static final Duration QUIET = Duration.ofSeconds(5);

    /** Several times the size that the scratch cluster's files can reach. */
    private static final long MIN_FREE_BYTES = 512 << 20;

    private static final Duration POLL = Duration.ofMillis(100);
    private static final Duration SLICE = Duration.ofMillis(20);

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
     * @param traffic a number that changes whenever the node works for clients
     * @param needsTokens whether the node's own ports require tokens
     */
    record Host(
            BooleanSupplier isDue,
            BooleanSupplier isStopping,
            BooleanSupplier isStarved,
            LongSupplier traffic,
            boolean needsTokens,
            boolean hasRedis,
            HealthChecks health) {}

    private final Host host;
    private final Path directory;
    private final Duration limit;
    private final Duration quiet;
    private final int passes;
    private final CountDownLatch closed = new CountDownLatch(1);
    private final Thread thread = new Thread(this::runAndLog, "aitta-warm-up");

    /** The passes that are complete. Confined to the thread of {@link #run}. */
    private int done;

    /** The value of {@link Host#traffic} at the last check. Confined to the thread of {@link #run}. */
    private long traffic;

    WarmUp(Host host, Path directory, Duration limit, Duration quiet, int passes) {
        this.host = host;
        this.directory = directory;
        this.limit = limit;
        this.quiet = quiet;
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
        var counters = base.resources().counters();
        var requests = base.metrics().requests();
        var host = new Host(
                () -> link.view().current().nodes().size() > 1
                        && health.isReady()
                        && disk.monitor().bytesAboveReserve() >= MIN_FREE_BYTES,
                base.lifecycle()::isStopping,
                () -> link.monitor().isStarved(base.self()),
                // The ports may forward their requests, and the replicas also work for the clients of other nodes.
                () -> requests.readsAndWrites()
                        + counters.readsServed().sum()
                        + counters.clientEntriesApplied().sum(),
                !base.security().protection().isOpen(),
                base.settings().redis().enabled(),
                health);
        base.opened(new WarmUp(host, directory, base.sections().warmUp(), QUIET, PASSES))
                .start();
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
            log.info("The warm-up begins. It runs only while this node has no traffic");
            long start = System.nanoTime();
            int percent = run() * 100 / passes;
            log.info(
                    "The warm-up has ended after {} s, with {} % of its requests",
                    NANOSECONDS.toSeconds(System.nanoTime() - start), percent);
        } catch (CancellationException stopping) {
            log.debug("The warm-up is not needed");
        } catch (IOException | RuntimeException failure) {
            log.warn("The warm-up has failed. This node works, but its first clients will be slower", failure);
        }
    }

    /** Blocks until the warm-up has ended and its files are deleted, and returns the number of complete passes. */
    int run() throws IOException {
        long deadline = System.nanoTime() + limit.toNanos();
        traffic = host.traffic().getAsLong();
        try {
            while (done < passes) {
                if (isIdleAfter(quiet, deadline)) {
                    runWhileIdle(deadline);
                }
            }
        } catch (CancellationException cancelled) {
            log.debug("The warm-up ends early: {}", cancelled.getMessage());
        }
        return done;
    }

    private void runWhileIdle(long deadline) throws IOException {
        Optional<String> token = host.needsTokens() ? Optional.of(Tokens.create()) : Optional.empty();
        try (var opened = Closer.create()) {
            opened.register(() -> Directories.delete(directory));
            var cluster = opened.register(new ScratchCluster(directory, host.hasRedis(), host.health()));
            while (!cluster.advanceStart()) {
                if (!isIdleAfter(SLICE, deadline)) {
                    return;
                }
            }
            var protection = token.map(PortSecurity::ofToken).orElse(PortSecurity.NONE);
            var clients = connect(cluster.openPorts(protection), token);
            clients.forEach(opened::register);
            Duration took;
            do {
                took = sendSlice(clients);
            } while (done < passes && isIdleAfter(took, deadline));
        }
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

    /** Completes passes for about one {@link #SLICE}, and returns the time that they took. */
    private Duration sendSlice(List<Client> clients) throws IOException {
        long start = System.nanoTime();
        do {
            for (var client : clients) {
                client.send();
            }
            for (var client : clients) {
                client.receive();
            }
        } while (++done < passes && System.nanoTime() - start < SLICE.toNanos());
        return Duration.ofNanos(System.nanoTime() - start);
    }

    /**
     * Pauses, and returns whether the node has had no traffic since the last call and is not starved of CPU time.
     *
     * @throws CancellationException if the warm-up must end
     */
    private boolean isIdleAfter(Duration time, long deadline) {
        pause(time);
        if (System.nanoTime() - deadline >= 0) {
            throw new CancellationException("its time limit has passed");
        }
        long before = traffic;
        traffic = host.traffic().getAsLong();
        return traffic == before && !host.isStarved().getAsBoolean();
    }

    /** @throws CancellationException if the node is stopping */
    private void pause(Duration time) {
        if (Uninterruptibles.awaitUninterruptibly(closed, time)
                || host.isStopping().getAsBoolean()) {
            throw new CancellationException("the node is stopping");
        }
    }

    /** Waits until the scratch cluster has closed its files. That began when the node began to stop. */
    @Override
    public void close() {
        closed.countDown();
        Uninterruptibles.joinUninterruptibly(thread);
    }
}
