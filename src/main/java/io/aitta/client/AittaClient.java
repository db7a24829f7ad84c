package io.aitta.client;

import io.aitta.client.transport.Credentials;
import io.aitta.client.transport.Transport;
import io.aitta.proto.v1.AdminGrpc;
import io.aitta.proto.v1.BackupPosition;
import io.aitta.proto.v1.Topology;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Executors;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;

/**
 * A connection to a cluster. Make one for a program, share it between threads, and close it at the end. Thread-safe.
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
 * another node if that one does not respond. A write whose response was lost is sent again, and not applied again. A
 * call that has not succeeded by its deadline fails with an {@link AittaException}. Nothing is sent before the first
 * call.
 */
public final class AittaClient implements AutoCloseable {
    /** The deadline of calls, retries included, unless another is given. */
    public static final Duration DEFAULT_DEADLINE = Duration.ofSeconds(5);
    /**
     * The maximum number of retries per second on average, for all calls of a client together. After a quiet time, five
     * times as many are allowed.
     */
    public static final int DEFAULT_RETRIES_PER_SECOND = 200;

    private final ScheduledExecutorService timer;
    private final Transport transport;
    private final Router router;
    private final RetryingInvoker calls;
    private final Sessions sessions = new Sessions();
    private final Duration deadline;

    private AittaClient(Builder builder) {
        // Never shut down, because calls that fail on closing still need it. Its threads exit when they are idle.
        var executor = new ThreadPoolExecutor(
                2, 2, 5, TimeUnit.SECONDS, new LinkedBlockingQueue<>(), daemons("aitta-client-"));
        executor.allowCoreThreadTimeOut(true);
        timer = Executors.newSingleThreadScheduledExecutor(daemons("aitta-client-timer-"));
        transport = new Transport(builder.credentials, builder.pipelining, executor, timer);
        router = new Router(builder.endpoints, builder.zone, System::nanoTime, transport::ping);
        calls = new RetryingInvoker(
                transport,
                router,
                new RetryBudget(builder.retriesPerSecond, System.nanoTime()),
                timer,
                () -> watchTopology(topology -> {}));
        deadline = builder.deadline;
    }

    public static Builder builder() {
        return new Builder();
    }

    /**
     * The keys of a table. Nothing is sent yet. If the table does not exist, the first call fails with TABLE_NOT_FOUND.
     */
    public AittaTable table(String name) {
        return new AittaTable(
                new TableScope(name, calls, sessions, deadline, Consistency.TABLE_DEFAULT, Acknowledgement.QUORUM));
    }

    /**
     * Administration: every operation of the service {@code aitta.v1.Admin}, as {@code admin.proto} defines it. Each
     * method waits for its response and throws {@link AittaException}. {@code withDeadlineAfter} sets another deadline.
     *
     * <p>If a response was lost, the client repeats requests that only read and changes that may be made twice. Other
     * changes then fail with {@link AittaException.OutcomeUnknown}. This takes a node out of service while clients keep
     * working:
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
        return AdminGrpc.newBlockingStub(new AdminChannel(calls, deadline));
    }

    /**
     * Asks a node for the cluster's time. Expiry times and the times of changes refer to that clock, which may differ
     * from this machine's.
     */
    public AittaFuture<Instant> clusterTime() {
        return calls.clusterTime(deadline);
    }

    /**
     * Follows the topology: the listener gets the current one, and a new one after each change, until the watch is
     * closed. A node's state can change without a new epoch. If changes come faster than the listener takes them, some
     * are left out, but never the last.
     *
     * @param listener called on a thread of the client, one call at a time
     */
    public Watch watchTopology(Consumer<Topology> listener) {
        var watch = new TopologyWatch(transport, router, timer, topology -> {
            calls.learn(topology);
            listener.accept(topology);
        });
        watch.start();
        return watch;
    }

    /**
     * Reads one partition as of one log index, for a backup. Close the stream after use.
     *
     * @param after the end position of an earlier backup: only later changes are read; empty: everything is read
     */
    public PartitionStream readPartition(String table, int partition, Optional<BackupPosition> after) {
        return new PartitionStream(transport, router, table, partition, after);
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

    /** Collects the settings of a client. Not thread-safe. */
    public static final class Builder {
        private List<Endpoint> endpoints = List.of();
        private String zone = "";
        private Credentials credentials = Credentials.NONE;
        private Duration deadline = DEFAULT_DEADLINE;
        private int retriesPerSecond = DEFAULT_RETRIES_PER_SECOND;
        private boolean pipelining = true;

        private Builder() {}

        /** Some nodes of the cluster: {@code host:port}, separated by commas. The client finds the others itself. */
        public Builder endpoints(String commaSeparated) {
            return endpoints(Endpoint.parseList(commaSeparated));
        }

        public Builder endpoints(List<Endpoint> endpoints) {
            this.endpoints = List.copyOf(endpoints);
            return this;
        }

        /**
         * The zone of this client, by the name that nodes have for it. Reads that any replica may serve go to this zone
         * if they can.
         */
        public Builder zone(String zone) {
            this.zone = zone;
            return this;
        }

        /** Encrypts connections. The nodes need certificates that Java's trust store accepts. */
        public Builder tls() {
            credentials = credentials.withTls(null);
            return this;
        }

        /**
         * Encrypts connections.
         *
         * @param trusted a PEM file with the certificates that sign those of the nodes
         * @throws IllegalArgumentException if the file cannot be read
         */
        public Builder tls(Path trusted) {
            credentials = credentials.withTls(trusted);
            return this;
        }

        /**
         * Sends a token with every call, as {@code authorization: Bearer}. It is never printed. Encrypt connections
         * too: else the network can read it.
         *
         * @param token printable ASCII characters without spaces
         */
        public Builder token(String token) {
            credentials = credentials.withToken(token);
            return this;
        }

        /** The longest time for a call, retries included; above zero. See {@link #DEFAULT_DEADLINE}. */
        public Builder deadline(Duration deadline) {
            this.deadline = checkDeadline(deadline);
            return this;
        }

        /**
         * See {@link #DEFAULT_RETRIES_PER_SECOND}. 0: no retries, except if a node cannot be reached or the session is
         * full.
         */
        public Builder retriesPerSecond(int retriesPerSecond) {
            if (retriesPerSecond < 0) {
                throw new IllegalArgumentException("retries a second cannot be " + retriesPerSecond);
            }
            this.retriesPerSecond = retriesPerSecond;
            return this;
        }

        /**
         * Whether calls about keys share one stream to each node. That is the default; single gRPC calls cost much
         * more. The results are the same.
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
