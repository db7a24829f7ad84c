package io.aitta.client.transport;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.Empty;
import com.google.protobuf.StringValue;
import io.aitta.client.AittaException;
import io.aitta.client.Endpoint;
import io.grpc.Attributes;
import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptor;
import io.grpc.ClientStreamTracer;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.netty.shaded.io.netty.channel.ChannelOption;
import io.grpc.protobuf.ProtoUtils;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.Proxy;
import java.net.ProxySelector;
import java.net.URI;
import java.net.UnknownHostException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;

/**
 * Sends one attempt of a call to one node. Key operations share one streaming session with each node, which costs much
 * less than unary gRPC calls. Other calls are unary. Retries and routing are the caller's responsibility. A connection
 * to a node is opened for the first call, and kept while the node responds on it. Thread-safe. Stages complete on a
 * transport thread.
 */
public final class Transport implements AutoCloseable {
    /** Tells a node the cluster version whose streams this client understands: see ReadPartition in backup.proto. */
    static final Metadata.Key<String> CLUSTER_VERSION =
            Metadata.Key.of("aitta-cluster-version", Metadata.ASCII_STRING_MARSHALLER);

    private static final int MAX_INBOUND_BYTES = 1 << 30;
    /**
     * The timeout for establishing a TCP connection. It is short, because the call can go to another node, and the next
     * call tries to connect again.
     */
    private static final int CONNECT_TIMEOUT_MILLIS = 500;
    /** The interval at which calls in streaming sessions are checked for their deadlines. */
    private static final long SWEEP_MILLIS = 20;

    private static final Duration PING_TIMEOUT = Duration.ofSeconds(1);
    private static final Duration PROBE_TIMEOUT = Duration.ofSeconds(2);

    /**
     * The standard health check, which gets no token. Its request has one string, the name of a service. Only the
     * arrival of a response matters, so it is not decoded.
     */
    static final MethodDescriptor<StringValue, Empty> HEALTH_CHECK = MethodDescriptor.newBuilder(
                    ProtoUtils.marshaller(StringValue.getDefaultInstance()),
                    ProtoUtils.marshaller(Empty.getDefaultInstance()))
            .setType(MethodDescriptor.MethodType.UNARY)
            .setFullMethodName("grpc.health.v1.Health/Check")
            .build();

    private final Credentials credentials;
    private final boolean pipelining;
    private final List<ClientInterceptor> interceptors;
    private final Executor executor;
    private final ScheduledExecutorService timer;
    private final EventLoops eventLoops = new EventLoops();
    private final Map<Endpoint, CallConnection> connections = new ConcurrentHashMap<>();
    private final Map<Endpoint, NodePipeline> pipelines = new ConcurrentHashMap<>();
    private final AtomicBoolean sweeping = new AtomicBoolean();
    /** The connections for server streams, by node. */
    @GuardedBy("streamConnections")
    private final Map<Endpoint, List<StreamConnection>> streamConnections = new HashMap<>();

    private volatile boolean closed;

    /**
     * @param pipelining if false, key operations are also sent as unary calls
     * @param interceptors the application's; the last one runs first
     * @param executor runs the handlers of responses, and sends the calls that arrive while others are in flight
     * @param timer runs deadline and health checks. The caller must shut it down after closing this transport
     */
    public Transport(
            Credentials credentials,
            boolean pipelining,
            List<ClientInterceptor> interceptors,
            Executor executor,
            ScheduledExecutorService timer) {
        this.credentials = credentials;
        this.pipelining = pipelining;
        this.interceptors = List.copyOf(interceptors);
        this.executor = executor;
        this.timer = timer;
    }

