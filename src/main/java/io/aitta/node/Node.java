package io.aitta.node;

import com.google.common.base.Throwables;
import com.typesafe.config.Config;
import io.aitta.api.AdmissionControl;
import io.aitta.api.Routing;
import io.aitta.api.admin.AdminServiceFactory;
import io.aitta.api.admin.TopologyMessageCache;
import io.aitta.api.http.HealthChecks;
import io.aitta.api.pubsub.PubSub;
import io.aitta.api.redis.push.KeyspaceEvents;
import io.aitta.api.redis.server.RedisServer;
import io.aitta.common.HeapShare;
import io.aitta.common.HostPort;
import io.aitta.common.NodeId;
import io.aitta.common.Release;
import io.aitta.config.BindFailures;
import io.aitta.config.ClusterVersionFile;
import io.aitta.config.ConfigException;
import io.aitta.config.DataDirectory;
import io.aitta.config.HealthSettings;
import io.aitta.config.Settings;
import io.aitta.health.ClusterEventListener;
import io.aitta.health.Fault;
import io.aitta.health.FsyncProbe;
import io.aitta.health.HealthMonitor;
import io.aitta.internals.ArteryConnections;
import io.aitta.internals.LibraryVersions;
import io.aitta.kv.EvaluatorWarmUp;
import io.aitta.metrics.Metrics;
import io.aitta.metrics.MetricsSettings;
import io.aitta.metrics.Tracing;
import io.aitta.node.Lifecycle.End;
import io.aitta.orchestrator.ClusterFile;
import io.aitta.orchestrator.ClusterJoiner;
import io.aitta.orchestrator.Downing;
import io.aitta.orchestrator.FailoverAgent;
import io.aitta.orchestrator.FailoverCalls;
import io.aitta.orchestrator.Inviter;
import io.aitta.orchestrator.Orchestrator;
import io.aitta.orchestrator.OrchestratorClient;
import io.aitta.orchestrator.OrchestratorSettings;
import io.aitta.orchestrator.PortProbe;
import io.aitta.orchestrator.RegionFailover;
import io.aitta.orchestrator.RememberedAddresses;
import io.aitta.orchestrator.TopologyView;
import io.aitta.partition.agent.NodeAgent;
import io.aitta.partition.agent.NodeAgentClient;
import io.aitta.partition.replica.ClusterFacts;
import io.aitta.partition.replica.LocalReplica;
import io.aitta.partition.replica.LocalReplicas;
import io.aitta.partition.replica.RaftTransport;
import io.aitta.partition.replica.ReplicaContext;
import io.aitta.partition.replica.RunningReplicas;
import io.aitta.partition.replica.flow.StallDetector;
import io.aitta.partition.replica.host.CriticalActors;
import io.aitta.partition.replica.host.ExpirySweeper;
import io.aitta.partition.replica.host.PrimaryTransfer;
import io.aitta.partition.replica.host.ReplicaEntities;
import io.aitta.partition.replica.host.ReplicaHost;
import io.aitta.partition.replica.host.ReplicaSettings;
import io.aitta.partition.replica.host.SweeperSettings;
import io.aitta.partition.replica.reads.BulkReads;
import io.aitta.partition.replica.reads.ScanSettings;
import io.aitta.partition.replica.remote.RequestTransport;
import io.aitta.partition.replica.retention.BinlogRetention;
import io.aitta.partition.replica.retention.Checkpointer;
import io.aitta.partition.replica.retention.RetentionSettings;
import io.aitta.partition.replica.snapshot.ClientDelays;
import io.aitta.partition.replica.snapshot.SnapshotLimits;
import io.aitta.partition.replica.snapshot.SnapshotServer;
import io.aitta.partition.replica.snapshot.SnapshotTransport;
import io.aitta.partition.routing.PartitionRouter;
import io.aitta.partition.transport.DataTransport;
import io.aitta.partition.transport.NodeRpcClient;
import io.aitta.partition.transport.PeerConnections;
import io.aitta.proto.record.v1.MembershipReport;
import io.aitta.search.service.SearchService;
import io.aitta.security.Security;
import io.aitta.storage.journal.Journal;
import io.aitta.storage.rocksdb.DiskMonitor;
import io.aitta.topology.Regions;
import io.aitta.topology.Topology;
import io.aitta.topology.membership.IncomingCalls;
import io.aitta.topology.membership.KnownCluster;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collections;
import java.util.Comparator;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.DispatcherSelector;
import org.apache.pekko.actor.typed.Props;
import org.apache.pekko.cluster.MemberStatus;
import org.apache.pekko.cluster.typed.Cluster;
import org.apache.pekko.cluster.typed.Down;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Creates and wires the components of a node; {@link Lifecycle} closes them. Each restart uses a new instance. */
final class Node implements AutoCloseable {
    /** The sections of the settings that {@link Settings} does not validate. They are read before storage is opened. */
    private record Sections(
            OrchestratorSettings orchestrator,
            ReplicaSettings replica,
            SweeperSettings sweeper,
            SnapshotLimits snapshotLimits,
            HealthSettings health,
            MetricsSettings metrics) {
        static Sections read(Settings settings) {
            return new Sections(
                    OrchestratorSettings.from(settings.config()),
                    ReplicaSettings.read(settings),
                    SweeperSettings.read(settings),
                    SnapshotLimits.read(settings),
                    HealthSettings.read(settings),
                    MetricsSettings.read(settings));
        }
    }

