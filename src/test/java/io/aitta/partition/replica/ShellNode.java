package io.aitta.partition.replica;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigFactory;
import io.aitta.LiveFiles;
import io.aitta.common.HeapBudget;
import io.aitta.common.HeapShare;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SizeLimits;
import io.aitta.coordinator.Guessing;
import io.aitta.health.ClusterHealth.NodeState;
import io.aitta.health.FakeHealth;
import io.aitta.metrics.ReplicaMetrics;
import io.aitta.partition.replica.host.AbsentReplica;
import io.aitta.partition.replica.host.ReplicaHost;
import io.aitta.partition.replica.remote.RequestTransport;
import io.aitta.partition.replica.retention.BinlogRetention;
import io.aitta.partition.replica.retention.Checkpointer;
import io.aitta.partition.replica.snapshot.SnapshotLimits;
import io.aitta.partition.replica.snapshot.SnapshotServer;
import io.aitta.partition.replica.snapshot.SnapshotTransport;
import io.aitta.partition.routing.PartitionRouter;
import io.aitta.partition.transport.FakeTransport;
import io.aitta.partition.transport.MessageBatch;
import io.aitta.partition.transport.NodeClock;
import io.aitta.partition.transport.NodeRpcClient;
import io.aitta.partition.transport.PeerCodec;
import io.aitta.proto.record.v1.DataMessage;
import io.aitta.raft.Input;
import io.aitta.raft.RaftConfig;
import io.aitta.raft.Status;
import io.aitta.sim.VirtualProcess;
import io.aitta.storage.journal.SimulatedDisk;
import io.aitta.storage.rocksdb.Planted;
import io.aitta.storage.rocksdb.RocksStore;
import io.aitta.storage.rocksdb.Store;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Primary;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import org.apache.pekko.actor.ActorSystem;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.Props;
import org.apache.pekko.actor.typed.Terminated;
import org.apache.pekko.actor.typed.javadsl.Adapter;
import org.apache.pekko.actor.typed.javadsl.Behaviors;

/** A machine with replicas, and the processes that run there one after the other. */
final class ShellNode {
    private static final Config CONFIG = ConfigFactory.load();

    private static final long MILLI = 1_000_000;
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

    final NodeId id;
    final Assignments placements = new Assignments();
    private final ShellWorld world;
    private final SimulatedDisk disk;
    private final long bootedNanos;
    private Path storeDirectory;
    private int starts;
    /** Null while none runs. */
    private Process process;