    /**
     * Sends a request.
     *
     * @param changes whether the call changes something, so that a lost reply leaves the outcome unknown
     * @return fails only with an {@link AittaException}, no later than shortly after {@code timeout}
     */
    public <Q, R> CompletionStage<R> call(
            Endpoint node, MethodDescriptor<Q, R> method, Q request, Duration timeout, boolean changes) {
        KvMethod pipelined = pipelining ? KvMethod.of(method) : null;
        if (pipelined == null || pipelined.call() == null) {
            return callAlone(node, method, request, timeout, changes);
        }
        long deadlineNanos = System.nanoTime() + timeout.toNanos();
        var call = new PipelinedCall<Q, R>(node, pipelined, request, deadlineNanos, changes);
        NodePipeline pipeline = pipelines.get(node);
        if (pipeline == null) {
            pipeline = pipelines.computeIfAbsent(node, added -> new NodePipeline(added, this, executor));
        }
        pipeline.submit(call);
        sweepLater();
        return call;
    }

    /** Checks whether a node responds within a second. Does not block, and never fails. */
    public CompletionStage<Boolean> ping(Endpoint node) {
        return callAlone(node, HEALTH_CHECK, StringValue.getDefaultInstance(), PING_TIMEOUT, false)
                .handle((response, failure) -> failure == null || failure instanceof AittaException.Rejected);
    }

    /**
     * Checks, without the token, whether a node of this cluster is at an address. False if the name does not resolve, or
     * if nothing responds within two seconds. Does not block, and never fails.
     */
    public CompletionStage<Boolean> isInCluster(Endpoint node, String clusterId) {
        // Behind a proxy, the nodes' names often do not resolve. A gRPC channel would keep trying, and log a stack
        // trace each time. A lookup can block for long, so it gets a thread of its own.
        var service = StringValue.of("cluster/" + clusterId);
        return CompletableFuture.runAsync(() -> resolve(node), Transport::startLookup)
                .thenCompose(resolved -> callAlone(node, HEALTH_CHECK, service, PROBE_TIMEOUT, false))
                .handle((response, failure) -> failure == null);
    }