    record ClusterParts(
            ClusterFile file, PeerConnections peers, int port, RememberedAddresses addresses, PortProbe probe) {}

    record RoutingParts(
            DataTransport data,
            RequestTransport requests,
            ReplicaEntities entities,
            NodeRpcClient calls,
            BulkReads bulkReads,
            PartitionRouter router,
            TopologyMessageCache messages,
            Routing tables,
            PubSub pubSub) {}

    private record ReplicaServices(
            ActorRef<ReplicaHost.Command> host, AdmissionControl admission, StorageGauges gauges) {}

    private static final Logger log = LoggerFactory.getLogger(Node.class);
    private static final String SOURCE_HOST = "pekko.remote.artery.advanced.tcp.outbound-client-hostname";

    /** The delay before each step of the restart after a failover, which lets the node's pending messages go out. */
    private static final Duration FAILOVER_PAUSE = Duration.ofSeconds(1);

    private final Settings settings;
    private final NodeId self;
    private final DataDirectory directory;
    private final HealthChecks health = new HealthChecks();
    private final Lifecycle lifecycle = new Lifecycle();

    private ActorSystem<Void> system;
    private volatile String joinProblem = "it is starting";
    /** Why the node's replicas are fenced; empty if they are not. */
    private volatile Optional<String> fenceProblem = Optional.empty();

    private final LocalReplicas replicas = new LocalReplicas();
    /** Completed late in the startup. Replicas and the admin API are started before, and chain their calls to it. */
    private final CompletableFuture<OrchestratorClient> orchestrator = new CompletableFuture<>();

    /** Whether the storage had data when the node started; see {@link NodeStorage#hasData}. */
    private boolean hadData;

    /**
     * The time up to which a continuous backup can restore, as it last reported to this node, in Unix milliseconds; 0
     * if none has reported.
     */
    private final AtomicLong continuousBackupMillis = new AtomicLong();

    private HealthMonitor monitor;
    private IncomingCalls incomingCalls;
    private TopologyPlacements placements;
    private TopologyView view;
    private Rejoin rejoin;
    private NodeAgentClient agents;
    private Metrics metrics;
    private Ports ports;

    @SuppressWarnings("NullAway.Init") // start sets the other fields.
    private Node(Settings settings, DataDirectory directory) {
        this.settings = settings;
        this.directory = directory;
        this.self = directory.identity().nodeId();
    }

    /**
     * Starts a node. When this returns, its ports are open. The health checks show whether it can serve.
     *
     * @throws ConfigException if a setting is invalid, a library's version is unsupported, or a port cannot be opened
     */
    static Node start(Settings settings, DataDirectory directory) {
        return start(settings, directory, storage -> {});
    }

    /** @param preparation see {@link End.Restart} */
    static Node start(Settings settings, DataDirectory directory, Consumer<NodeStorage> preparation) {
        LibraryVersions.check().ifPresent(problem -> {
            throw new ConfigException(problem);
        });
        var limits = settings.limits();
        limits.requireHeap();
        if (limits.isLowered()) {
            log.info(
                    "Values may have {} KiB, and requests {} KiB (aitta.limits.value-bytes and request-bytes). The defaults of"
                            + " 16 and 64 MiB need a heap of 1 GiB, or 4 GiB with a journal in SQL",
                    limits.valueBytes() >> 10,
                    limits.requestBytes() >> 10);
        }
        var node = new Node(settings, directory);
        try {
            node.start(preparation);
            return node;
        } catch (Throwable failure) {
            node.close();
            Throwables.throwIfUnchecked(failure);
            // Scala throws checked exceptions without declaring them, such as a timeout while Pekko opens its port.
            throw new IllegalStateException("the node cannot start: " + failure, failure);
        }
    }

