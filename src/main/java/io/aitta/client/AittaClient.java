package io.aitta.client;

import com.google.protobuf.ByteString;
import io.aitta.client.transport.Credentials;
import io.aitta.client.transport.Transport;
import io.aitta.proto.v1.AdminGrpc;
import io.aitta.proto.v1.Topology;
import io.grpc.ClientInterceptor;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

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

    /** The default of {@link Builder#maxPendingCalls}. */
    public static final int DEFAULT_MAX_PENDING_CALLS = 100_000;

    private final ScheduledThreadPoolExecutor timer;
    private final Transport transport;
    private final Router router;
    private final RetryingInvoker calls;
    private final Sessions sessions = new Sessions();
    private final Holdings holdings;
    private final Duration deadline;
    private final Duration commandDeadline;

    private AittaClient(Builder builder) {
        // This executor is never shut down, because it must still deliver the failures of calls when the client closes.
        // Its threads exit when they are idle.
        var executor = new ThreadPoolExecutor(
                2, 2, 5, TimeUnit.SECONDS, new LinkedBlockingQueue<>(), daemons("aitta-client-"));
        executor.allowCoreThreadTimeOut(true);
        timer = new ScheduledThreadPoolExecutor(1, daemons("aitta-client-timer-"));
        timer.setRemoveOnCancelPolicy(true);
        transport = new Transport(builder.credentials, builder.pipelining, builder.interceptors, executor, timer);
        router = new Router(builder.endpoints, builder.zone, System::nanoTime, transport::ping, transport::isInCluster);
        calls = new RetryingInvoker(
                transport,
                router,
                new RetryBudget(builder.retriesPerSecond, System.nanoTime()),
                timer,
                new Callbacks(builder.callbackExecutor, daemons("aitta-client-callback-")),
                builder.metrics,
                builder.maxPendingCalls,
                () -> watchTopology(Runnable::run, topology -> {}));
        holdings = new Holdings(calls, timer);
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
                name,
                calls,
                sessions,
                holdings,
                deadline,
                commandDeadline,
                Consistency.TABLE_DEFAULT,
                Acknowledgement.QUORUM,
                ByteString.EMPTY));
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
        return calls.begin(RetryingInvoker.clusterTime(), deadline);
    }

    /**
     * Watches the topology. The listener receives the current topology, and then each update until the watch is closed.
     * A node's state can change without a new topology epoch. A slow listener may miss intermediate updates, but always
     * receives the latest.
     *
     * @param listener called on the {@linkplain Builder#callbackExecutor callback executor}, one call at a time
     */
    public Watch watchTopology(Consumer<Topology> listener) {
        return watchTopology(calls.callbacks(), listener);
    }

    private Watch watchTopology(Executor executor, Consumer<Topology> listener) {
        var watch = new TopologyWatch(transport, router, timer, executor, topology -> {
            calls.learn(topology);
            listener.accept(topology);
        });
        watch.start();
        return watch;
    }

    /**
     * Releases the client's locks, revokes its {@link KeyLease}s, and cancels all calls and watches; calls in flight fail.
     * A lease that is still held is first reported as {@linkplain Lease#lost lost}. Waits only if there are locks or
     * leases, and for at most 3 s.
     * Idempotent.
     */
    @Override
    public void close() {
        holdings.close();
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
        private int maxPendingCalls = DEFAULT_MAX_PENDING_CALLS;
        private ClientMetrics metrics = ClientMetrics.NONE;
        private final List<ClientInterceptor> interceptors = new ArrayList<>();
        /** Null for the client's own pool. */
        private @Nullable Executor callbackExecutor;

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
            credentials = credentials.withTls(Objects.requireNonNull(trusted, "trusted"));
            return this;
        }

        /**
         * Identifies the client by a certificate instead of a token, and enables TLS. Both files are read again for each
         * new connection, so they can be renewed while the client runs. If a token is set too, the token decides.
         *
         * @param certificate a PEM file with the certificate, followed by any intermediate certificates
         * @param key a PEM file with its key, in PKCS #8 and without a password
         * @throws IllegalArgumentException if a file cannot be read
         */
        public Builder clientCertificate(Path certificate, Path key) {
            credentials = credentials.withCertificate(certificate, key);
            return this;
        }

        /**
         * Sends a token with every call, as {@code authorization: Bearer}. It is never printed. Without TLS, the client
         * uses only nodes on loopback: see {@link #allowPlaintextCredentials}.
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
         * Allows sending the token without TLS to other hosts than {@code localhost} and loopback addresses, and through a
         * proxy. Whoever can read that network can then use the token.
         */
        public Builder allowPlaintextCredentials() {
            credentials = credentials.allowingPlaintext();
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

        /**
         * Sets the executor for the callbacks of futures, and for listeners and subscribers. Requests and the renewal of
         * locks never wait for it. The default is a pool of daemon threads that grows, up to 1,000, while callbacks
         * block. That pool also runs whatever this executor rejects. The client does not shut the executor down.
         *
         * <p>{@code Runnable::run} runs callbacks on the client's own threads. That is the fastest choice, but a callback
         * that blocks then stops the whole client.
         */
        public Builder callbackExecutor(Executor executor) {
            callbackExecutor = executor;
            return this;
        }

        /**
         * Sets the limit on calls that are queued, in flight or waiting for a retry. Further calls fail at once with
         * {@link AittaException.Rejected} and the reason OVERLOADED. Watches, locks and renewals do not count.
         *
         * @throws IllegalArgumentException if it is below 1
         */
        public Builder maxPendingCalls(int calls) {
            if (calls < 1) {
                throw new IllegalArgumentException("the limit on pending calls must be at least 1, not " + calls);
            }
            maxPendingCalls = calls;
            return this;
        }

        /** Records the client's calls, for example with {@link MicrometerMetrics}. */
        public Builder metrics(ClientMetrics metrics) {
            this.metrics = metrics;
            return this;
        }

        /**
         * Adds a gRPC interceptor to all connections. As in gRPC, the last one that is added runs first. It runs on
         * the client's own threads too, so it must not block.
         *
         * <p>An interceptor sees each attempt of a call, and the client's own calls, such as health checks. Key
         * operations are messages of one long {@code Kv/Pipeline} call. To intercept each of them as a call, for
         * example for tracing, turn {@link #pipelining} off.
         */
        public Builder interceptor(ClientInterceptor interceptor) {
            interceptors.add(interceptor);
            return this;
        }

        /** @throws IllegalStateException if there is no endpoint, or the token would be sent to one in plaintext */
        public AittaClient build() {
            if (endpoints.isEmpty()) {
                throw new IllegalStateException("a client needs at least one endpoint");
            }
            for (var endpoint : endpoints) {
                if (!credentials.mayBeSentTo(endpoint)) {
                    throw new IllegalStateException(
                            "the token would be sent to " + endpoint + " without TLS; call tls(),"
                                    + " or allowPlaintextCredentials() if nobody else can read this network");
                }
            }
            return new AittaClient(this);
        }
    }
}
