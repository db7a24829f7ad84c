package io.aitta.partition.replica;

import com.google.protobuf.ByteString;
import com.typesafe.config.Config;
import com.typesafe.config.ConfigFactory;
import io.aitta.common.HeapBudget;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SizeLimits;
import io.aitta.kv.Operations;
import io.aitta.kv.types.Value;
import io.aitta.node.DataPlane;
import io.aitta.node.DataPlaneOptions;
import io.aitta.node.DataPlaneServices;
import io.aitta.node.Environment;
import io.aitta.partition.agent.NodeAgent;
import io.aitta.partition.agent.NodeAgentClient;
import io.aitta.partition.replica.cold.ColdReads;
import io.aitta.partition.replica.flow.StallDetector;
import io.aitta.partition.replica.host.ReplicaEntities;
import io.aitta.partition.replica.host.SweeperSettings;
import io.aitta.partition.replica.reads.ScanSettings;
import io.aitta.partition.replica.remote.RequestTransport;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.GetReply;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.partition.replica.retention.BinlogRetention;
import io.aitta.partition.replica.snapshot.SnapshotSettings;
import io.aitta.partition.routing.PartitionRouter;
import io.aitta.partition.transport.DataTransport;
import io.aitta.partition.transport.FakeTransport;
import io.aitta.platform.config.SettingsReport;
import io.aitta.platform.config.TestSettings;
import io.aitta.platform.health.HealthMonitor;
import io.aitta.platform.health.LiveHealth;
import io.aitta.platform.metrics.JournalMetrics;
import io.aitta.platform.metrics.Metrics;
import io.aitta.platform.metrics.MetricsSettings;
import io.aitta.platform.metrics.ReplicaMetrics;
import io.aitta.platform.metrics.Tracing;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.record.v1.DataMessage;
import io.aitta.proto.record.v1.LoadReport;
import io.aitta.proto.record.v1.NodeReport;
import io.aitta.proto.record.v1.OpenPage;
import io.aitta.proto.v1.NodeStatus;
import io.aitta.raft.RaftConfig;
import io.aitta.raft.Status;
import io.aitta.redis.DataCommands;
import io.aitta.storage.journal.Journal;
import io.aitta.storage.rocksdb.Corruption;
import io.aitta.storage.rocksdb.DiskMonitor;
import io.aitta.storage.rocksdb.RocksStore;
import io.aitta.storage.rocksdb.Store;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import org.apache.pekko.actor.ActorSystem;
import org.apache.pekko.actor.Address;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.actor.typed.DispatcherSelector;
import org.apache.pekko.actor.typed.Props;
import org.apache.pekko.actor.typed.javadsl.Adapter;
import org.apache.pekko.cluster.typed.Cluster;
import org.apache.pekko.cluster.typed.Down;
import org.apache.pekko.cluster.typed.Join;

/** A node's {@link DataPlane} and agent, on a real journal and store, without servers and without an orchestrator. */
public final class LiveNode implements AutoCloseable {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final long MILLI = 1_000_000;
    private static final Duration NEVER = Duration.ofDays(30);
    private static final long UNLIMITED_BYTES = 1L << 40;

    /**
     * {@link #close} stops the actors of the data plane, which starts a coordinated shutdown that is cut off at once. A
     * hand-off of the node's shard that has begun by then would keep the node's next process from getting that shard.
     */
    private static final Config NO_GRACEFUL_EXIT = ConfigFactory.parseString("""
            pekko.coordinated-shutdown.phases {
              cluster-sharding-shutdown-region.enabled = off
              cluster-leave.enabled = off
            }
            """);

    public final NodeId id;
    /** The error of this node's wall clock. */
    volatile long clockErrorMillis;

    public final NodeResources resources;
    public final LocalReplicas replicas;
    public final HealthMonitor health;
    private final LiveHealth peers;
    public final ActorTestKit kit;
    private final Address address;
    final DataTransport data;
    public final Journal journal;
    public final Metrics metrics;
    public final Store store;
    public final PartitionRouter router;
    public final NodeAgentClient agents;
    private final DataPlane plane;
    /** Who gets the responses to the requests of {@link #replicaOn}, by correlation. */
    private final Map<Long, Requester> requesters = new ConcurrentHashMap<>();

    public final ReplicaWiring wiring;

    /** @param seed a node of the cluster to join; null to start a new cluster */
    public LiveNode(String name, Path dir, Assignments placements, LiveNode seed) {
        this(name, dir, placements, seed, new Setup() {});
    }