    private void start(Consumer<NodeStorage> preparation) {
        ClusterVersionFile.requireSupportedIfMissing(
                directory.path(),
                () -> new ClusterFile(directory.path()).cachedTopology().map(Topology::clusterVersion));
        var security = opened(Security.open(settings));
        var sections = Sections.read(settings);
        var forced = new ForcedRecovery(settings, directory);
        metrics = opened(new Metrics(sections.metrics(), Tracing.of(settings, self.value()), self.value()));
        var storage = opened(NodeStorage.open(settings, directory, metrics.journal(), replicas));
        preparation.accept(storage);
        var forcing = Optional.of(forced).filter(recovery -> recovery.isDue(storage));
        hadData = storage.hasData();
        boolean hasOrphanedBinlogs = storage.markOrphanedBinlogs();
        if (hasOrphanedBinlogs) {
            replicas.suspend();
        }
        long reserveBytes = reserveOf(sections.health(), storage);
        var cluster = startCluster(sections.health(), security, storage);
        rejoin = new Rejoin(settings.node(), directory, lifecycle, view, placements, monitor, hasOrphanedBinlogs);
        var routing = startRouting(cluster.peers(), cluster.addresses(), startSearch(storage));
        var context = startTransport(sections, storage, cluster.peers(), routing);
        var retentionBudget = new RetentionBudget(sections.replica().retention(), storage, reserveBytes);
        var disk = monitorDisk(sections.health(), reserveBytes, storage, context, retentionBudget);
        var services = startReplicas(sections, storage, context, disk, retentionBudget, routing, security);
        measureHeap(sections.replica(), storage, cluster.peers(), routing.pubSub(), services.admission());
        var failover = new RegionFailover(
                view::current,
                new FailoverCalls(
                        routing.calls(),
                        node -> monitor.linkedProcess(node).isPresent(),
                        () -> Cluster.get(system).selfMember().status() == MemberStatus.up(),
                        cluster.addresses().forgotten()));
        var servers = openPorts(security, routing, services, failover);
        ports = servers.ports(cluster.port(), cluster.peers().port());
        registerProbes(sections.health(), storage.journal(), disk);
        joinCluster(cluster, forcing, startFailoverAgent(cluster.file(), storage));
        startOrchestrator(sections.orchestrator(), cluster.file(), routing.router(), services.host());
        handleFaults(sections.health());
        registerMeters(sections.metrics(), storage, routing.messages(), services, servers.redis(), security);
        onShutdown(servers);
        view.whenUnsupported().thenAccept(problem -> lifecycle.leave(new End.Rejected(problem)));
        startCorruptionRecovery();
        opened(view.subscribe(topology -> rejoin.dropOrphanedBinlogsIfRegistered()));
        warmUpInACluster();
        logAddresses();
    }

    // ---- startup steps, in the order in which they run ----------------------------------------------------------

    private static long reserveOf(HealthSettings healthSettings, NodeStorage storage) {
        Path smallest = Collections.min(storage.directories(), Comparator.comparingLong(path -> path.toFile()
                .getTotalSpace()));
        return healthSettings.reserveFor(smallest, smallest.toFile().getTotalSpace());
    }

    /** Opens the replication and cluster ports, and starts tracking the topology and the health of nodes. */
    private ClusterParts startCluster(HealthSettings healthSettings, Security security, NodeStorage storage) {
        var config = settings.config();
        var clusterFile = new ClusterFile(directory.path());
        var probe = new PortProbe(NodeSystem.requireKnownHost(settings.node().host()), config.getString(SOURCE_HOST));
        var peers = peerConnections(config, security);
        system = NodeSystem.start(
                storage.journal().overrides().withFallback(config),
                settings.node(),
                self,
                peers.port(),
                security.nodeTls());
        lifecycle.started(system);

        view = TopologyView.start(system, clusterFile);
        int clusterPort =
                (Integer) Cluster.get(system).selfMember().address().port().get();
        var addresses = RememberedAddresses.load(self, settings.node(), clusterPort, view.current(), clusterFile);
        monitor = monitorHealth(healthSettings, storage.journalDisk());
        opened(view.subscribe(topology -> monitor.setDistant(new Regions(topology).distantNodes())));
        listenForCalls(clusterFile, peers, addresses, probe);
        placements = new TopologyPlacements(
                view::current,
                view::onDisk,
                directory.identity().incarnation(),
                clusterFile.knownCluster(),
                Rebuild.lastIn(directory.path()).map(Rebuild::terms).orElse(Map.of()));
        return new ClusterParts(clusterFile, peers, clusterPort, addresses, probe);
    }

