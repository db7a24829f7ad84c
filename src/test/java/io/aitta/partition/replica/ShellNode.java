package io.aitta.partition.replica;

import io.aitta.LiveFiles;
import io.aitta.common.HeapShare;
import io.aitta.common.KeyHash;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotMap;
import io.aitta.node.TopologyPlacements;
import io.aitta.partition.replica.requests.Placements;
import io.aitta.platform.config.Directories;
import io.aitta.storage.journal.SimulatedDisk;
import io.aitta.storage.rocksdb.DiskSpace;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.membership.KnownCluster;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;

/** A machine with replicas, and the processes that run there one after the other. */
final class ShellNode {
    final NodeId id;
    final long bootedNanos;

    /** The error of the wall clock. Set it before the first start. */
    long clockAheadMillis;

    private final ShellWorld world;
    private final SimulatedDisk disk;

    private Path storeDirectory;
    private int starts;
    private boolean isLearning;
    private long fullUntilNanos;
    /** Null while none runs. */
    private ShellProcess process;

    /** The newest topology that the process knows. A restart continues with {@link #onDisk}. */
    private Topology topology;

    private Topology onDisk;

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

    SimulatedDisk disk() {
        return disk;
    }

    /** Leaves the disk only its reserve for a while. */
    void fillDisk(long nanos) {
        fullUntilNanos = world.time.nanos() + nanos;
        Runnable check = () -> process().ifPresent(running -> running.virtual.execute(running::checkSpace));
        check.run();
        world.time.after(nanos, check);
    }

    DiskSpace space() {
        return world.time.nanos() < fullUntilNanos ? DiskSpace.LOW : DiskSpace.ENOUGH;
    }

    Optional<ShellProcess> process() {
        return Optional.ofNullable(process);
    }

    boolean isUp() {
        return process != null && !process.virtual.isPaused();
    }

    Topology topology() {
        return topology;
    }

    Placements placements() {
        String incarnation = onDisk.node(id).orElseThrow().incarnation();
        return new TopologyPlacements(
                () -> topology, () -> onDisk, incarnation, Optional.of(KnownCluster.of(onDisk)), Map.of());
    }

    /** The partition that owns a key, as far as this node knows. */
    PartitionId ownerOf(String key) {
        int slot = KeyHash.slotOf(key.getBytes(StandardCharsets.UTF_8));
        return topology.partitionsOf(ShellOrchestrator.TABLE).stream()
                .filter(partition -> partition.slots().contains(slot))
                .findFirst()
                .orElseThrow()
                .id();
    }

    SlotMap slots() {
        return new SlotMap(topology.partitionsOf(ShellOrchestrator.TABLE).stream()
                .collect(Collectors.toMap(partition -> partition.id().partition(), PartitionInfo::slots)));
    }

    /** Takes the place of gossip: the node gets the newest topology after a while, and then stores it. */
    void learnSoon() {
        long mostMillis = world.random.nextInt(4) > 0 || world.isQuiet() ? 10 : 1_500;
        if (!isLearning) {
            isLearning = true;
            world.time.after(world.random.nextLong(TimeUnit.MILLISECONDS.toNanos(mostMillis)), () -> {
                isLearning = false;
                process().ifPresent(this::learn);
            });
        }
    }

    void learn(ShellProcess running) {
        var newest = world.orchestrator.topology();
        if (newest.partitionCount() > topology.partitionCount()) {
            // A primary splits only when its own node learns of the split.
            world.burst();
        }
        topology = newest;
        world.time.after(
                world.random.nextLong(TimeUnit.MILLISECONDS.toNanos(5)),
                () -> running.virtual.execute(() -> {
                    onDisk = topology;
                    running.plane.review();
                }));
    }

    void start() {
        if (++starts == 1) {
            onDisk = world.orchestrator.topology();
        }
        topology = onDisk;
        world.network.restarts(id);
        process = new ShellProcess(world, this, starts, storeDirectory);
        checkChildrenAreDurable();
        learnSoon();
    }

    /** Otherwise a snapshot of the parent could leave a child with acknowledged entries, but without its rows. */
    private void checkChildrenAreDurable() {
        for (var partition : world.orchestrator.partitions()) {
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
            long used = process.resources.heap().usedBytes(share);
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
        Directories.delete(storeDirectory);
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
        Directories.delete(storeDirectory);
    }
}