    /** @param cacheBytes the size of the block cache, and of the row cache */
    public record Sizes(long cacheBytes, long writeBufferBytes, Duration executionTime) {}

    /** What a test may change about its nodes. */
    public interface Setup {
        default Sizes sizes() {
            return new Sizes(8 << 20, 4 << 20, Duration.ofSeconds(5));
        }

        default SnapshotSettings snapshots() {
            return new SnapshotSettings(4, () -> 0);
        }

        default boolean hasSpaceForSnapshot(long bytes) {
            return true;
        }

        default ColdReads coldReads(Store store) {
            return FakeReplicas.fastDisk();
        }

        default PublicationHandler publications(PublicationHandler real) {
            return real;
        }
    }

    LiveNode(String name, Path dir, Assignments placements, LiveNode seed, Setup setup) {
        var sizes = setup.sizes();
        id = new NodeId(name);
        peers = new LiveHealth(id);
        var config = ConfigFactory.parseMap(
                        Map.of("aitta.journal.dir", dir.resolve("journal").toString()))
                .withFallback(peers.roles())
                .withFallback(NO_GRACEFUL_EXIT)
                .withFallback(ConfigFactory.parseResources("cluster-in-a-test.conf"))
                .withFallback(ConfigFactory.load());
        journal = Journal.open(config, JournalMetrics.none(), new Corruption());
        metrics = new Metrics(
                new MetricsSettings(
                        3, 3, Duration.ofSeconds(1), Duration.ofSeconds(1), Duration.ofMillis(100), 10, 1_000),
                Tracing.off(),
                name);
        store = RocksStore.open(dir.resolve("store"), sizes.cacheBytes(), sizes.writeBufferBytes());
        var clock = new NodeClock(() -> System.currentTimeMillis() + clockErrorMillis, System::nanoTime);
        resources = NodeResources.create(
                DataCommands.TABLE, clock, new HeapBudget(), setup.coldReads(store), new Corruption());
        replicas = resources.replicas();
        // A classic system, as in a real node, so that the data plane can start top-level actors.
        var system = ActorSystem.create("live", journal.overrides().withFallback(config));
        kit = ActorTestKit.create(Adapter.toTyped(system));

        health = peers.monitor(kit, resources.stalls()::fault);
        var environment = environment(setup);
        data = environment.network().data();
        observeResponses();
        var observers = new ReplicaWiring.Observers((partition, term) -> {}, ReplicaMetrics.none());
        plane = DataPlane.start(
                environment,
                options(setup.snapshots(), sizes),
                new DataPlaneServices(
                        placements,
                        () -> ClusterFacts.NEW_CLUSTER,
                        BulkReader.NONE,
                        observers,
                        logs -> new LogWiring(logs.node(), logs.router(), setup.publications(logs.publications())),
                        bug -> {}));
        router = plane.router();
        wiring = plane.wiring();
        Adapter.spawn(
                system,
                NodeAgent.create(new NodeAgent.Parts(
                        id,
                        replicas,
                        resources.participation(),
                        resources.counters(),
                        resources.heap(),
                        store,
                        journal.binlogs(),
                        placements::topology,
                        wiring.tuning().snapshots(),
                        () -> List.of(new DiskMonitor.Disk(dir.toString(), 400, 1_000, 100, false)),
                        () -> 300,
                        metrics,
                        () -> LoadReport.newBuilder()
                                .setStatus(NodeStatus.newBuilder().setRequestsInFlight(5))
                                .build(),
                        List::of,
                        NodeReport::getDefaultInstance,
                        _ -> CompletableFuture.completedFuture(OpenPage.getDefaultInstance()),
                        new SettingsReport(TestSettings.DEFAULTS))),
                NodeAgent.NAME,
                Props.empty().withDispatcherFromConfig(Replica.DISPATCHER));
        agents = plane.agents();
        var cluster = Cluster.get(kit.system());
        address = cluster.selfMember().address();
        cluster.manager().tell(new Join(seed == null ? address : seed.address));
    }

    private Environment environment(Setup setup) {
        var system = kit.system();
        var replicaThreads = system.dispatchers().lookup(DispatcherSelector.fromConfig(Replica.DISPATCHER));
        var retention = new BinlogRetention(
                replicas, resources.clock(), () -> ClusterFacts.UNKNOWN, () -> UNLIMITED_BYTES, () -> NEVER);
        return new Environment(
                system,
                resources,
                bound -> ThreadLocalRandom.current().nextLong(bound),
                peers.connections.network(LiveHealth.UNREGISTERED, health, replicaThreads),
                health,
                new ReplicaEntities(system, id, health),
                new UnlimitedDisk(
                        system, store, journal.binlogs(), journal::busyNanos, retention, setup::hasSpaceForSnapshot));
    }