    /**
     * Starts to track whether an existing cluster expects this node ({@link IncomingCalls}). A new node must listen for
     * a while before it may bootstrap a cluster, so this runs early, and the remaining startup counts toward that time.
     */
    private void listenForCalls(
            ClusterFile file, PeerConnections peers, RememberedAddresses addresses, PortProbe probe) {
        incomingCalls = new IncomingCalls(
                self,
                IncomingCalls.Identity.of(
                        settings.node().clusterPort() != 0,
                        !settings.node().id().isEmpty()),
                file.knownCluster().map(KnownCluster::clusterId).orElse(""),
                view::current,
                () -> monitor.members().size(),
                System::nanoTime);
        peers.onRejected(greeting -> {
            if (greeting.getClusterVersion() > 0) {
                incomingCalls.dialed(
                        new NodeId(greeting.getFromNode()), greeting.getHost(), new NodeId(greeting.getToNode()));
            }
        });
        spawn(
                Inviter.create(new Inviter.Parts(self, view::current, addresses.forgotten(), probe, incomingCalls)),
                Inviter.NAME);
    }

    private SearchService startSearch(NodeStorage storage) {
        var store = storage.store();
        var search =
                opened(new SearchService(directory.path().resolve("search"), replicas, store, store::lendRowCache));
        var threads = system.dispatchers().lookup(DispatcherSelector.blocking());
        system.scheduler().scheduleWithFixedDelay(SearchService.SWEEP, SearchService.SWEEP, search::sweep, threads);
        return search;
    }

    private RoutingParts startRouting(PeerConnections peers, RememberedAddresses addresses, SearchService search) {
        var data = peers.data(
                monitor, system.dispatchers().lookup(DispatcherSelector.fromConfig(ReplicaContext.DISPATCHER)));
        var entities = new ReplicaEntities(system, self);
        var requests = new RequestTransport(data, replicas, entities::tell);
        var calls = new NodeRpcClient(self, monitor, system);
        replicas.onLost(calls::lost);
        var bulkReads = new BulkReads(replicas, ScanSettings.read(settings), system, search);
        var router = new PartitionRouter(self, replicas, placements, requests, bulkReads, calls);
        var messages = opened(new TopologyMessageCache(view, monitor, addresses.forgotten()));
        var responses = router.setResponseHandler(CriticalActors.start(
                system,
                router.behavior(),
                "partition-router",
                Props.empty().withDispatcherFromConfig(ReplicaContext.DISPATCHER)));
        requests.start(responses, router::connectionLost);
        var pubSub = PubSub.start(
                system, data, monitor, ReplicaContext.BULK_DISPATCHER, replicas.clock(), placements::isGone);
        replicas.handlePublicationsWith(pubSub.committed());
        return new RoutingParts(
                data, requests, entities, calls, bulkReads, router, messages, new Routing(messages), pubSub);
    }

    /** Starts the Raft transport, and returns it with everything else that a replica needs. */
    private ReplicaContext startTransport(
            Sections sections, NodeStorage storage, PeerConnections peers, RoutingParts routing) {
        var snapshots = spawn(
                SnapshotServer.create(replicas::get, replicas.resources(), sections.snapshotLimits()),
                "snapshot-server");
        var replicaThreads = system.dispatchers().lookup(DispatcherSelector.fromConfig(ReplicaContext.DISPATCHER));
        sections.snapshotLimits()
                .yieldTo(new ClientDelays(replicas.resources(), storage.journal()::busyNanos, replicaThreads));
        return new ReplicaContext(
                self,
                sections.replica().replication(),
                sections.replica().limits(),
                sections.snapshotLimits(),
                storage.store(),
                storage.journal().binlogs(),
                replicas,
                routing.bulkReads(),
                monitor,
                SnapshotTransport.start(routing.data(), monitor, snapshots::tell),
                placements,
                routing.requests(),
                RaftTransport.start(
                        new PeerConnections.Identity(
                                settings.node().host(), directory.identity().incarnation(), view::current),
                        replicas,
                        monitor,
                        peers),
                (partition, term) -> orchestrator.thenAccept(client -> client.reportPrimary(partition, term, self)),
                bound -> ThreadLocalRandom.current().nextLong(bound),
                metrics.replicas());
    }

