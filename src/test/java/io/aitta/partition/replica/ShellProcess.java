package io.aitta.partition.replica;

import static io.aitta.sim.World.MILLI;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigFactory;
import io.aitta.client.Endpoint;
import io.aitta.common.HeapBudget;
import io.aitta.common.HeapShare;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SizeLimits;
import io.aitta.node.DataPlane;
import io.aitta.node.DataPlaneOptions;
import io.aitta.node.DataPlaneServices;
import io.aitta.node.Disk;
import io.aitta.node.Environment;
import io.aitta.partition.replica.host.SweeperSettings;
import io.aitta.partition.replica.reads.ScanSettings;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WritePolicy;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.partition.replica.retention.BinlogRetention;
import io.aitta.partition.replica.retention.Checkpointer;
import io.aitta.partition.replica.snapshot.SnapshotSettings;
import io.aitta.partition.routing.PartitionRouter;
import io.aitta.platform.health.HealthMonitor;
import io.aitta.platform.metrics.ReplicaMetrics;
import io.aitta.platform.time.NodeClock;
import io.aitta.raft.Input;
import io.aitta.raft.RaftConfig;
import io.aitta.raft.Status;
import io.aitta.redis.DataCommands;
import io.aitta.sim.VirtualProcess;
import io.aitta.storage.rocksdb.Corruption;
import io.aitta.storage.rocksdb.DiskSpace;
import io.aitta.storage.rocksdb.Planted;
import io.aitta.storage.rocksdb.RocksStore;
import io.aitta.storage.rocksdb.Store;
import io.aitta.topology.Primary;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.apache.pekko.actor.ActorSystem;
import org.apache.pekko.actor.CoordinatedShutdown;
import org.apache.pekko.actor.typed.javadsl.Adapter;

/** One run of a {@link ShellNode}: the real {@link DataPlane} on a simulated {@link Environment}. */
final class ShellProcess {
    private static final Config CONFIG = ConfigFactory.load();

    /**
     * A write buffer that never fills up. So the store's own threads never flush it. Only {@link Checkpointer} does, in virtual
     * time.
     */
    private static final long NEVER_FULL = 256 << 20;

    /** Much less than in a real node, so that disks often hang for longer. */
    private static final Duration STALL = Duration.ofMillis(400);

    /** So small that a snapshot of a few keys has many chunks, and is often interrupted. */
    private static final int SNAPSHOT_CHUNK_BYTES = 128;

    private static final Duration SNAPSHOT_TIMEOUT = Duration.ofMillis(300);

    private static final RaftConfig REPLICATION = new RaftConfig(
            300 * MILLI,
            30 * MILLI,
            30 * MILLI,
            100 * MILLI,
            60 * MILLI,
            5 * MILLI,
            300 * MILLI,
            SizeLimits.APPEND,
            4,
            8);

    final NodeId id;
    final VirtualProcess virtual;
    final NodeResources resources;
    final LocalReplicas replicas;
    final BinlogRetention retention;
    final Store store;
    final HealthMonitor health;
    final ShellNetwork.Endpoint network;
    final DataPlane plane;
    final PartitionRouter router;

    private final ShellWorld world;
    private final ShellNode node;

    /** When the machine was suspended; below 0 while it is not. */
    private long suspendedAtNanos = -1;

    private long stoodStillNanos;
    private long wallIsWrongByNanos;
    private Consumer<DiskSpace> spaceListener;

