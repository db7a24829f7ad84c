package io.aitta.client;

import io.aitta.client.transport.Credentials;
import io.aitta.client.transport.Transport;
import io.aitta.proto.v1.AdminGrpc;
import io.aitta.proto.v1.Topology;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.concurrent.Executors;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * A connection to a cluster. Create one per application, share it between threads, and close it on shutdown.
 * Thread-safe.
 *
 * <pre>{@code
 * try (AittaClient client = AittaClient.builder().endpoints("127.0.0.1:7400,127.0.0.1:7410").build()) {
 *     AittaTable table = client.table("default");
 *     table.set("greeting", "hello").await();
 *     table.get("greeting").await().ifPresent(value -> System.out.println(value.utf8()));
 * }
 * }</pre>
 *
 * <p>The client learns the topology from the nodes. It sends each call to the node that is primary for the key, and to
 * another node if that one does not respond. A write whose response was lost is retried, but never applied twice. A
 * call that has not succeeded by its deadline fails with an {@link AittaException}. Nothing is sent before the first
 * call.
 */
public final class AittaClient implements AutoCloseable {
    /** The default deadline of a call, including retries. */
    public static final Duration DEFAULT_DEADLINE = Duration.ofSeconds(5);

    /**
     * The default deadline of {@link AittaTable#execute}. The first attempt gets half of it, which must exceed the 5 s for
     * which a node lets a command or script run.
     */
    public static final Duration DEFAULT_COMMAND_DEADLINE = Duration.ofSeconds(15);
    /**
     * The default limit on the average retry rate, shared by all calls of a client. After an idle period, a burst of
     * five times as many retries is allowed.
     */
    public static final int DEFAULT_RETRIES_PER_SECOND = 200;

    private final ScheduledExecutorService timer;
    private final Transport transport;
    private final Router router;
    private final RetryingInvoker calls;
    private final Sessions sessions = new Sessions();
    private final Duration deadline;
    private final Duration commandDeadline;

    private AittaClient(Builder builder) {
        // This executor is never shut down, because it must still deliver the failures of calls when the client closes.
        // Its threads exit when they are idle.
        var executor = new ThreadPoolExecutor(
                2, 2, 5, TimeUnit.SECONDS, new LinkedBlockingQueue<>(), daemons("aitta-client-"));
        executor.allowCoreThreadTimeOut(true);
        timer = Executors.newSingleThreadScheduledExecutor(daemons("aitta-client-timer-"));
        transport = new Transport(builder.credentials, builder.pipelining, executor, timer);
        router = new Router(builder.endpoints, builder.zone, System::nanoTime, transport::ping, transport::clusterIdAt);
        calls = new RetryingInvoker(
                transport,
                router,
                new RetryBudget(builder.retriesPerSecond, System.nanoTime()),
                timer,
                () -> watchTopology(topology -> {}));
        deadline = builder.deadline;
        commandDeadline = builder.commandDeadline;
    }

    public static Builder builder() {
        return new Builder();
    }

    /**
     * Returns a handle to a table, without contacting the cluster. If the table does not exist, the first call fails
     * with TABLE_NOT_FOUND.
     */
    public AittaTable table(String name) {
        return new AittaTable(new TableScope(
                name, calls, sessions, deadline, commandDeadline, Consistency.TABLE_DEFAULT, Acknowledgement.QUORUM));
    }

    /**
     * Administration: every operation of the service {@code aitta.v1.Admin}, as {@code admin.proto} defines it. Each
     * method waits for its response and throws {@link AittaException}. {@code withDeadlineAfter} overrides the
     * deadline.
     *
     * <p>If a response was lost, the client retries read-only requests and idempotent changes. Other changes then fail
     * with {@link AittaException.OutcomeUnknown}. This example takes a node out of service while clients keep working:
     *
     * <pre>{@code
     * client.admin().drainNode(DrainNodeRequest.newBuilder().setNode("n2").build());
     * var about = DescribeNodeRequest.newBuilder().setNode("n2").build();
     * while (client.admin().describeNode(about).getPartitionsCount() > 0) {
     *     Thread.sleep(500);
     * }
     * client.admin().removeNode(RemoveNodeRequest.newBuilder().setNode("n2").build());
     * }</pre>
     */
    public AdminGrpc.AdminBlockingStub admin() {
        return AdminGrpc.newBlockingStub(new AdminChannel(transport, router, calls, deadline));
    }

    /**
     * Fetches the cluster time. Expiry times and change timestamps are based on that clock, which may differ from the
     * local one.
     */
    public AittaFuture<Instant> clusterTime() {
        return calls.clusterTime(deadline);
    }

    /**
     * Watches the topology. The listener receives the current topology, and then each update until the watch is closed.
     * A node's state can change without a new topology epoch. A slow listener may miss intermediate updates, but always
     * receives the latest.
     *
     * @param listener called on a client thread, one call at a time
     */
    public Watch watchTopology(Consumer<Topology> listener) {
        var watch = new TopologyWatch(transport, router, timer, topology -> {
            calls.learn(topology);
            listener.accept(topology);
        });
        watch.start();
        return watch;
    }

