package io.aitta.client.transport;

import com.google.protobuf.Any;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Message;
import com.google.rpc.ErrorInfo;
import com.google.rpc.RetryInfo;
import io.aitta.client.AittaClient;
import io.aitta.client.Endpoint;
import io.aitta.common.Release;
import io.aitta.proto.v1.AdminGrpc;
import io.aitta.proto.v1.BackupGrpc;
import io.aitta.proto.v1.GetTimeRequest;
import io.aitta.proto.v1.GetTopologyRequest;
import io.aitta.proto.v1.KeyError;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.ListTablesRequest;
import io.aitta.proto.v1.LoadsGrpc;
import io.aitta.proto.v1.LockingGrpc;
import io.aitta.proto.v1.PipelineCall;
import io.aitta.proto.v1.PipelineRequest;
import io.aitta.proto.v1.PipelineResponse;
import io.aitta.proto.v1.PipelineResult;
import io.aitta.proto.v1.Replica;
import io.aitta.proto.v1.RequestHeader;
import io.aitta.proto.v1.ResponseHeader;
import io.aitta.proto.v1.Role;
import io.aitta.proto.v1.Session;
import io.aitta.proto.v1.Topology;
import io.aitta.proto.v1.WatchTopologyRequest;
import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Server;
import io.grpc.ServerCallHandler;
import io.grpc.ServerServiceDefinition;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.protobuf.StatusProto;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.ServerCalls;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;

/**
 * A gRPC proxy in front of one real node, which records calls and injects faults. It knows nothing about keys and
 * values. Register it in an instance field with {@code @RegisterExtension}, or close it. Thread-safe.
 *
 * <p>It listens on one or more ports, and presents each port in the topology as a node with a replica of every
 * partition (port 0 is n1 in zone0). So clients do not bypass it, and tests can see how they route. Each call of a
 * pipeline is forwarded as a unary call, so that faults apply to both alike. Reads of the time and the current topology
 * are neither recorded nor hit by faults, because clients send them in the background.
 */
public final class GrpcProxy implements AfterEachCallback, AutoCloseable {
    /** A request, and the index of the port that received it. */
    public record Received(int port, Message request) {
        public RequestHeader header() {
            return (RequestHeader)
                    request.getField(request.getDescriptorForType().findFieldByName("header"));
        }

        public Session session() {
            return header().getSession();
        }
    }

    private interface Fault {
        /** Returns the response; null: the call hangs. Throws {@link StatusRuntimeException} to fail it. */
        Message apply(Supplier<Message> execute);
    }

    private static final Fault HANG = execute -> {
        execute.get();
        return null;
    };

    private final ManagedChannel node;
    private final List<Server> servers = new ArrayList<>();
    private final List<Endpoint> endpoints = new CopyOnWriteArrayList<>();
    private final Queue<Received> received = new ConcurrentLinkedQueue<>();
    private final Queue<Message> responses = new ConcurrentLinkedQueue<>();
    private final List<Relay> streams = new CopyOnWriteArrayList<>();
    private final Queue<Fault> faults = new ConcurrentLinkedQueue<>();
    private final Map<Class<?>, UnaryOperator<Message>> stubs = new ConcurrentHashMap<>();
    private final Map<Class<?>, UnaryOperator<Message>> edits = new ConcurrentHashMap<>();
    private volatile Predicate<Message> hanging = request -> false;
    private volatile int primaryShift;

    public GrpcProxy(Endpoint node) {
        this(node, 1);
    }

    public GrpcProxy(Endpoint node, int ports) {
        this(node, ports, server -> {});
    }

    /** @param configure can add TLS or interceptors to the server of each port */
    public GrpcProxy(Endpoint node, int ports, Consumer<NettyServerBuilder> configure) {
        this.node = NettyChannelBuilder.forAddress(node.host(), node.port())
                .usePlaintext()
                .build();
        for (int port = 0; port < ports; port++) {
            var server = NettyServerBuilder.forAddress(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0))
                    .permitKeepAliveTime(1, TimeUnit.SECONDS);
            for (var service : List.of(
                    KvGrpc.getServiceDescriptor(),
                    AdminGrpc.getServiceDescriptor(),
                    BackupGrpc.getServiceDescriptor(),
                    LockingGrpc.getServiceDescriptor(),
                    LoadsGrpc.getServiceDescriptor())) {
                var definition = ServerServiceDefinition.builder(service);
                for (var method : service.getMethods()) {
                    definition.addMethod(untyped(method), handler(port, untyped(method)));
                }
                server.addService(definition.build());
            }
            configure.accept(server);
            try {
                servers.add(server.build().start());
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
            endpoints.add(new Endpoint("127.0.0.1", servers.get(port).getPort()));
        }
    }