    /** @param number counts the processes of the node */
    ShellProcess(ShellWorld world, ShellNode node, int number, Path storeDirectory) {
        this.world = world;
        this.node = node;
        id = node.id;
        virtual = new VirtualProcess(world.time, world.random);
        resources = NodeResources.create(
                DataCommands.TABLE,
                new NodeClock(this::wallMillis, this::nanos, ShellClocks.STEP_DELAY),
                new HeapBudget(this::heapLimit),
                world.hasColdReads ? new SimulatedColdReads(world, virtual) : FakeReplicas.fastDisk(),
                new Corruption());
        replicas = resources.replicas();
        retention = newRetention();
        store = RocksStore.open(storeDirectory, 1 << 20, NEVER_FULL);
        if (world.planted == ShellBug.STARTS_BY_ITS_OWN_CLOCK) {
            // It has confirmed its own clock, and does not listen to the others until it has run for a while.
            resources.clock().setMembers(Set.of(id));
            world.time.after(2_000 * MILLI, () -> resources.clock().setMembers(world.ids()));
        } else {
            resources.clock().setMembers(world.ids());
        }
        Planted.ingestSooner(store, 2 * SNAPSHOT_CHUNK_BYTES, world.incomingFileBytes);
        var disks = new HealthMonitor.Disks(resources.stalls()::fault, () -> 0, () -> STALL);
        health = new HealthMonitor(id, number, disks, address -> {}, this::nanos);
        network = world.network.new Endpoint(health, virtual);
        var system = virtual.start(id + "-" + number, node.disk().config().withFallback(CONFIG));
        failOnShutdown(CoordinatedShutdown.get(system));
        var entities = new ShellEntities(world, id, virtual, system, replicas.leaving());
        plane = DataPlane.start(environment(system, entities), options(), services(entities));
        router = plane.router();
    }

    /** A real node restarts if one of its critical actors fails. Here, that would hide the bug. */
    private void failOnShutdown(CoordinatedShutdown shutdown) {
        shutdown.addTask(
                CoordinatedShutdown.PhaseBeforeServiceUnbind(),
                "fail",
                () -> CompletableFuture.failedFuture(
                        world.failed(id + " shuts down: " + shutdown.getShutdownReason())));
    }

    private Environment environment(ActorSystem classic, ShellEntities entities) {
        var system = Adapter.toTyped(classic);
        // The backlog depends on RocksDB's own threads, and so not on the seed alone.
        var withoutBacklog =
                FaultyStore.replace(Store.class, FaultyStore.of(store, world.planted), "backlog", none -> 0.0);
        var disk = new UnlimitedDisk(
                system,
                world.aroundStore.apply(world.snapshots.watch(id, withoutBacklog)),
                node.disk().binlogs(),
                node.disk()::busyNanos,
                retention,
                bytes -> true);
        return new Environment(
                system, resources, world.random::nextLong, network, health, entities, withSpaceOfNode(disk));
    }

    @SuppressWarnings("unchecked")
    private Disk withSpaceOfNode(Disk disk) {
        return FaultyStore.replace(Disk.class, disk, "onSpaceChecked", arguments -> {
            spaceListener = (Consumer<DiskSpace>) arguments[0];
            disk.onSpaceChecked(unlimited -> checkSpace());
            return null;
        });
    }

    void checkSpace() {
        spaceListener.accept(node.space());
    }

    private DataPlaneOptions options() {
        var snapshots = world.binlogBytes > 0
                ? new SnapshotSettings(2, () -> ShellWorld.SNAPSHOT_BYTES_PER_SECOND)
                : new SnapshotSettings(2, () -> 0, SNAPSHOT_CHUNK_BYTES, SNAPSHOT_TIMEOUT);

        return new DataPlaneOptions(
                REPLICATION,
                new ReplicaLimits(24, 12, 8, 512 << 10, Duration.ofSeconds(5)::toNanos),
                snapshots,
                new ScanSettings(Duration.ofSeconds(30), 2),
                new SweeperSettings(Duration.ofMillis(300), 2),
                world.checkpointInterval,
                4 << 20,
                STALL);
    }

    private DataPlaneServices services(ShellEntities entities) {
        var observers = new ReplicaWiring.Observers(
                (partition, term) -> world.orchestrator.elected(partition, new Primary(term, id)),
                ReplicaMetrics.none());
        return new DataPlaneServices(
                world.placements.apply(node),
                () -> world.planted == ShellBug.READS_TRUST_THE_LEASE ? ClusterFacts.UNKNOWN : ClusterFacts.NEW_CLUSTER,
                BulkReader.NONE,
                observers,
                entities::logsOf,
                bug -> world.failed(id + "'s lane: " + bug));
    }