    private DiskMonitor monitorDisk(
            HealthSettings healthSettings,
            long reserveBytes,
            NodeStorage storage,
            ReplicaContext context,
            RetentionBudget retentionBudget) {
        var compactor = new LowSpaceCompactor(storage, reserveBytes);
        var disk = opened(new DiskMonitor(
                storage.store(), storage.directories(), healthSettings.minFreeBytes(), reserveBytes, space -> {
                    context.transport().report(space);
                    retentionBudget.measure();
                    compactor.onSpaceChecked(space);
                }));
        context.snapshotLimits().limitBy(disk::hasSpaceForSnapshot);
        return disk;
    }

    /** Starts the replicas, and the actors and background tasks that work on them. */
    private ReplicaServices startReplicas(
            Sections sections,
            NodeStorage storage,
            ReplicaContext context,
            DiskMonitor disk,
            RetentionBudget retentionBudget,
            RoutingParts routing,
            Security security) {
        var store = storage.store();
        var snapshotLimits = sections.snapshotLimits();

        var admission = new AdmissionControl(settings.limits());
        var gauges = new StorageGauges(
                store, directory.path(), admission, routing.tables().slotRule());
        spawn(
                NodeAgent.create(new NodeAgent.Parts(
                        self,
                        replicas,
                        store,
                        context.binlogs(),
                        view::current,
                        snapshotLimits,
                        disk::disks,
                        () -> bytesForReplicas(disk, storage),
                        metrics,
                        gauges,
                        security::certificates,
                        this::membership)),
                NodeAgent.NAME);
        agents = new NodeAgentClient(self, routing.calls());
        replicas.resources().stalls().start(self, system, storage.journal()::busyNanos, StallDetector.LIMIT);
        lifecycle.endDespiteStuckReplica(replicas.resources().stalls()::fault);
        Checkpointer.start(
                system,
                store,
                replicas,
                new BinlogRetention(
                        replicas,
                        retentionBudget,
                        sections.replica().retention().keepAge()),
                sections.replica().checkpointInterval(),
                Checkpointer.MAX_REPLAY_BYTES);
        replicas.resources().pacer().start(system, store);
        opened(view.subscribe(this::tellReplicas));
        spawn(ExpirySweeper.create(replicas, routing.router(), sections.sweeper()), "expiry-sweeper");
        var host = spawn(ReplicaHost.create(context, routing.entities()), "replica-host");
        opened(view.subscribeOnDisk(topology -> host.tell(ReplicaHost.Review.INSTANCE)));
        return new ReplicaServices(host, admission, gauges);
    }

    private void tellReplicas(Topology topology) {
        long lastBackupMillis = topology.lastBackup()
                .map(backup -> backup.getStartedMillis())
                .orElse(replicas.cluster().lastBackupMillis());
        replicas.publish(new ClusterFacts(KeyspaceEvents.tablesAnnouncingExpired(topology), lastBackupMillis));
    }

    /**
     * The disk space available for further replicas, in bytes: the free space above the reserve, plus the binlog
     * history that would be deleted to make space.
     */
    private long bytesForReplicas(DiskMonitor disk, NodeStorage storage) {
        long free = disk.bytesAboveReserve();
        boolean sharesDisk = storage.journal().binlogs().isOnLocalDisk()
                && storage.journalDisk().equals(directory.path());
        long yielding = Math.max(0, replicas.retention().getRetainedBytes() - RetentionSettings.MIN_BYTES);
        return free >= 0 && sharesDisk ? free + yielding : free;
    }

    private MembershipReport membership() {
        return MembershipReport.newBuilder()
                .addAllSeeds(settings.node().seeds())
                .setConflict(incomingCalls.conflict().orElse(""))
                .build();
    }

    /** Connects the heap budget to the parts of the node that count their own memory. */
    private void measureHeap(
            ReplicaSettings sizes,
            NodeStorage storage,
            PeerConnections peers,
            PubSub pubSub,
            AdmissionControl admission) {
        var heap = replicas.resources().heap();
        heap.measure(HeapShare.CLIENTS, admission.memory().limit(), admission.memory()::used);
        heap.measure(HeapShare.ROW_CACHE, sizes.rowCacheBytes(), storage.store()::rowCacheBytes);
        heap.measure(HeapShare.LARGE_READS, HeapShare.LARGE_READS.bytes(), storage.store()::largeReadBytes);
        heap.measure(HeapShare.PUB_SUB, HeapShare.PUB_SUB.bytes(), pubSub::usedBytes);
        heap.measure(HeapShare.PEERS, HeapShare.PEERS.bytes(), peers::incomingBytes);
        heap.measure(HeapShare.SEND_QUEUES, HeapShare.SEND_QUEUES.bytes(), peers::outgoingBytes);
    }