    public Endpoint endpoint(int port) {
        return endpoints.get(port);
    }

    public String endpoints() {
        return endpoints.stream().map(Endpoint::toString).collect(Collectors.joining(","));
    }

    /**
     * Returns a client that has had a response from every port. A client gives a new node only 500 ms before it
     * retries, which on a busy machine would add requests to those that a test counts.
     */
    public AittaClient connect() {
        var client = AittaClient.builder().endpoints(endpoints).build();
        var responded = new HashSet<Integer>();
        while (responded.size() < endpoints.size()) {
            client.admin().listTables(ListTablesRequest.getDefaultInstance());
            responded.add(last().port());
        }
        received.clear();
        return client;
    }

    // ---- recording

    /** Returns the requests of all unary and pipelined calls so far. */
    public List<Received> received() {
        return List.copyOf(received);
    }

    public List<Received> received(Class<? extends Message> type) {
        return received.stream().filter(one -> type.isInstance(one.request())).toList();
    }

    public Received last() {
        var all = received();
        return all.get(all.size() - 1);
    }

    public <Q extends Message> List<Q> requests(Class<Q> type) {
        return received(type).stream().map(one -> type.cast(one.request())).toList();
    }

    /** Returns the node's responses so far, including the messages of streams. */
    public <R extends Message> List<R> responses(Class<R> type) {
        return responses.stream().filter(type::isInstance).map(type::cast).toList();
    }

    /** Returns, for each server stream that was opened so far, whether it is still open. */
    public List<Boolean> streams() {
        return streams.stream().map(stream -> stream.open).toList();
    }

    // ---- faults of single calls: each method adds one to a queue, and each call takes one

    /** Rejects the next call without forwarding it. */
    public void rejectNext(Status.Code code, String reason, String message) {
        rejectNext(code, reason, message, Duration.ZERO, Map.of());
    }

    /** @param retryAfter whole seconds that the client must wait; zero: no advice */
    public void rejectNext(
            Status.Code code, String reason, String message, Duration retryAfter, Map<String, String> metadata) {
        faults.add(execute -> {
            throw error(code, reason, message, retryAfter, metadata);
        });
    }

    /** Forwards the next call, but the client sees a broken connection instead of the response. */
    public void loseNextResponse() {
        faults.add(execute -> {
            execute.get();
            throw Status.UNAVAILABLE.withDescription("connection reset").asRuntimeException();
        });
    }

    /** Forwards the next call, but never responds. */
    public void hangNext() {
        faults.add(HANG);
    }

    /** Forwards the next call, which must be a batch, and replaces the results at these positions by an error. */
    public void failEntriesOfNext(KeyError.Kind kind, String reason, int... positions) {
        var error = KeyError.newBuilder()
                .setKind(kind)
                .setReason(reason)
                .setMessage("because of " + reason)
                .build();
        faults.add(execute -> {
            var response = execute.get().toBuilder();
            var results = response.getDescriptorForType().getFields().stream()
                    .filter(FieldDescriptor::isRepeated)
                    .findFirst()
                    .orElseThrow();
            var failed = response.newBuilderForField(results)
                    .setField(results.getMessageType().findFieldByName("error"), error)
                    .build();
            Arrays.stream(positions).forEach(position -> response.setRepeatedField(results, position, failed));
            return response.build();
        });
    }

    // ---- lasting changes

    /** From now on, never responds to these requests. */
    public void hangOn(Predicate<Message> requests) {
        hanging = requests;
    }

    /** From now on, responds to requests of this type with the function's result or exception, without the node. */
    public <Q extends Message> void stub(Class<Q> type, Function<Q, Message> response) {
        stubs.put(type, request -> response.apply(type.cast(request)));
    }

    /** As above, with these responses in turn. The last one is repeated. */
    public void stub(Class<? extends Message> type, Message... inTurn) {
        var calls = new AtomicInteger();
        stubs.put(type, request -> inTurn[Math.min(calls.getAndIncrement(), inTurn.length - 1)]);
    }

    /** From now on, changes requests or responses of this type in transit. An exception ends the call or stream. */
    public <M extends Message> void edit(Class<M> type, UnaryOperator<M> edit) {
        edits.put(type, message -> edit.apply(type.cast(message)));
    }