    /** Cancels all calls and watches; calls in flight fail. Idempotent, does not wait. */
    @Override
    public void close() {
        calls.close();
        transport.close();
        timer.shutdown();
    }

    static Duration checkDeadline(Duration deadline) {
        if (deadline.isNegative() || deadline.isZero()) {
            throw new IllegalArgumentException("a deadline must be above zero, not " + deadline);
        }
        return deadline;
    }

    private static ThreadFactory daemons(String prefix) {
        var count = new AtomicInteger();
        return work -> {
            var thread = new Thread(work, prefix + count.incrementAndGet());
            thread.setDaemon(true);
            return thread;
        };
    }

    /** A watch that runs until it is closed. Closing is idempotent and does not wait. */
    public interface Watch extends AutoCloseable {
        @Override
        void close();
    }

    /** Configures and builds a client. Not thread-safe. */
    public static final class Builder {
        private List<Endpoint> endpoints = List.of();
        private String zone = "";
        private Credentials credentials = Credentials.NONE;
        private Duration deadline = DEFAULT_DEADLINE;
        private Duration commandDeadline = DEFAULT_COMMAND_DEADLINE;
        private int retriesPerSecond = DEFAULT_RETRIES_PER_SECOND;
        private boolean pipelining = true;

        private Builder() {}

        /**
         * Sets the bootstrap nodes, as a comma-separated list of {@code host:port}. The client discovers the other
         * nodes.
         */
        public Builder endpoints(String commaSeparated) {
            return endpoints(Endpoint.parseList(commaSeparated));
        }

        public Builder endpoints(List<Endpoint> endpoints) {
            this.endpoints = List.copyOf(endpoints);
            return this;
        }

        /**
         * Sets the client's zone, using the name configured on the nodes. Reads that any replica may serve prefer this
         * zone, and then the other zones of its region. The region is the part of the name before the first dot, such
         * as {@code eu} for {@code eu.a}. Learners serve only the clients of their region.
         */
        public Builder zone(String zone) {
            this.zone = zone;
            return this;
        }

        /** Enables TLS, verifying the nodes' certificates against the JVM's default trust store. */
        public Builder tls() {
            credentials = credentials.withTls(null);
            return this;
        }

        /**
         * Enables TLS.
         *
         * @param trusted a PEM file with the trusted CA certificates. It is read again for each new connection
         * @throws IllegalArgumentException if the file cannot be read
         */
        public Builder tls(Path trusted) {
            credentials = credentials.withTls(trusted);
            return this;
        }

        /**
         * Sends a token with every call, as {@code authorization: Bearer}. It is never printed. Enable TLS as well, or
         * the token is sent in plaintext.
         *
         * @param token printable ASCII characters without spaces
         */
        public Builder token(String token) {
            credentials = credentials.withToken(token);
            return this;
        }

        /**
         * Like {@link #token}, for a token that is rotated while the client runs. When a node rejects the token, the
         * client takes a new one from the source, retries its calls, and resumes its watches. If the source still has
         * the old token, calls fail with {@link AittaException.Unavailable} for two minutes, and are rejected after that.
         *
         * @param source called now, and on a client thread after each rejection, so it must be quick. If a later call
         *     throws, the client keeps its token
         */
        public Builder tokenSource(Supplier<String> source) {
            credentials = credentials.withTokenSource(source);
            return this;
        }

        /**
         * Sets the deadline for each call, including retries. Must be positive. See {@link #DEFAULT_DEADLINE} and {@link
         * #DEFAULT_COMMAND_DEADLINE}.
         */
        public Builder deadline(Duration deadline) {
            this.deadline = checkDeadline(deadline);
            commandDeadline = deadline;
            return this;
        }

        /**
         * Sets the limit on the average retry rate; see {@link #DEFAULT_RETRIES_PER_SECOND}. 0 disables retries, with
         * two exceptions: a call still moves on from a node that cannot be reached, and a write is still retried after
         * SESSION_FULL.
         */
        public Builder retriesPerSecond(int retriesPerSecond) {
            if (retriesPerSecond < 0) {
                throw new IllegalArgumentException("retries a second cannot be " + retriesPerSecond);
            }
            this.retriesPerSecond = retriesPerSecond;
            return this;
        }

        /**
         * Sets whether key operations are multiplexed over one stream per node. Enabled by default, because unary gRPC
         * calls are much more expensive. The results are the same.
         */
        public Builder pipelining(boolean pipelining) {
            this.pipelining = pipelining;
            return this;
        }

        public AittaClient build() {
            if (endpoints.isEmpty()) {
                throw new IllegalStateException("a client needs at least one endpoint");
            }
            return new AittaClient(this);
        }
    }
}
