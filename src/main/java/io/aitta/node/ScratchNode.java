package io.aitta.node;

import static java.util.Objects.requireNonNull;

import com.google.common.io.Closer;
import com.typesafe.config.ConfigValueFactory;
import io.aitta.api.AdmissionControl;
import io.aitta.api.Routing;
import io.aitta.api.admin.TopologyMessageCache;
import io.aitta.api.http.HealthChecks;
import io.aitta.common.HeapBudget;
import io.aitta.common.HostPort;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.orchestrator.TopologyView;
import io.aitta.partition.replica.BulkReader;
import io.aitta.partition.replica.ClusterFacts;
import io.aitta.partition.replica.NodeResources;
import io.aitta.partition.replica.Replica;
import io.aitta.partition.replica.ReplicaWiring;
import io.aitta.partition.replica.cold.ColdReads;
import io.aitta.partition.replica.host.ReplicaActors;
import io.aitta.partition.replica.host.ReplicaHost;
import io.aitta.partition.replica.resources.RoleLog;
import io.aitta.partition.replica.retention.BinlogRetention;
import io.aitta.partition.transport.PeerConnections;
import io.aitta.platform.config.LiveSettings;
import io.aitta.platform.config.Settings;
import io.aitta.platform.health.ClusterHealth;
import io.aitta.platform.health.HealthMonitor;
import io.aitta.platform.metrics.Metrics;
import io.aitta.platform.metrics.Tracing;
import io.aitta.platform.security.PortSecurity;
import io.aitta.platform.time.NodeClock;
import io.aitta.redis.DataCommands;
import io.aitta.storage.journal.Binlogs;
import io.aitta.storage.journal.Journal;
import io.aitta.storage.rocksdb.Corruption;
import io.aitta.storage.rocksdb.DiskSpace;
import io.aitta.storage.rocksdb.RocksStore;
import io.aitta.storage.rocksdb.Store;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.membership.KnownCluster;
import java.io.IOException;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Consumer;
import org.apache.pekko.actor.ActorRef;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.DispatcherSelector;
import org.jspecify.annotations.Nullable;
import org.slf4j.helpers.NOPLogger;

/**
 * A node of a {@link ScratchCluster}: a real {@link DataPlane} and real ports, with small caches and metrics that nobody
 * reads. It uses the classes of a real node wherever requests pass, because C2 discards compiled code when a call
 * reaches a class that the call has never seen.
 *
 * <p>All ports listen on the loopback address. The replication port accepts only a peer that knows another scratch node's
 * random process id or incarnation. Not thread-safe.
 */
final class ScratchNode {
    private static final String HOST = "127.0.0.1";
    private static final long BYTES_PER_HEAP_SHARE = 2 << 20;
    private static final long BINLOG_BYTES = 4 << 20;
    private static final Duration TICK = Duration.ofMillis(250);

    private final NodeId id;
    private final long process = new SecureRandom().nextLong();
    private final String incarnation = UUID.randomUUID().toString();
    private final LiveSettings live;
    private final NodeBase.Sections sections;
    private final Closer opened;
    private final Metrics metrics;
    private final Journal journal;
    private final RocksStore store;
    private final NodeResources resources;
    private final PeerConnections peers;
    private final ActorSystem<Void> system;

    /** Null until {@link #start}. */
    private Servers.@Nullable Backend backend;

    /** @param opened gets all that must be closed, also by the other methods */
    ScratchNode(NodeId id, Settings settings, Path directory, Closer opened) throws IOException {
        this.id = id;
        this.live = new LiveSettings(settings);
        this.opened = opened;
        sections = NodeBase.Sections.read(live);
        var sizes = sections.replica();
        var corruption = new Corruption();
        metrics = new Metrics(sections.metrics(), Tracing.off(), id.value());
        opened.register(metrics::close);
        var journalDir =
                ConfigValueFactory.fromAnyRef(directory.resolve("journal").toString());
        var config = settings.config().withValue("aitta.journal.dir", journalDir);
        journal = Journal.openScratch(config, metrics.journal(), corruption);
        opened.register(journal::close);
        store = RocksStore.open(
                directory.resolve("store"),
                sizes.blockCacheBytes(),
                sizes.writeBufferBytes(),
                sizes.rowCacheBytes(),
                live.executionNanos(),
                corruption);
        opened.register(store::close);
        store.skipFlushAtClose();
        resources = NodeResources.create(
                DataCommands.TABLE,
                new NodeClock(),
                new HeapBudget(share -> BYTES_PER_HEAP_SHARE),
                new ColdReads(store.diskLatency(), 1),
                corruption,
                new RoleLog(line -> {}));
        peers = new PeerConnections(HOST, 0, "", Optional.empty());
        opened.register(peers::close);
        system = NodeSystem.startLocal(id.value(), journal.overrides().withFallback(config));
        opened.register(() -> NodeSystem.stop(system));
    }

    NodeInfo info() {
        // Nobody looks for this node's client ports in the topology.
        return NodeInfo.unregistered(id, incarnation, HOST, peers.port(), peers.port(), peers.port(), "default", 1);
    }