    /** Opens the gRPC, Redis and HTTP ports. */
    private Servers openPorts(
            Security security, RoutingParts parts, ReplicaServices services, RegionFailover failover) {
        opened(view.subscribe(topology -> {
            if (topology.epoch().value() > 0) {
                security.replaceUsers(topology.users());
            }
        }));
        var slowThreshold = Duration.ofNanos(metrics.slowLog().thresholdNanos());
        var admin = new AdminServiceFactory(
                        view,
                        parts.messages(),
                        monitor,
                        security.protection().access(),
                        agents,
                        slowThreshold,
                        parts.router(),
                        settings.limits(),
                        OrchestratorSettings.splits(settings.config()),
                        continuousBackupMillis::set)
                .create(orchestrator, failover);
        var backend = new Servers.Backend(
                self, system, replicas, placements, parts, admin, services.admission(), metrics, health);
        return Servers.open(settings, security, backend, lifecycle);
    }

    private void registerProbes(HealthSettings healthSettings, Journal journal, DiskMonitor disk) {
        var cluster = Cluster.get(system);
        var probes = new NodeProbes(() -> state(cluster, journal, disk), healthSettings);
        health.startedUnless(probes::startupProblem);
        Supplier<Optional<String>> readiness = () -> {
            var problem = fenceProblem
                    .filter(why -> holdsVoters())
                    .or(probes::readinessProblem)
                    .or(this::releaseProblem)
                    .or(rejoin::missingReplica)
                    .or(incomingCalls::readinessProblem);
            if (problem.isEmpty()) {
                rejoin.onReady();
            }
            return problem;
        };
        health.readyUnless(readiness);
        health.aliveUnless(probes::livenessProblem);
        var startupLog = new StartupLog(() -> lifecycle.isStopping() ? Optional.empty() : readiness.get());
        system.scheduler()
                .scheduleWithFixedDelay(StartupLog.TICK, StartupLog.TICK, startupLog::tick, system.executionContext());
    }

    /** A node that has only learners does all its work while it is fenced: it serves eventual reads. */
    private boolean holdsVoters() {
        return placements.heldBy(self).stream().anyMatch(partition -> !placements.isLearner(self, partition));
    }

    /**
     * Keeps the node unready until the topology shows the release that it runs. Otherwise a rolling upgrade could
     * complete while the topology still has the previous release for the last node.
     */
    private Optional<String> releaseProblem() {
        return view.current()
                .node(self)
                .filter(registered -> !registered.release().equals(Release.CURRENT))
                .map(registered -> "the node has not registered its release " + Release.CURRENT.name() + " yet");
    }

    private FailoverAgent startFailoverAgent(ClusterFile file, NodeStorage storage) {
        var agent = new FailoverAgent(
                self,
                directory.identity().incarnation(),
                view::current,
                file,
                new RunningReplicas(replicas, storage.store()),
                topology -> ForcedRecovery.ends(storage, topology),
                () -> afterFailoverPause(this::restartForFailover));
        spawn(agent.behavior(), FailoverAgent.NAME);
        return agent;
    }

    /**
     * Restarts the node into the cluster that a failover has created. A member cannot leave gracefully while other
     * members are unreachable, and would wait for several timeouts, so the node marks itself as down first.
     */
    private void restartForFailover() {
        lifecycle.expect(new End.Restart("a failover has replaced its cluster"));
        var cluster = Cluster.get(system);
        cluster.manager().tell(new Down(cluster.selfMember().address()));
        afterFailoverPause(lifecycle::shutDown);
    }

    private void afterFailoverPause(Runnable step) {
        system.scheduler().scheduleOnce(FAILOVER_PAUSE, step, system.executionContext());
    }

    /** @param forcing present if the node is to force a new cluster */
    private void joinCluster(ClusterParts cluster, Optional<ForcedRecovery> forcing, FailoverAgent failover) {
        boolean waitsForOtherRegions = settings.section("aitta.node").flag("wait-for-other-regions");
        var listener = new JoinListener(
                settings.node().host(),
                lifecycle,
                cluster,
                forcing,
                failover,
                () -> hadData || placements.isRegistered(self),
                why -> joinProblem = why,
                this::setFence);
        spawn(
                ClusterJoiner.create(
                        self,
                        new ClusterJoiner.Search(
                                settings.node().seeds(),
                                cluster.addresses().contacts(),
                                settings.node().waitForPeers(),
                                cluster.probe(),
                                incomingCalls,
                                forcing.isPresent(),
                                waitsForOtherRegions),
                        cluster.file().knownCluster(),
                        view,
                        () -> isRemoved() || failover.hasAdopted(),
                        listener),
                ClusterJoiner.NAME);
    }