    /** Closes a port: its calls fail, and it accepts no connections. */
    public void kill(int port) {
        servers.get(port).shutdownNow();
    }

    /** Ends all server streams with an error, as a node does when it stops. */
    public void cutStreams() {
        streams.forEach(
                stream -> stream.end(Status.UNAVAILABLE.withDescription("cut").asRuntimeException()));
    }

    /** Drops all further messages of the open server streams, but keeps the streams open. */
    public void muteStreams() {
        streams.forEach(stream -> stream.muted = true);
    }

    /** Returns the port that is presented as the primary of a partition. */
    public int primaryOf(int partition) {
        return (partition + primaryShift) % endpoints.size();
    }

    /** Presents the next port as the primary of each partition. Clients learn it with the node's next epoch. */
    public synchronized void shiftPrimaries() {
        primaryShift++;
    }

    /** Returns an error with details, as a node sends it. */
    public static StatusRuntimeException error(
            Status.Code code, String reason, String message, Duration retryAfter, Map<String, String> metadata) {
        var info =
                ErrorInfo.newBuilder().setDomain("aitta.io").setReason(reason).putAllMetadata(metadata);
        var status = com.google.rpc.Status.newBuilder()
                .setCode(code.value())
                .setMessage(message)
                .addDetails(Any.pack(info.build()));
        if (!retryAfter.isZero()) {
            var retry = RetryInfo.newBuilder();
            retry.getRetryDelayBuilder().setSeconds(retryAfter.toSeconds());
            status.addDetails(Any.pack(retry.build()));
        }
        return StatusProto.toStatusRuntimeException(status.build());
    }

    @Override
    public void afterEach(ExtensionContext context) {
        close();
    }

    @Override
    public void close() {
        servers.forEach(Server::shutdownNow);
        node.shutdownNow();
    }

    // ---- forwarding

    @SuppressWarnings("unchecked")
    private static MethodDescriptor<Message, Message> untyped(MethodDescriptor<?, ?> method) {
        return (MethodDescriptor<Message, Message>) method;
    }

    private ServerCallHandler<Message, Message> handler(int port, MethodDescriptor<Message, Message> method) {
        return switch (method.getType()) {
            case UNARY ->
                ServerCalls.asyncUnaryCall((request, client) -> {
                    try {
                        call(port, method, request).ifPresent(response -> {
                            client.onNext(response);
                            client.onCompleted();
                        });
                    } catch (StatusRuntimeException e) {
                        client.onError(e);
                    }
                });
            case SERVER_STREAMING ->
                ServerCalls.asyncServerStreamingCall((request, client) -> new Relay(
                                node.newCall(method, CallOptions.DEFAULT), (ServerCallStreamObserver<Message>) client)
                        .start(request));
            default ->
                ServerCalls.asyncBidiStreamingCall(
                        client -> new Pipeline(port, (ServerCallStreamObserver<Message>) client));
        };
    }

    /** Returns the response; empty: the call hangs. */
    private Optional<Message> call(int port, MethodDescriptor<Message, Message> method, Message request) {
        Supplier<Message> forward =
                () -> toClient(ClientCalls.blockingUnaryCall(node, method, CallOptions.DEFAULT, edited(request)));
        if (request instanceof GetTimeRequest
                || request instanceof GetTopologyRequest topology && !topology.hasEpoch()) {
            return Optional.of(forward.get());
        }
        Fault fault = hanging.test(request) ? HANG : Objects.requireNonNullElse(faults.poll(), Supplier::get);
        received.add(new Received(port, request));
        var stub = stubs.get(request.getClass());
        return Optional.ofNullable(fault.apply(stub == null ? forward : () -> stub.apply(request)));
    }

    private Message edited(Message message) {
        return edits.getOrDefault(message.getClass(), UnaryOperator.identity()).apply(message);
    }

    private Message toClient(Message response) {
        responses.add(response);
        if (response instanceof Topology topology) {
            return edited(withPortsAsNodes(topology));
        }
        var field = response.getDescriptorForType().findFieldByName("header");
        if (field != null && response.getField(field) instanceof ResponseHeader header && header.hasRoute()) {
            var rerouted = header.toBuilder();
            rerouted.getRouteBuilder()
                    .setEndpoint(endpoint(primaryOf(header.getRoute().getPartition()))
                            .toString());
            return edited(response.toBuilder().setField(field, rerouted.build()).build());
        }
        return edited(response);
    }