    ShellNode(NodeId id, ShellWorld world) {
        this.id = id;
        this.world = world;
        this.disk = new SimulatedDisk(world.time, world.random, world.planted == ShellBug.DISKS_LIE);
        if (world.planted == ShellBug.GAP_AT_START_OF_HISTORY) {
            disk.purgeOneRowTooMany();
        }
        this.bootedNanos = world.random.nextLong(TimeUnit.DAYS.toNanos(10));
        this.storeDirectory = world.directory.resolve(id + "-0");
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

    /** Only n1 guesses. On the other nodes, every attempt of a coordinator waits for its rows. */
    private int guesses() {
        return id.value().equals("n1") ? Guessing.TRIES : 0;
    }

    SimulatedDisk disk() {
        return disk;
    }

    Optional<Process> process() {
        return Optional.ofNullable(process);
    }

    boolean isUp() {
        return process != null && !process.virtual.isPaused();
    }

    void learn(List<PartitionInfo> table) {
        placements.show(table);
        process().ifPresent(running -> running.host.tell(ReplicaHost.Review.INSTANCE));
    }

    void start() {
        starts++;
        process = new Process();
        checkChildrenAreDurable();
        process.begin();
    }

    /** Otherwise a snapshot of the parent could leave a child with acknowledged entries, but without its rows. */
    private void checkChildrenAreDurable() {
        for (var partition : world.topology.partitions()) {
            if (partition.message().hasParent()
                    // A replica that has moved here gets its rows from a snapshot.
                    && partition.initialVoters().contains(id)
                    && disk.binlogs().persistenceIds().contains(ReplicaLog.persistenceId(id, partition.id()))
                    && process.store.find(partition.id()).isEmpty()) {
                world.failed(id + " has a binlog of " + partition.id() + ", but its store has lost the split");
            }
        }
    }

    /** At rest, only the caches may hold memory. A charge that is never released would in time block all writes. */
    void checkHeapIsReleased() {
        for (var share :
                List.of(HeapShare.WRITE_QUEUES, HeapShare.UNCOMMITTED, HeapShare.LARGE_WRITES, HeapShare.SNAPSHOTS)) {
            long used = process.replicas.resources().heap().usedBytes(share);
            if (used != 0) {
                throw world.failed(id + " is at rest, but has charged " + used + " bytes to " + share);
            }
        }
    }

    /** Kills the process as a loss of power does: data that the store had not flushed to disk is lost. */
    void kill() {
        process.virtual.kill();
        disk.crash();
        var next = world.directory.resolve(id + "-" + starts);
        LiveFiles.copy(storeDirectory, next);
        process.store.close();
        storeDirectory = next;
        process = null;
    }

    void close() {
        if (process != null) {
            process.virtual.kill();
            process.store.close();
            process = null;
        }
        disk.close();
    }

    /** The parts that {@link io.aitta.node.Node} starts around a replica. */
    final class Process {
        final VirtualProcess virtual = new VirtualProcess(world.time, world.random);
        final Directory directory = new Directory();
        final LocalReplicas replicas = new LocalReplicas(
                new NodeClock(this::wallMillis, this::nanos), new HeapBudget(ShellNode.this::heapLimit));
        final Store store = RocksStore.open(storeDirectory, 1 << 20, NEVER_FULL);
        final NodeRpcClient calls;
        final PartitionRouter router;
        private final ActorSystem system;
        private final FakeTransport data = new FakeTransport(id, starts);
        private final RequestTransport requests = new RequestTransport(data, replicas, this::tellEntity);

        /** Takes the place of Cluster Sharding. */
        private final Map<PartitionId, ActorRef<Replica.Command>> entities = new HashMap<>();

        /** The messages for the entities that are being passivated. They go to the next entity of their partition. */
        private final Map<PartitionId, List<Replica.Command>> buffered = new HashMap<>();

        private int passivations;

        private ReplicaContext replicaContext;
        private ActorRef<ReplicaHost.Command> host;
        /** Takes the place of the thread that reads from a connection. */
        private ActorRef<MessageBatch> inbox;
        /** Takes the place of the threads that read from the data connections. */
        private ActorRef<Runnable> dataInbox;

        /** When the machine was suspended; below 0 while it is not. */
        private long suspendedAtNanos = -1;

        private long stoodStillNanos;
        private long wallIsWrongByNanos;

        private Process() {
            system = virtual.start(id + "-" + starts, disk.config().withFallback(CONFIG));
            calls = new NodeRpcClient(id, directory, Adapter.toTyped(system));
            replicas.onLost(calls::lost);
            router = new PartitionRouter(
                    id, replicas, placements, requests, null, calls, bug -> world.failed(id + "'s lane: " + bug));
            data.network = this::transport;
            if (world.hasColdReads) {
                replicas.resources().setColdReads(new SimulatedColdReads(world, work -> dataInbox.tell(work)));
            }
        }

        private void begin() {
            requests.start(router.setResponseHandler(spawn(router.behavior(), "router")), router::connectionLost);
            dataInbox = spawn(
                    Behaviors.receiveMessage(event -> {
                        event.run();
                        return Behaviors.same();
                    }),
                    "data-inbox");
            var snapshotLimits = world.binlogBytes > 0
                    ? new SnapshotLimits(2, ShellWorld.SNAPSHOT_BYTES_PER_SECOND)
                    : new SnapshotLimits(2, 0, SNAPSHOT_CHUNK_BYTES, SNAPSHOT_TIMEOUT);
            Planted.ingestSooner(store, 2 * SNAPSHOT_CHUNK_BYTES, 100_000);
            var transport = new RaftTransport(id, replicas, world::ids, this::transport);
            inbox = spawn(
                    Behaviors.receiveMessage(batch -> {
                        transport.receive(batch);
                        return Behaviors.same();
                    }),
                    "inbox");
            var snapshots = spawn(
                    SnapshotServer.create(replicas::get, replicas.resources(), snapshotLimits), "snapshot-server");
            replicaContext = new ReplicaContext(
                    id,
                    replicas,
                    placements,
                    new ReplicaContext.Tuning(
                            new RaftConfig(
                                    300 * MILLI,
                                    30 * MILLI,
                                    30 * MILLI,
                                    100 * MILLI,
                                    60 * MILLI,
                                    5 * MILLI,
                                    300 * MILLI,
                                    SizeLimits.APPEND,
                                    4,
                                    8),
                            world.random::nextLong,
                            new ReplicaContext.ReplicaLimits(24, 12, 8, 512 << 10, Duration.ofSeconds(5)),
                            snapshotLimits),
                    new ReplicaContext.Storage(
                            world.snapshots.watch(id, FaultyStore.of(store, world.planted)), disk.binlogs(), null),
                    new ReplicaContext.Peers(
                            directory, requests, transport, SnapshotTransport.start(data, directory, snapshots::tell)),
                    new ReplicaContext.Observers(
                            (partition, term) -> world.topology.elected(partition, new Primary(term, id)),
                            ReplicaMetrics.none()));
            host = spawn(
                    ReplicaHost.create(replicaContext, new ReplicaHost.Entities() {
                        @Override
                        public void start(ReplicaContext context) {}

                        @Override
                        public void tell(PartitionId partition, Replica.Command message) {
                            tellEntity(partition, message);
                        }
                    }),
                    "host");
            Checkpointer.start(
                    Adapter.toTyped(system),
                    FaultyStore.forCheckpoints(store, world.planted),
                    replicas,
                    retention(),
                    world.checkpointInterval,
                    4 << 20);
            replicas.resources().stalls().start(id, Adapter.toTyped(system), disk::busyNanos, STALL);
        }

        /**
         * The peers of n2 catch up from its binlog, however far they lag. The other nodes retain little, and prefer snapshots.
         * So does n2 if the planted bug is not one of the binlog, because several of those bugs need snapshots.
         */
        private BinlogRetention retention() {
            if (world.binlogBytes > 0) {
                return new BinlogRetention(replicas, () -> world.binlogBytes, Duration.ofDays(30));
            }
            boolean prefersLog = id.value().equals("n2")
                    && (world.planted == ShellBug.NONE || world.planted == ShellBug.GAP_AT_START_OF_HISTORY);
            // A purge that comes too early does no harm while its entries are retained anyway.
            long little = world.planted == ShellBug.PURGES_BEFORE_WRITE_BACK ? 0 : 1 << 20;
            return new BinlogRetention(replicas, () -> prefersLog ? 64 << 20 : little, Duration.ofDays(30)) {
                @Override
                protected long snapshotTo(LocalReplica replica, long flushed) {
                    return prefersLog ? 0 : replica.history().indexBefore(flushed, 1 << 10);
                }
            };
        }

        private ActorRef<Replica.Command> startEntity(PartitionId of) {
            Replica.LogFactory logs = (partition, context, local, inFlight) -> {
                var log = ReplicaLog.create(
                        partition,
                        context,
                        local,
                        inFlight,
                        proposing -> partition.isCoordinator()
                                ? new TurnProposer(proposing, new SimulatedAttemptThreads(world, virtual), guesses())
                                : new FaultyProposer(proposing, world.planted));
                // A planted bug must be found by its consequences, and not only by an invariant.
                return world.planted == ShellBug.NONE
                        ? InvariantWatch.around(log, broken -> world.failed(partition + " on " + id + ": " + broken))
                        : log;
            };
            String name = of.table() + "-" + of.partition() + (passivations == 0 ? "" : "-" + passivations);
            var front = spawn(AbsentReplica.create(of, replicaContext, ref -> passivate(of), logs), "replica-" + name);
            spawn(watch(of, front), "watch-" + name);
            return front;
        }

        /** Stops a replica that has moved away. Other idle entities stay. */
        private void passivate(PartitionId of) {
            if (replicas.leaving().contains(of) && buffered.putIfAbsent(of, new ArrayList<>()) == null) {
                entities.get(of).tell(Replica.Signal.STOP);
            }
        }

        /** Ends the simulation if the front of the replica fails, because only the next request would restart it. */
        private Behavior<Void> watch(PartitionId of, ActorRef<?> watched) {
            return Behaviors.setup(context -> {
                context.watch(watched);
                return Behaviors.receive(Void.class)
                        .onSignal(Terminated.class, gone -> {
                            var waiting = buffered.remove(of);
                            if (waiting == null) {
                                throw world.failed("the front of the replica on " + id + " has stopped");
                            }
                            passivations++;
                            entities.remove(of);
                            waiting.forEach(message -> tellEntity(of, message));
                            return Behaviors.stopped();
                        })
                        .build();
            });
        }

        private <T> ActorRef<T> spawn(Behavior<T> behavior, String name) {
            return Adapter.spawn(
                    system, behavior, name, Props.empty().withDispatcherFromConfig(ReplicaContext.DISPATCHER));
        }

        private long nanos() {
            long now = suspendedAtNanos < 0 ? world.time.nanos() : suspendedAtNanos;
            return bootedNanos + now - stoodStillNanos;
        }

        /**
         * Simulates the suspension of a virtual machine: its monotonic clock stands still, and its wall clock is set afterwards.
         * The other nodes have closed their connections to it, so it does not hear from them at once.
         */
        void suspend(long nanos) {
            virtual.pause();
            suspendedAtNanos = world.time.nanos();
            world.isolate(ShellNode.this, nanos + world.random.nextLong(500 * MILLI));
            world.time.after(nanos, () -> {
                suspendedAtNanos = -1;
                stoodStillNanos += nanos;
                wallIsWrongByNanos += world.planted == ShellBug.SUSPENSION_UNSEEN ? nanos : 0;
                virtual.resume();
            });
        }

        /** Returns a deadline by this node's own clock. The clock of the world is common to all nodes. */
        long deadline(long delayNanos) {
            return nanos() + delayNanos;
        }

        private long wallMillis() {
            return 1_700_000_000_000L + TimeUnit.NANOSECONDS.toMillis(world.time.nanos() - wallIsWrongByNanos);
        }

        boolean isPrimary(PartitionId partition) {
            return Optional.ofNullable(replicas.get(partition))
                    .flatMap(LocalReplica::status)
                    .filter(Status::serving)
                    .isPresent();
        }

        void transfer() {
            Optional.ofNullable(replicas.get(world.topology.anyGroup()))
                    .ifPresent(replica -> replica.decide(new Input.TransferPrimary(Optional.empty())));
        }

        // ---- the way to other processes -----------------------------------------------------------------------------

        private void transport(NodeId node, MessageBatch batch) {
            var message = fitting(PeerCodec.encode(batch));
            world.send(this, node, there -> there.inbox.tell(PeerCodec.decode(message)));
        }

        private void tellEntity(PartitionId partition, Replica.Command message) {
            if (buffered.containsKey(partition)) {
                buffered.get(partition).add(message);
            } else {
                entities.computeIfAbsent(partition, this::startEntity).tell(message);
            }
        }

        /** Connections are lost now and then, and small messages overtake large ones. */
        private void transport(NodeId node, DataMessage message) {
            if (message.hasResponse() && world.planted == ShellBug.RESPONSES_LOST && world.random.nextInt(500) == 0) {
                return;
            }
            // A world has only a few snapshots, and most of them should have to resume.
            int odds = message.getSnapshotResponse().hasChunk() ? 3 : message.hasSnapshotResponse() ? 15 : 300;
            if (!world.isQuiet() && world.random.nextInt(odds) == 0) {
                dataInbox.tell(() -> data.loseConnectionTo(node));
                world.send(this, node, there -> there.dataInbox.tell(() -> there.data.loseConnectionTo(id)));
                return;
            }
            Runnable send =
                    () -> world.send(this, node, there -> there.dataInbox.tell(() -> there.data.receive(id, message)));
            if (message.getRequest().hasWrite() || message.getSerializedSize() <= 64 << 10) {
                send.run();
            } else {
                world.time.after(world.random.nextLong(5 * MILLI), send);
            }
        }

        ShellNode node() {
            return ShellNode.this;
        }

        private byte[] fitting(byte[] message) {
            if (message.length > SizeLimits.FRAME) {
                throw world.failed("a message of " + message.length + " bytes would be dropped");
            }
            return message;
        }

        /** The nodes that this process can reach, according to its failure detector. */
        final class Directory extends FakeHealth {
            private final Set<NodeId> reachable = new HashSet<>(Set.of(id));

            void found(NodeId node, boolean isReachable) {
                if (isReachable ? reachable.add(node) : reachable.remove(node)) {
                    replicas.tellReachability(node, isReachable);
                }
            }

            @Override
            public NodeState of(NodeId node) {
                return reachable.contains(node) ? NodeState.UP : NodeState.UNREACHABLE;
            }
        }
    }
}