    private void setFence(Optional<String> why) {
        fenceProblem = why;
        if (why.isPresent()) {
            replicas.fence();
        } else {
            replicas.liftFence(self);
        }
    }

    private boolean isRemoved() {
        return monitor.faultOf(self)
                .filter(fault -> fault.kind() == Fault.Kind.REMOVED)
                .isPresent();
    }

    private void startOrchestrator(
            OrchestratorSettings orchestratorSettings,
            ClusterFile clusterFile,
            PartitionRouter router,
            ActorRef<ReplicaHost.Command> host) {
        orchestrator.complete(Orchestrator.start(
                system,
                orchestratorSettings,
                new Orchestrator.Node(
                        ports.nodeInfo(settings, directory),
                        clusterFile,
                        view,
                        monitor,
                        router,
                        agents,
                        known -> {
                            placements.clusterChanged(known);
                            rejoin.dropOrphanedBinlogsIfRegistered();
                            host.tell(ReplicaHost.Review.INSTANCE);
                        },
                        rejoin::onRejoining,
                        rejoin::onRejected)));
    }

    private void handleFaults(HealthSettings limits) {
        var client = orchestrator.join();
        CriticalActors.start(
                system,
                Downing.create(monitor, view::current, client::isAwaited, limits.removeAfter()),
                "aitta-downing",
                Props.empty());
        var cluster = Cluster.get(system);
        var handler = new FaultHandler(
                self,
                monitor,
                new FaultHandler.Actions(
                        primaryTransfer()::toHealthyNodes,
                        () -> replicas.isIndispensable(self, monitor),
                        this::shouldOrchestratorLeave,
                        () -> cluster.manager()
                                .tell(new Down(cluster.selfMember().address())),
                        this::restart));
        system.scheduler()
                .scheduleWithFixedDelay(
                        FaultHandler.TICK,
                        FaultHandler.TICK,
                        () -> {
                            if (!lifecycle.isStopping()) {
                                handler.tick();
                            }
                        },
                        system.executionContext());
    }

    /**
     * Whether an orchestrator on this node should move to a node in the voter zones. Never while replicas are being
     * moved, because those moves would have to wait for the next orchestrator.
     */
    private boolean shouldOrchestratorLeave() {
        var topology = view.current();
        return topology.moves().inProgress().isEmpty()
                && new Regions(topology).shouldOrchestratorLeave(self, monitor.up());
    }

    /** Registers the metrics that are derived from node state. The others are recorded at their call sites. */
    private void registerMeters(
            MetricsSettings metricsSettings,
            NodeStorage storage,
            TopologyMessageCache messages,
            ReplicaServices services,
            Optional<RedisServer> redis,
            Security security) {
        var binlogs = storage.journal().binlogs();
        var sources = new SampledMeters.Sources(
                self, replicas, agents, storage.store(), binlogs::databaseBytes, services.gauges(), metrics.replicas());
        var meters = new NodeMeters(metrics.registry(), self, messages);
        meters.ofServers(services.admission(), replicas, storage.journal(), health::isReady);
        redis.ifPresent(meters::ofRedis);
        meters.ofCertificates(security::certificates);
        meters.ofReplicas(replicas);
        meters.ofLanes(replicas.resources().counters());
        meters.ofRetention(replicas);
        new SearchMeters(metrics.registry(), replicas).register();
        meters.ofHeap(replicas.resources().heap());
        meters.ofTopology(view);
        meters.ofBackups(view, continuousBackupMillis::get, replicas.clock()::millis);
        opened(view.subscribe(meters::countEndedMoves));
        var sampled = new SampledMeters(metrics.registry(), metricsSettings.partitions(), sources);
        system.scheduler()
                .scheduleWithFixedDelay(
                        Duration.ofMillis(100),
                        metricsSettings.sample(),
                        sampled::sample,
                        system.dispatchers().lookup(DispatcherSelector.fromConfig(ReplicaContext.BULK_DISPATCHER)));
    }