    private Topology withPortsAsNodes(Topology real) {
        var topology = real.toBuilder().clearNodes();
        for (int port = 0; port < endpoints.size(); port++) {
            topology.addNodes(real.getNodes(0).toBuilder()
                    .setId("n" + (port + 1))
                    .setZone("zone" + port)
                    .setGrpcEndpoint(endpoint(port).toString()));
        }
        for (var partition : topology.getPartitionsBuilderList()) {
            partition.clearReplicas();
            for (int i = 0; i < endpoints.size(); i++) {
                partition.addReplicas(Replica.newBuilder()
                        .setNode("n" + (primaryOf(partition.getPartition() + i) + 1))
                        .setRole(i == 0 ? Role.ROLE_PRIMARY : Role.ROLE_SECONDARY));
            }
        }
        return topology.build();
    }

    /** Relays a server stream, with the client's flow control. */
    private final class Relay extends ClientCall.Listener<Message> {
        private final ClientCall<Message, Message> call;
        private final ServerCallStreamObserver<Message> client;
        private volatile boolean open = true;
        private volatile boolean muted;
        private boolean requested;

        Relay(ClientCall<Message, Message> call, ServerCallStreamObserver<Message> client) {
            this.call = call;
            this.client = client;
        }

        synchronized void start(Message request) {
            streams.add(this);
            client.setOnCancelHandler(() -> open = false);
            client.setOnReadyHandler(this::requestIfReady);
            // The proxy does not forward metadata. All its clients are of this release.
            var headers = new Metadata();
            headers.put(Transport.CLUSTER_VERSION, Integer.toString(Release.CURRENT.maxVersion()));
            call.start(this, headers);
            // Differences between the node's topologies would not apply to those that the client has seen.
            call.sendMessage(
                    request instanceof WatchTopologyRequest watch
                            ? watch.toBuilder().clearDifferences().build()
                            : edited(request));
            call.halfClose();
            requestIfReady();
        }

        private synchronized void requestIfReady() {
            if (!requested && client.isReady()) {
                requested = true;
                call.request(1);
            }
        }

        @Override
        public synchronized void onMessage(Message response) {
            requested = false;
            try {
                if (open && !muted) {
                    client.onNext(toClient(response));
                    requestIfReady();
                }
            } catch (StatusRuntimeException e) {
                end(e);
            }
        }

        @Override
        public void onClose(Status status, Metadata trailers) {
            end(status.isOk() ? null : status.asRuntimeException(trailers));
        }

        /** gRPC cancels the call to the node when the client's call ends. */
        synchronized void end(StatusRuntimeException error) {
            if (open) {
                open = false;
                if (error == null) {
                    client.onCompleted();
                } else {
                    client.onError(error);
                }
            }
        }
    }

    /**
     * Serves a pipeline. An error with a reason fails one call. Any other ends the stream, as a broken connection does.
     */
    private final class Pipeline implements StreamObserver<Message> {
        private final int port;
        private final StreamObserver<Message> client;
        private boolean broken;

        Pipeline(int port, ServerCallStreamObserver<Message> client) {
            this.port = port;
            this.client = client;
            // With a handler, gRPC drops responses to a client that has gone. Without one, onNext would throw.
            client.setOnCancelHandler(() -> {});
        }

        @Override
        public void onNext(Message request) {
            for (PipelineCall call : ((PipelineRequest) request).getCallsList()) {
                if (!broken) {
                    serve(call);
                }
            }
        }

        private void serve(PipelineCall call) {
            var field = call.getOneofFieldDescriptor(
                    PipelineCall.getDescriptor().getOneofs().get(0));
            var method = KvGrpc.getServiceDescriptor().getMethods().stream()
                    .filter(one -> field.getJsonName().equalsIgnoreCase(one.getBareMethodName()))
                    .findFirst()
                    .orElseThrow();
            var reply = PipelineResult.newBuilder().setId(call.getId());
            try {
                call(port, untyped(method), (Message) call.getField(field))
                        .ifPresent(response -> send(reply.setField(
                                PipelineResult.getDescriptor().findFieldByName(field.getName()), response)));
            } catch (StatusRuntimeException e) {
                var error = Failures.error(e.getStatus(), e.getTrailers());
                broken = error.getReason().isEmpty();
                if (broken) {
                    client.onError(e);
                } else {
                    send(reply.setError(error));
                }
            }
        }

        private void send(PipelineResult.Builder reply) {
            client.onNext(PipelineResponse.newBuilder().addResults(reply).build());
        }

        @Override
        public void onError(Throwable cancelled) {}

        @Override
        public void onCompleted() {
            if (!broken) {
                client.onCompleted();
            }
        }
    }
}