    private static InetAddress[] resolve(Endpoint node) {
        try {
            return InetAddress.getAllByName(node.host());
        } catch (UnknownHostException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static void startLookup(Runnable lookup) {
        var thread = new Thread(lookup, "aitta-client-lookup");
        thread.setDaemon(true);
        thread.start();
    }

    private <Q, R> CompletionStage<R> callAlone(
            Endpoint node, MethodDescriptor<Q, R> method, Q request, Duration timeout, boolean changes) {
        var sent = new SentTracker();
        CallOptions options = CallOptions.DEFAULT
                .withDeadlineAfter(timeout.toNanos(), TimeUnit.NANOSECONDS)
                .withStreamTracerFactory(sent);
        CallConnection connection = connection(node);
        int generation = connection.generation();
        ManagedChannel channel = connection.channel();
        var result = new CompletableFuture<R>();
        start(channel.newCall(method, options), new Metadata(), request, 2, new ClientCall.Listener<R>() {
            private @Nullable R reply;

            @Override
            public void onMessage(R message) {
                reply = message;
            }

            @Override
            public void onClose(Status status, Metadata trailers) {
                if (status.getCode() == Status.Code.DEADLINE_EXCEEDED) {
                    connection.timedOut(generation, sent.get());
                } else if (sent.get()) {
                    connection.received();
                }
                if (status.isOk() && reply != null) {
                    result.complete(reply);
                    return;
                }
                if (!sent.get()) {
                    prepareToReconnect(channel, status);
                }
                Status failure =
                        status.isOk() ? Status.INTERNAL.withDescription("a response without a message") : status;
                result.completeExceptionally(
                        credentials.renewAfter(Failures.of(failure, trailers, sent.get(), changes, node)));
            }
        });
        return result;
    }

    /**
     * Opens a server stream, which stays open until it is cancelled or the node closes it. Streams and calls use
     * separate connections. The node sends only as many responses as {@link ClientCall#request} allows. After
     * {@link ClientCall#cancel}, the observer may still get responses, or be told that the stream has ended.
     */
    public <Q, R> ClientCall<Q, R> open(
            Endpoint node, MethodDescriptor<Q, R> method, Q request, StreamObserver<R> observer) {
        StreamConnection connection = streamConnectionTo(node);
        ManagedChannel channel = connection.channel();
        var sent = new SentTracker();
        var arrivals = new ArrivalTracker(() -> {
            connection.received();
            observer.receiving();
        });
        ClientCall<Q, R> call = channel.newCall(
                method, CallOptions.DEFAULT.withStreamTracerFactory(sent).withStreamTracerFactory(arrivals));
        var headers = new Metadata();
        headers.put(CLUSTER_VERSION, "5");
        start(call, headers, request, 0, new ClientCall.Listener<R>() {
            @Override
            public void onMessage(R result) {
                connection.received();
                observer.next(result);
            }

            @Override
            public void onClose(Status status, Metadata trailers) {
                if (!sent.get()) {
                    prepareToReconnect(channel, status);
                }
                Status why = connection.streamClosed(status);
                if (!status.isOk() || !observer.completed()) {
                    observer.ended(credentials.renewAfter(Failures.of(why, trailers, sent.get(), false, node)));
                }
            }
        });
        return call;
    }

    /** Reserves a stream on the first connection that has capacity, or on a new connection. */
    private StreamConnection streamConnectionTo(Endpoint node) {
        synchronized (streamConnections) {
            var ofNode = streamConnections.computeIfAbsent(node, any -> new ArrayList<>());
            ofNode.removeIf(candidate -> candidate.channel().isShutdown());
            StreamConnection connection = ofNode.stream()
                    .filter(candidate -> !candidate.isFull())
                    .findFirst()
                    .orElse(null);
            if (connection == null) {
                connection = StreamConnection.monitor(channelTo(node).build(), timer);
                ofNode.add(connection);
            }
            connection.streamOpened();
            if (closed) {
                connection.channel().shutdownNow();
            }
            return connection;
        }
    }

    /** Lets the next call connect at once, after a call has failed before it was sent. */
    static void prepareToReconnect(ManagedChannel channel, Status failure) {
        if (failure.getCode() == Status.Code.INTERNAL) {
            // After an unexpected exception, a channel "panics" and fails all calls for good. The next call replaces
            // it.
            channel.shutdown();
        } else {
            // Otherwise the channel would wait for up to two minutes.
            channel.resetConnectBackoff();
        }
    }

    static <Q, R> void start(
            ClientCall<Q, R> call, Metadata headers, Q request, int responses, ClientCall.Listener<R> listener) {
        call.start(listener, headers);
        if (responses > 0) {
            call.request(responses);
        }
        call.sendMessage(request);
        call.halfClose();
    }

    Credentials credentials() {
        return credentials;
    }

    /** Returns the connection for calls and for the streaming session. */
    CallConnection connection(Endpoint node) {
        CallConnection connection = connections.compute(node, (any, existing) -> {
            if (existing != null && (closed || !existing.channel().isShutdown())) {
                return existing;
            }
            return new CallConnection(channelTo(node)
                    .keepAliveTime(10, TimeUnit.SECONDS)
                    .keepAliveTimeout(5, TimeUnit.SECONDS)
                    .build());
        });
        if (closed) {
            connection.channel().shutdownNow();
        }
        return connection;
    }

    private NettyChannelBuilder channelTo(Endpoint node) {
        var channel = node.host().contains("_")
                ? UnderscoreResolver.channelTo(node)
                : NettyChannelBuilder.forAddress(node.host(), node.port());
        channel.executor(executor)
                .maxInboundMessageSize(MAX_INBOUND_BYTES)
                .withOption(ChannelOption.CONNECT_TIMEOUT_MILLIS, CONNECT_TIMEOUT_MILLIS);
        if (!node.host().contains("_") && hasSocksProxy(node)) {
            // gRPC would take it for an HTTP proxy, and fail every connection. Netty itself ignores SOCKS settings.
            channel.proxyDetector(address -> null);
        }
        credentials.applyTo(channel, node, executor);
        channel.intercept(ProcessName.INTERCEPTOR).intercept(interceptors);
        eventLoops.applyTo(channel);
        return channel;
    }

    /** Asks the JVM as gRPC does. */
    private static boolean hasSocksProxy(Endpoint node) {
        ProxySelector selector = ProxySelector.getDefault();
        return selector != null
                && selector.select(URI.create("https://" + node)).stream()
                        .limit(1)
                        .anyMatch(proxy -> proxy.type() == Proxy.Type.SOCKS);
    }

    // ---- deadlines in streaming sessions

    private void sweepLater() {
        if (!sweeping.get() && sweeping.compareAndSet(false, true)) {
            try {
                timer.schedule(this::sweep, SWEEP_MILLIS, TimeUnit.MILLISECONDS);
            } catch (RejectedExecutionException clientClosed) {
                sweeping.set(false); // closing the client fails all calls
            }
        }
    }

    private void sweep() {
        // Clear the flag first: later calls then schedule their own sweep, and this sweep covers the earlier ones.
        sweeping.set(false);
        if (sweepAll()) {
            sweepLater();
        }
    }

    /** Fails the calls that have reached their deadline. Returns whether others are in flight. */
    boolean sweepAll() {
        long now = System.nanoTime();
        boolean more = false;
        for (NodePipeline pipeline : pipelines.values()) {
            more |= pipeline.sweep(now);
        }
        return more;
    }

    /** Fails all calls and streams. Idempotent, does not block. */
    @Override
    public void close() {
        closed = true;
        connections.values().forEach(connection -> connection.channel().shutdownNow());
        synchronized (streamConnections) {
            streamConnections
                    .values()
                    .forEach(ofNode ->
                            ofNode.forEach(connection -> connection.channel().shutdownNow()));
        }
        eventLoops.shutdown();
    }

    /** Receives the responses. Methods are called on a transport thread, one at a time, {@code ended} last. */
    public interface StreamObserver<R> {
        void next(R result);

        /** Reports that a part of a response has arrived. Unlike the other methods, it may be called at any time. */
        default void receiving() {}

        /**
         * Reports that the node has closed the stream without an error.
         *
         * @return whether that was expected. If not, {@link #ended} follows
         */
        default boolean completed() {
            return false;
        }

        /**
         * Reports that the stream has ended.
         *
         * @param why never null, even if the node closed the stream without an error
         */
        void ended(AittaException why);
    }

    /** Reports each part of a response. On a slow link, a large response takes longer than a stream may be silent. */
    private static final class ArrivalTracker extends ClientStreamTracer.Factory {
        private final Runnable onArrival;

        ArrivalTracker(Runnable onArrival) {
            this.onArrival = onArrival;
        }

        @Override
        public ClientStreamTracer newClientStreamTracer(ClientStreamTracer.StreamInfo info, Metadata headers) {
            return new ClientStreamTracer() {
                @Override
                public void inboundWireSize(long bytes) {
                    // gRPC also reports that it has looked for more bytes, and has found none.
                    if (bytes > 0) {
                        onArrival.run();
                    }
                }
            };
        }
    }

    /** Tracks whether a call was written to a connection. If not, the node cannot have executed it. */
    static final class SentTracker extends ClientStreamTracer.Factory {
        private final AtomicBoolean sent = new AtomicBoolean();

        @Override
        public ClientStreamTracer newClientStreamTracer(ClientStreamTracer.StreamInfo info, Metadata headers) {
            if (info.isTransparentRetry()) {
                // gRPC repeats a call by itself only if the node has not processed it, for example after GOAWAY.
                sent.set(false);
            }
            return new ClientStreamTracer() {
                @Override
                public void streamCreated(Attributes transport, Metadata headers) {
                    sent.set(true);
                }
            };
        }

        boolean get() {
            return sent.get();
        }
    }
}