    private void startCorruptionRecovery() {
        opened(new CorruptionRecovery(self, directory.path(), replicas, placements, agents))
                .start(
                        fault -> monitor.report(new Fault(Fault.Kind.CORRUPT, "on node " + self + ", " + fault)),
                        this::restart);
    }

    /** In a cluster, a node that has never evaluated a write may be given a busy primary at any time. */
    private void warmUpInACluster() {
        view.first(topology -> topology.nodes().size() > 1)
                .thenRunAsync(EvaluatorWarmUp::run, system.dispatchers().lookup(DispatcherSelector.blocking()));
    }

    private void logAddresses() {
        log.info(
                "Node {} is open: clients at {}, other nodes at {}, HTTP at {}, Redis at {}, Sentinel at {}; it listens on {}",
                self,
                HostPort.of(settings.node().host(), ports.grpc()),
                Cluster.get(system).selfMember().address().hostPort(),
                HostPort.of(settings.node().host(), ports.http()),
                ports.redis() == 0 ? "no port" : HostPort.of(settings.node().host(), ports.redis()),
                ports.sentinelEndpoint(settings.node().host()).orElse("no port"),
                settings.node().bind());
    }

    // ---- helpers ------------------------------------------------------------------------------------------------

    /** @param journalDisk a directory on the disk that the journal fsyncs */
    private HealthMonitor monitorHealth(HealthSettings limits, Path journalDisk) {
        var probe = opened(new FsyncProbe(journalDisk));
        var started = new HealthMonitor(
                self,
                Cluster.get(system).selfMember().uniqueAddress().longUid(),
                new HealthMonitor.Disks(replicas.resources().stalls()::fault, probe::millis, limits.slowFsync()),
                ArteryConnections.start(system)::reopen,
                System::nanoTime);
        CriticalActors.start(system, ClusterEventListener.create(started), "aitta-cluster-watch", Props.empty());
        return started;
    }

    private <T extends AutoCloseable> T opened(T resource) {
        return lifecycle.opened(resource);
    }

    private <T> ActorRef<T> spawn(Behavior<T> behavior, String name) {
        return NodeSystem.spawn(system, behavior, name);
    }

    /** Opens the replication port, using the addresses configured for Pekko remoting. */
    private PeerConnections peerConnections(Config config, Security security) {
        var node = settings.node();
        String bound = NodeSystem.bindHost(config, node);
        try {
            return opened(new PeerConnections(
                    bound, node.replicationPort(), config.getString(SOURCE_HOST), security.nodeTls()));
        } catch (IOException failure) {
            throw BindFailures.explained(bound, node.replicationPort(), "--replication-port", failure);
        }
    }

    private NodeProbes.State state(Cluster cluster, Journal journal, DiskMonitor disk) {
        return new NodeProbes.State(
                lifecycle.isStopping(),
                cluster.selfMember().status() == MemberStatus.up() ? Optional.empty() : Optional.of(joinProblem),
                view.current().epoch().value() > 0,
                placements.isRegistered(self),
                () -> placements.heldBy(self),
                partition -> placements.isLearner(self, partition),
                partition -> Optional.ofNullable(replicas.get(partition)).flatMap(LocalReplica::status),
                monitor.faultOf(self),
                journal.whyClosed(),
                journal.busyNanos(),
                disk.trouble(),
                disk.busyNanos(),
                disk.needsReopening(),
                replicas.resources().stalls().stuck().reportedNanos());
    }

    /** The ports that the node has opened. */
    Ports ports() {
        return ports;
    }

    Optional<String> readinessProblem() {
        return health.readinessProblem();
    }

    // ---- shutdown -----------------------------------------------------------------------------------------------

    private void onShutdown(Servers servers) {
        lifecycle.onShutdown(new GracefulStop(system, monitor, primaryTransfer(), servers::redisConnections));
        servers.closeOnShutdown(lifecycle);
    }

    private PrimaryTransfer primaryTransfer() {
        return new PrimaryTransfer(self, replicas, monitor, view::current);
    }

    /** Initiates shutdown. {@link #awaitEnd} waits for it to complete. */
    void stop() {
        lifecycle.leave(new End.Stopped());
    }

    /** Initiates a shutdown after which {@link AittaNode} restarts the node. */
    void restart(String why) {
        lifecycle.leave(new End.Restart(why));
    }

    /** Waits until the actor system has terminated. */
    End awaitEnd() {
        return lifecycle.awaitEnd();
    }

    /** Stops the actor system and closes all resources. */
    @Override
    public void close() {
        lifecycle.close();
    }
}
