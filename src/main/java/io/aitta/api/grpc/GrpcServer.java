package io.aitta.api.grpc;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.Descriptors.MethodDescriptor;
import com.google.protobuf.Descriptors.ServiceDescriptor;
import com.google.protobuf.Message;
import io.aitta.api.AdmissionControl;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.CommandService;
import io.aitta.api.RequestRecorder;
import io.aitta.api.Routing;
import io.aitta.api.keys.RequestValidator;
import io.aitta.api.leases.Expirations;
import io.aitta.api.leases.RoutedTables;
import io.aitta.api.locks.LeaseUpgrade;
import io.aitta.api.locks.ReaperService;
import io.aitta.api.scan.ListingSnapshots;
import io.aitta.api.scan.SnapshotService;
import io.aitta.api.watch.BackupService;
import io.aitta.api.watch.OpenWatches;
import io.aitta.kv.CommandTable;
import io.aitta.kv.types.CollectionCodec;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.watch.ChangeAccess;
import io.aitta.platform.config.BindFailures;
import io.aitta.platform.config.ConfigException;
import io.aitta.platform.config.GrpcSettings;
import io.aitta.platform.metrics.Metrics;
import io.aitta.platform.security.ConnectionGate;
import io.aitta.platform.security.PortSecurity;
import io.aitta.proto.record.v1.LockCommand;
import io.aitta.proto.v1.Admin;
import io.aitta.proto.v1.AdminProto;
import io.aitta.proto.v1.AnnounceBackupRequest;
import io.aitta.proto.v1.AnnounceBackupResponse;
import io.aitta.proto.v1.Backup;
import io.aitta.proto.v1.BackupProto;
import io.aitta.proto.v1.Http;
import io.aitta.proto.v1.HttpProto;
import io.aitta.proto.v1.Kv;
import io.aitta.proto.v1.KvProto;
import io.aitta.proto.v1.LoadProto;
import io.aitta.proto.v1.Loads;
import io.aitta.proto.v1.LockProto;
import io.aitta.proto.v1.Locking;
import io.grpc.health.v1.Health;
import io.grpc.health.v1.HealthProto;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.function.BiFunction;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.pekko.Done;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.stream.KillSwitches;
import org.apache.pekko.stream.SharedKillSwitch;
import org.apache.pekko.stream.javadsl.Source;
import org.apache.pekko.stream.javadsl.Tcp.ServerBinding;

/**
 * The node's gRPC port: HTTP/2, with or without TLS. It serves Kv, Locking, Admin, Backup and Loads, the standard health service, and
 * server reflection. The settings of the HTTP server are in aitta-grpc.conf.
 */
public final class GrpcServer {
    /** The services exposed on this port. */
    private static final List<ServiceDescriptor> SERVICES = Stream.of(
                    KvProto.getDescriptor(),
                    LockProto.getDescriptor(),
                    AdminProto.getDescriptor(),
                    BackupProto.getDescriptor(),
                    LoadProto.getDescriptor(),
                    HealthProto.getDescriptor())
            .map(file -> file.getServices().get(0))
            .toList();

    private final Map<MethodDescriptor, Rpc> rpcs;
    private final OpenWatches watches;
    private final Http2Listener listener;
    private final ServerBinding binding;
    private final AdmissionControl admission;
    private final SharedKillSwitch streams;
    private final GrpcAuthorizer authorizer;
    private final Expirations expirations;
    private final Executor dispatcher;

    private GrpcServer(
            List<Rpc> rpcs,
            OpenWatches watches,
            Http2Listener listener,
            ServerBinding binding,
            AdmissionControl admission,
            SharedKillSwitch streams,
            GrpcAuthorizer authorizer,
            Expirations expirations,
            Executor dispatcher) {
        this.rpcs = rpcs.stream().collect(Collectors.toMap(rpc -> rpc.method, rpc -> rpc));
        this.watches = watches;
        this.listener = listener;
        this.binding = binding;
        this.admission = admission;
        this.streams = streams;
        this.authorizer = authorizer;
        this.expirations = expirations;
        this.dispatcher = dispatcher;
    }

    /**
     * The parts of the node that handle requests.
     *
     * @param admin returns the Admin service for a call
     * @param http returns the Http service for a call. It is not exposed on this port, and is reached only through
     *     {@link #call}
     * @param ready whether the node can serve; called often, must be cheap
     */
    public record Services(
            PartitionAccess partitions,
            ChangeAccess changes,
            CommandTable commandTable,
            CommandService commands,
            CollectionCodec collections,
            Routing routing,
            Function<Call, Admin> admin,
            Function<Call, Loads> loads,
            BiFunction<LockCommand, Call, CompletionStage<?>> lockCommands,
            Function<AnnounceBackupRequest, AnnounceBackupResponse> announcements,
            Function<Call, Http> http,
            BooleanSupplier ready,
            Metrics metrics) {}