    /** The replicas evict one another's log entries. On n2, the binlog and the store have to serve everything. */
    private long heapLimit(HeapShare share) {
        boolean cachesNothing = id.value().equals("n2");
        return switch (share) {
            case LOG_CACHE -> cachesNothing ? 0 : 256 << 10;
            case SESSIONS -> cachesNothing ? 0 : 1 << 20;
            case WRITE_QUEUES -> 3 << 20;
            case SNAPSHOTS -> 8 * SNAPSHOT_CHUNK_BYTES;
            default -> share.bytesOf(1 << 30);
        };
    }

    /**
     * The peers of n2 catch up from its binlog, however far they lag. The other nodes retain little, and prefer snapshots.
     * So does n2 if the planted bug is not one of the binlog, because several of those bugs need snapshots.
     */
    private BinlogRetention newRetention() {
        if (world.binlogBytes > 0) {
            return new BinlogRetention(
                    replicas,
                    resources.clock(),
                    () -> ClusterFacts.UNKNOWN,
                    () -> world.binlogBytes,
                    () -> Duration.ofDays(30));
        }
        boolean prefersLog = id.value().equals("n2")
                && (world.planted == ShellBug.NONE || world.planted == ShellBug.GAP_AT_START_OF_HISTORY);
        // A purge that comes too early does no harm while its entries are retained anyway.
        long little = world.planted == ShellBug.PURGES_BEFORE_WRITE_BACK ? 0 : 1 << 20;
        return new BinlogRetention(
                replicas,
                resources.clock(),
                () -> ClusterFacts.UNKNOWN,
                () -> prefersLog ? 64 << 20 : little,
                () -> Duration.ofDays(30)) {
            @Override
            protected long snapshotTo(LocalReplica replica, long flushed) {
                return prefersLog ? 0 : replica.history().indexBefore(flushed, 1 << 10);
            }
        };
    }

    private long nanos() {
        long now = suspendedAtNanos < 0 ? world.time.nanos() : suspendedAtNanos;
        return node.bootedNanos + now - stoodStillNanos;
    }

    /**
     * Simulates the suspension of a virtual machine: its monotonic clock stands still, and its wall clock is set afterwards.
     * The other nodes have closed their connections to it, so it does not hear from them at once.
     */
    void suspend(long nanos) {
        virtual.pause();
        suspendedAtNanos = world.time.nanos();
        world.network.isolate(id, nanos + world.random.nextLong(500 * MILLI));
        world.time.after(nanos, () -> {
            suspendedAtNanos = -1;
            stoodStillNanos += nanos;
            wallIsWrongByNanos += world.hidesSuspensions ? nanos : 0;
            virtual.resume();
        });
    }

    /** Returns a deadline by this node's own clock. The clock of the world is common to all nodes. */
    long deadline(long delayNanos) {
        return nanos() + delayNanos;
    }

    /** Sends a write as a client's connection of its own would. */
    void write(Write write, long timeoutNanos, Consumer<WriteReply> then) {
        router.write(
                List.of(write.from(world.random.nextInt())),
                Acknowledgement.QUORUM,
                deadline(timeoutNanos),
                WritePolicy.FAIL_FAST,
                response -> then.accept(response.reply()));
    }

    private long wallMillis() {
        return 1_700_000_000_000L
                + node.clockAheadMillis
                + world.clocks.errorMillisOf(node)
                + TimeUnit.NANOSECONDS.toMillis(world.time.nanos() - wallIsWrongByNanos);
    }

    boolean isPrimary(PartitionId partition) {
        return Optional.ofNullable(replicas.get(partition))
                .flatMap(LocalReplica::status)
                .filter(Status::serving)
                .isPresent();
    }

    void transfer() {
        Optional.ofNullable(replicas.get(world.orchestrator.anyGroup()))
                .ifPresent(replica -> replica.decide(new Input.TransferPrimary(Optional.empty())));
    }
}