    ClusterHealth.Member member(int rank) {
        String address = "pekko://" + id + "@" + HostPort.of(HOST, peers.port());
        return new ClusterHealth.Member(id, process, address, peers.port(), ClusterHealth.NodeState.UP, rank, true);
    }

    /**
     * Starts the replicas.
     *
     * @param health that of the real node, because each request calls its functions
     */
    void start(Topology topology, List<ClusterHealth.Member> members, HealthChecks health) {
        var view = TopologyView.fixed(topology);
        var monitor = monitorHealth(members);
        var placements = new TopologyPlacements(
                view::current, view::onDisk, incarnation, Optional.of(KnownCluster.of(topology)), Map.of());
        var services = new DataPlaneServices(
                placements,
                () -> ClusterFacts.NEW_CLUSTER,
                BulkReader.NONE,
                new ReplicaWiring.Observers((partition, term) -> {}, metrics.replicas()),
                logs -> logs,
                bug -> {});
        var data = DataPlane.start(environment(view, monitor), sections.dataPlane(), services);
        data.review();
        backend = new Servers.Backend(
                id,
                system,
                data,
                placements,
                resources.heap(),
                new Routing(new TopologyMessageCache(view, monitor)),
                call -> {
                    throw noService();
                },
                call -> {
                    throw noService();
                },
                (command, call) -> {
                    throw noService();
                },
                announcement -> {
                    throw noService();
                },
                new AdmissionControl(live.current().limits()),
                metrics,
                health);
    }

    private static RuntimeException noService() {
        return new UnsupportedOperationException("this port belongs to the warm-up of a node, and serves only keys");
    }

    private HealthMonitor monitorHealth(List<ClusterHealth.Member> members) {
        var disks = new HealthMonitor.Disks(Optional::empty, () -> 0, sections.health()::slowFsync);
        var monitor = new HealthMonitor(id, process, disks, address -> {}, System::nanoTime, NOPLogger.NOP_LOGGER);
        monitor.membersChanged(members);
        system.scheduler().scheduleWithFixedDelay(TICK, TICK, monitor::tick, system.executionContext());
        return monitor;
    }

    private Environment environment(TopologyView view, HealthMonitor monitor) {
        var threads = system.dispatchers().lookup(DispatcherSelector.fromConfig(Replica.DISPATCHER));
        var retention = new BinlogRetention(
                resources.replicas(),
                resources.clock(),
                () -> ClusterFacts.NEW_CLUSTER,
                () -> BINLOG_BYTES,
                sections.replica().retention().get()::keepAge);
        return new Environment(
                system,
                resources,
                bound -> ThreadLocalRandom.current().nextLong(bound),
                peers.network(new PeerConnections.Identity(HOST, incarnation, view::current), monitor, threads),
                monitor,
                new LocalEntities(system),
                new ScratchDisk(system, store, journal, retention));
    }

    boolean isPrimaryOf(PartitionId partition) {
        var replica = resources.replicas().get(partition);
        return replica != null && replica.isPrimary();
    }

    /** Call it once, after {@link #start}. */
    Servers.DataPorts openPorts(PortSecurity protection) {
        var ports = Servers.openDataPorts(live, protection, requireNonNull(backend), system);
        // The gRPC port closes with the actor system, but the Redis port has threads of its own.
        ports.redis()
                .ifPresent(redis -> opened.register(
                        () -> redis.close(Duration.ZERO).toCompletableFuture().join()));
        return ports;
    }

    /** Takes the place of Cluster Sharding. No replica of a scratch cluster moves, so none is started a second time. */
    private static final class LocalEntities implements ReplicaHost.Entities {
        private final ActorSystem<Void> system;
        private final CompletableFuture<ReplicaActors> factory = new CompletableFuture<>();
        private final Map<PartitionId, ActorRef> actors = new ConcurrentHashMap<>();

        LocalEntities(ActorSystem<Void> system) {
            this.system = system;
        }

        @Override
        public void start(ReplicaActors given) {
            factory.complete(given);
        }

        @Override
        public void tell(PartitionId partition, Replica.Command message) {
            factory.thenAccept(given -> actors.computeIfAbsent(partition, first -> spawn(given, partition))
                    .tell(message, ActorRef.noSender()));
        }

        private ActorRef spawn(ReplicaActors given, PartitionId partition) {
            return system.classicSystem().actorOf(given.props(() -> {}), given.nameOf(partition));
        }
    }

    /** The warm-up has checked the free space, and writes little. */
    private record ScratchDisk(ActorSystem<Void> system, Store store, Journal journal, BinlogRetention retention)
            implements Disk {
        @Override
        public Binlogs binlogs() {
            return journal.binlogs();
        }

        @Override
        public long journalBusyNanos() {
            return journal.busyNanos();
        }

        @Override
        public boolean hasSpaceForSnapshot(long bytes) {
            return true;
        }

        @Override
        public void onSpaceChecked(Consumer<DiskSpace> listener) {
            Runnable check = () -> listener.accept(DiskSpace.ENOUGH);
            system.scheduler()
                    .scheduleWithFixedDelay(Duration.ZERO, Duration.ofSeconds(1), check, system.executionContext());
        }
    }
}
