package io.aitta.api.admin;

import com.google.protobuf.Message;
import io.aitta.api.Call;
import io.aitta.api.TopologySource;
import io.aitta.orchestrator.OrchestratorClient;
import io.aitta.orchestrator.OrchestratorClient.HistoryReply;
import io.aitta.orchestrator.OrchestratorReply;
import io.aitta.orchestrator.RegionFailover;
import io.aitta.orchestrator.SplitVeto;
import io.aitta.orchestrator.TopologyView;
import io.aitta.partition.agent.NodeAgentClient;
import io.aitta.partition.load.LoadHeartbeats;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.platform.config.LimitSettings;
import io.aitta.platform.config.LiveSettings;
import io.aitta.platform.health.ClusterHealth;
import io.aitta.platform.metrics.MetricsSettings;
import io.aitta.platform.security.Authorizer;
import io.aitta.proto.record.v1.LockCommand;
import io.aitta.proto.v1.Admin;
import io.aitta.proto.v1.FailOverRequest;
import io.aitta.proto.v1.Loads;
import io.aitta.proto.v1.RecordBackupRequest;
import io.aitta.proto.v1.TopologyHistory;
import io.aitta.topology.Epoch;
import io.aitta.topology.Topology;
import io.aitta.topology.reconciler.SplitPolicy;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * Creates {@link AdminService} from the parts of a node.
 *
 * @param messages the topology of {@code view} in the form that clients get
 * @param continuousBackup is called when a continuous backup reports its progress to this node
 */
public record AdminServiceFactory(
        TopologyView view,
        TopologySource messages,
        ClusterHealth health,
        Authorizer access,
        NodeAgentClient agents,
        LiveSettings settings,
        PartitionAccess partitions,
        SplitVeto splitVeto,
        LimitSettings limits,
        SplitPolicy.Settings splits,
        Consumer<RecordBackupRequest> continuousBackup) {
    /**
     * Returns a factory that creates the Admin service for each call.
     *
     * @param orchestrator completes when the node has joined a cluster. Requests that need the orchestrator wait until
     *     then
     */
    public Function<Call, Admin> create(CompletionStage<OrchestratorClient> orchestrator, RegionFailover failover) {
        return create(
                (command, deadlineNanos) -> orchestrator.thenCompose(there -> there.submit(command, deadlineNanos)),
                epoch -> orchestrator.thenCompose(there -> there.topologyAt(epoch)),
                (after, to) -> orchestrator.thenCompose(there -> there.history(after, to)),
                () -> orchestrator.thenCompose(OrchestratorClient::status),
                failover::run);
    }

    Function<Call, Admin> create(
            BiFunction<Message, Long, CompletionStage<OrchestratorReply>> submit,
            Function<Epoch, CompletionStage<HistoryReply<Topology>>> past,
            BiFunction<Epoch, Epoch, CompletionStage<HistoryReply<List<TopologyHistory>>>> history,
            Supplier<CompletionStage<OrchestratorReply.Status>> planned,
            Function<FailOverRequest, CompletionStage<RegionFailover.Outcome>> failover) {
        var commands = new AdminCommandSender(view, submit);
        var live = new LiveStateCollector(agents, health);
        var tables = new TableService(commands, view, messages, live, partitions, limits, splitVeto);
        var nodes = new NodeService(commands, view, messages, live);
        var maintenance = new MaintenanceService(commands, view, live);
        var users = new UserService(commands, view, health, live, access, partitions::nowMillis);
        var replicas = new ReplicaService(commands, view, messages, live, planned);
        var topology = new TopologyService(messages, past, history);
        var topologyWatch = new TopologyWatch(messages, Call.PROGRESS_INTERVAL);
        var config = new SettingsService(commands, view, live, settings, access);
        var slowThreshold = settings.follow(now -> MetricsSettings.read(now).slowThreshold());
        var info = new InfoService(view, messages, live, slowThreshold, partitions::nowMillis);
        var diskUsage = new DiskUsageService(view, messages, live);
        var open = new OpenService(messages, live, partitions);
        var checks = new CheckService(view, messages, live, splits, planned, partitions::nowMillis);
        var comparison = new ReplicaComparison(view, messages, live, partitions);
        return call -> new AdminService(
                commands,
                tables,
                nodes,
                maintenance,
                users,
                config,
                replicas,
                topology,
                topologyWatch,
                info,
                diskUsage,
                open,
                checks,
                comparison,
                failover,
                continuousBackup,
                call);
    }

    /** Like {@link #create(CompletionStage, RegionFailover)}, for the service Loads. */
    public Function<Call, Loads> createLoads(CompletionStage<OrchestratorClient> orchestrator) {
        var commands = senderTo(orchestrator);
        var live = new LiveStateCollector(agents, health);
        var pacer = new LoadPacer(settings);
        var heartbeats = new LoadHeartbeats(
                view::current,
                heartbeat -> orchestrator.thenAccept(
                        there -> there.submit(heartbeat, System.nanoTime() + LoadService.HEARTBEAT_TIMEOUT_NANOS)),
                System::nanoTime,
                LoadService.HEARTBEAT_INTERVAL_NANOS);
        return call -> new LoadService(commands, view, live, partitions, limits, splits, pacer, heartbeats, call);
    }

    /** The stage of a command completes when this node's topology has the change, so the next call need not send it again. */
    public BiFunction<LockCommand, Call, CompletionStage<?>> createLockCommands(
            CompletionStage<OrchestratorClient> orchestrator) {
        var commands = senderTo(orchestrator);
        var inFlight = new ConcurrentHashMap<LockCommand, CompletableFuture<?>>();
        // Many claims may need the same change at once.
        return (command, call) -> {
            var result = inFlight.computeIfAbsent(
                    command,
                    first -> commands.send(command, call)
                            .thenCompose(done -> view.first(
                                            topology -> topology.epoch().value() >= done.epoch())
                                    .completeOnTimeout(view.current(), call.remainingNanos(), TimeUnit.NANOSECONDS))
                            .toCompletableFuture());
            return result.whenComplete((done, failure) -> inFlight.remove(command, result));
        };
    }

    private AdminCommandSender senderTo(CompletionStage<OrchestratorClient> orchestrator) {
        return new AdminCommandSender(
                view,
                (command, deadlineNanos) -> orchestrator.thenCompose(there -> there.submit(command, deadlineNanos)));
    }
}