    /** Tests make checkpoints and remove expired keys themselves. */
    private static DataPlaneOptions options(SnapshotSettings snapshots, Sizes sizes) {
        return new DataPlaneOptions(
                new RaftConfig(
                        500 * MILLI,
                        50 * MILLI,
                        100 * MILLI,
                        200 * MILLI,
                        100 * MILLI,
                        5 * MILLI,
                        1_000 * MILLI,
                        SizeLimits.APPEND,
                        16,
                        256),
                new ReplicaLimits(1_000, 1_000, 256, 512 << 10, sizes.executionTime()::toNanos),
                snapshots,
                new ScanSettings(Duration.ofSeconds(30), 8),
                new SweeperSettings(NEVER, 1),
                NEVER,
                UNLIMITED_BYTES,
                StallDetector.LIMIT);
    }

    private void observeResponses() {
        var copies = new FakeTransport(id, data.process());
        new RequestTransport(copies, replicas, resources.clock(), null)
                .start(
                        response -> requesters
                                .getOrDefault(response.correlation(), ofRouter -> {})
                                .tell(response),
                        node -> {});
        data.listen(new DataTransport.Listener() {
            @Override
            public void receive(NodeId from, DataMessage message) {
                if (message.hasResponse() && !requesters.isEmpty()) {
                    copies.receive(from, message);
                }
            }

            @Override
            public void connectionLost(NodeId node) {}
        });
    }

    /** A replica, for requests that bypass the router. A request must not be forwarded back to this node. */
    ReplicaRefs.Ref replicaOn(PartitionId partition, NodeId node) {
        return command -> {
            var request = (Replica.Request) command;
            requesters.put(request.correlation(), request.replyTo());
            wiring.peers().refs().of(partition, node).tell(request);
        };
    }

    /** Removes a stopped node from the cluster at once. */
    void takeForDead(LiveNode ended) {
        Cluster.get(kit.system()).manager().tell(new Down(ended.address));
    }

    public void review() {
        plane.review();
    }

    public Optional<Status> status(PartitionId partition) {
        return Optional.ofNullable(replicas.get(partition)).flatMap(LocalReplica::status);
    }

    public boolean isPrimary(PartitionId partition) {
        return status(partition).filter(Status::serving).isPresent();
    }

    public void write(PartitionId partition, String key, byte[] value) {
        write(partition, Operations.set(ByteString.copyFromUtf8(key), ByteString.copyFrom(value), null));
    }

    public void write(PartitionId partition, byte[] operation) {
        var response = router.write(partition, operation, Acknowledgement.QUORUM, deadline())
                .toCompletableFuture()
                .orTimeout(30, TimeUnit.SECONDS)
                .join();
        if (!(response instanceof WriteReply.Done done)) {
            throw new AssertionError(response);
        }
        // A primary acknowledges a write shortly before it publishes its new status.
        await(
                "the status has the write",
                () -> status(partition)
                        .filter(status -> status.serving() && status.lastIndex().value() < done.index())
                        .isEmpty());
    }

    public byte[] read(PartitionId partition, String key, ReadLevel level) {
        return value(partition, key, level).map(Value::bytes).orElse(null);
    }

    Optional<Value> value(PartitionId partition, String key, ReadLevel level) {
        var response = router.read(
                        partition, List.of(key.getBytes(java.nio.charset.StandardCharsets.UTF_8)), level, deadline())
                .toCompletableFuture()
                .orTimeout(30, TimeUnit.SECONDS)
                .join();
        if (response instanceof GetReply.Found values) {
            return values.value(0);
        }
        throw new AssertionError(response);
    }

    private static long deadline() {
        return System.nanoTime() + TimeUnit.SECONDS.toNanos(20);
    }

    public void await(String what, BooleanSupplier condition) {
        if (condition.getAsBoolean()) {
            return;
        }
        kit.createTestProbe().awaitAssert(TIMEOUT, Duration.ofMillis(10), () -> {
            if (!condition.getAsBoolean()) {
                throw new AssertionError(id + ": not in time: " + what);
            }
            return null;
        });
    }

    @Override
    public void close() {
        kit.shutdownTestKit();
        peers.close();
        store.close();
        journal.close();
        metrics.close();
    }
}