    /**
     * Opens the port.
     *
     * @param live the settings in effect, of which only the default deadline may change
     * @param admission counts the requests of all ports of the node
     * @return the open port, or a failure with a {@link ConfigException} that says why the port cannot be opened
     */
    public static CompletionStage<GrpcServer> open(
            ActorSystem<?> system,
            String host,
            Supplier<GrpcSettings> live,
            AdmissionControl admission,
            PortSecurity protection,
            Services services) {
        var settings = live.get();
        var authorizer = new GrpcAuthorizer(protection, services.commands());
        var streams = KillSwitches.shared("grpc-streams");
        var recorder = new RequestRecorder(services.metrics(), services.commandTable());
        services.metrics()
                .requests()
                .setKnownTables(name -> services.routing().now().hasTable(name));
        var validator = new RequestValidator(admission.limits());
        var listings = ListingSnapshots.of(
                new SnapshotService(services.partitions(), services.routing(), validator), system.executionContext());
        var tables = new RoutedTables(
                services.partitions(),
                services.routing(),
                validator,
                system.executionContext(),
                services.lockCommands());
        var watches = new OpenWatches(services.changes(), services.partitions()::nowMillis);
        var kv = KvService.factory(
                services.changes(), services.commands(), services.collections(), listings, watches, tables);
        var locks = new LeaseUpgrade(tables, services.changes(), kv);
        var rpcs = bind(services, kv, locks, recorder);
        var pipelineCalls = new PipelineCalls(rpcs, live, recorder);
        var served = rpcs.stream()
                .filter(rpc -> SERVICES.contains(rpc.method.getService()))
                .toList();
        var router = new RpcRouter(served, pipelineCalls, streams, authorizer, admission, live, recorder, system);
        var reflection = new Reflection(system, SERVICES);
        Http2Listener.Handler handler = (request, stream) -> reflection.isForReflection(request)
                ? router.authenticateAndHandle(request, stream, reflection::handle)
                : router.handle(request, stream);
        var listener =
                new Http2Listener(system.classicSystem(), settings, protection.tls(), admission.memory(), handler);
        return listener.bind(host).handle((binding, failure) -> {
            if (failure != null) {
                throw BindFailures.explained(host, settings.port(), "--grpc-port", failure);
            }
            var expirations = new Expirations(tables::steps);
            repeat(
                    Expirations.INTERVAL,
                    () -> expirations.tick(services.partitions().localLeases()),
                    streams,
                    system);
            repeat(ReaperService.INTERVAL, locks::tick, streams, system);
            repeat(ListingSnapshots.INTERVAL, listings::tick, streams, system);
            return new GrpcServer(
                    rpcs,
                    watches,
                    listener,
                    binding,
                    admission,
                    streams,
                    authorizer,
                    expirations,
                    system.executionContext());
        });
    }

    /** Runs a task until the port closes. One failure must not end that, or no lease would run out on this node any more. */
    private static void repeat(Duration interval, Runnable task, SharedKillSwitch streams, ActorSystem<?> system) {
        Source.tick(interval, interval, task)
                .via(streams.flow())
                .runForeach(
                        due -> {
                            try {
                                due.run();
                            } catch (RuntimeException failure) {
                                system.log()
                                        .error("A periodic task of the gRPC port has failed, and runs again", failure);
                            }
                        },
                        system);
    }

    public OpenWatches watches() {
        return watches;
    }

    private static List<Rpc> bind(
            Services services, Function<Call, KvService> kv, LeaseUpgrade locks, RequestRecorder recorder) {
        Function<Call, Backup> backup = call -> new BackupService(
                services.partitions(),
                services.commands(),
                services.collections(),
                services.routing(),
                services.announcements(),
                call);
        var health = new HealthService(
                services.ready(),
                SERVICES.stream().map(ServiceDescriptor::getFullName).collect(Collectors.toSet()),
                () -> services.routing().topology().current().getClusterId());
        return Stream.of(
                        Rpc.allOf(KvProto.getDescriptor(), Kv.class, kv, recorder),
                        Rpc.allOf(LockProto.getDescriptor(), Locking.class, locks::locking, recorder),
                        Rpc.allOf(AdminProto.getDescriptor(), Admin.class, services.admin(), recorder),
                        Rpc.allOf(BackupProto.getDescriptor(), Backup.class, backup, recorder),
                        Rpc.allOf(LoadProto.getDescriptor(), Loads.class, services.loads(), recorder),
                        Rpc.allOf(HealthProto.getDescriptor(), Health.class, call -> health, recorder),
                        Rpc.allOf(HttpProto.getDescriptor(), Http.class, services.http(), recorder))
                .flatMap(List::stream)
                .toList();
    }

    /**
     * Executes a request that came over another protocol, within the quotas of its user and table. The caller has checked the
     * permission. Never blocks.
     *
     * @param method a unary method
     * @return may fail with {@link ApiException}
     * @throws ApiException if the request is rejected immediately
     */
    public CompletionStage<? extends Message> call(MethodDescriptor method, Message request, Call call) {
        Rpc rpc = requireNonNull(rpcs.get(method));
        Message typed = rpc.toGenerated(request);
        authorizer.takeQuota(call.context().user(), rpc.permission, typed);
        if (!isForData(method)) {
            return rpc.callUnary(typed, call);
        }
        // A local read blocks its thread on RocksDB. The caller's threads must stay free for health checks.
        return CompletableFuture.completedFuture(typed)
                .thenComposeAsync(
                        message -> {
                            call.requireNotExpired();
                            return rpc.callUnary(message, call);
                        },
                        dispatcher);
    }

    /** Whether a method belongs to {@code Kv} or {@code Locking}, which read and write tables. */
    public static boolean isForData(MethodDescriptor method) {
        return method.getFile().equals(KvProto.getDescriptor())
                || method.getFile().equals(LockProto.getDescriptor());
    }

    public ConnectionGate gate() {
        return listener.gate();
    }

    public Expirations expirations() {
        return expirations;
    }

    /** The bound address, with the actual port number if an ephemeral port was configured. */
    public InetSocketAddress address() {
        return binding.localAddress();
    }

    /**
     * Closes the port. New requests and open watches fail with STOPPING, and clients are told to use another node.
     * Requests in progress may finish; a streaming session closes when its calls have completed.
     *
     * @param timeout the grace period for in-flight requests, after which they are aborted
     */
    public CompletionStage<Done> close(Duration timeout) {
        admission.stop();
        streams.abort(AdmissionControl.stopping());
        return binding.unbind().thenCompose(unbound -> listener.closeConnections(timeout));
    }
}
