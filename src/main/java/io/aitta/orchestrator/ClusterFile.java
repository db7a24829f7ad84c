package io.aitta.orchestrator;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.common.NodeId;
import io.aitta.platform.config.ClusterVersionFile;
import io.aitta.platform.config.DataDirectory;
import io.aitta.platform.config.DurableFile;
import io.aitta.proto.record.v1.ClusterRecord;
import io.aitta.proto.record.v1.MetaMemberRecord;
import io.aitta.topology.Epoch;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCodec;
import io.aitta.topology.membership.KnownCluster;
import io.aitta.topology.membership.KnownCluster.MetaMember;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps what a node knows of its cluster across restarts, in files of the data directory: {@code cluster.bin},
 * {@code topology.bin} and, after a relocation, {@code old-addresses.bin}; during a failover, also
 * {@code successor.bin}. Each has a CRC32C (4 bytes, big endian) and
 * a record. Thread-safe; every method may block on the disk.
 */
public final class ClusterFile implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(ClusterFile.class);
    private static final int VERSION = 1;
    private static final String TOPOLOGY = "topology.bin";

    private final Path dataDir;
    private final Path clusterFile;
    private final Path topologyFile;
    private final Path oldAddressesFile;
    private final Path successorFile;

    @GuardedBy("this")
    private boolean isClosed;

    /** @param dataDir the node's data directory, which must exist */
    public ClusterFile(Path dataDir) {
        this.dataDir = dataDir;
        clusterFile = dataDir.resolve("cluster.bin");
        topologyFile = dataDir.resolve(TOPOLOGY);
        oldAddressesFile = dataDir.resolve("old-addresses.bin");
        successorFile = dataDir.resolve("successor.bin");
    }

    /**
     * The cluster of this data directory; empty if it has never belonged to one.
     *
     * @throws UncheckedIOException if it cannot be read
     * @throws IllegalStateException if the stored data is corrupt. The node must not continue as if it were new
     */
    public synchronized Optional<KnownCluster> knownCluster() {
        return read(clusterFile).map(bytes -> {
            try {
                return decode(ClusterRecord.parseFrom(bytes));
            } catch (InvalidProtocolBufferException | IllegalArgumentException e) {
                throw corrupt(clusterFile, e.getMessage());
            }
        });
    }

    /**
     * Stores the cluster, and returns when it is durable. The members of {@code _meta} may change, but not the cluster.
     *
     * @throws IllegalStateException if another cluster is stored already
     */
    public synchronized void remember(KnownCluster cluster) {
        knownCluster()
                .filter(old -> !old.clusterId().equals(cluster.clusterId()))
                .ifPresent(old -> {
                    throw new IllegalStateException(clusterFile + " says that this node belongs to cluster "
                            + old.clusterId() + ", it cannot be moved to cluster " + cluster.clusterId());
                });
        replace(clusterFile, encode(cluster).toByteArray());
    }

    /** Moves the directory to the cluster that has replaced its own, and returns when that is durable. */
    public synchronized void replaceCluster(KnownCluster cluster) {
        replace(clusterFile, encode(cluster).toByteArray());
    }

    /**
     * Stores the topology of the cluster to which the node moves at its next start, and returns when that is durable.
     * That topology has a file of its own, because the running node may still cache topologies of the former cluster.
     */
    synchronized void storeSuccessor(Topology successor) {
        replace(successorFile, TopologyCodec.encode(successor));
    }

    /**
     * If {@link #storeSuccessor} has stored a topology, makes it the cached topology. Call this before the node reads
     * its cluster. It is safe to repeat after a crash.
     */
    public synchronized void installSuccessor() {
        read(successorFile).map(TopologyCodec::decode).ifPresent(successor -> {
            cacheTopology(successor);
            try {
                Files.delete(successorFile);
                DurableFile.syncDirectory(dataDir);
            } catch (IOException e) {
                throw new UncheckedIOException("cannot delete " + successorFile + ": " + e.getMessage(), e);
            }
        });
    }

    /** Deletes the cluster and the cached topology, and returns when that is durable. Only for a node without replicas. */
    public synchronized void forgetCluster() {
        requireOpen();
        try {
            Files.deleteIfExists(topologyFile);
            Files.deleteIfExists(clusterFile);
            DurableFile.syncDirectory(dataDir);
        } catch (IOException e) {
            throw new UncheckedIOException("cannot delete " + clusterFile + ": " + e.getMessage(), e);
        }
    }

    /**
     * The last topology that the node has stored; empty if there is none or the file is corrupt. The node then starts
     * without a topology, and must get one from the cluster.
     */
    public synchronized Optional<Topology> cachedTopology() {
        try {
            return read(topologyFile).map(TopologyCodec::decode);
        } catch (IllegalStateException | IllegalArgumentException e) {
            log.warn("{} is not used: {}", topologyFile, e.getMessage());
            return Optional.empty();
        }
    }

    public synchronized void cacheTopology(Topology topology) {
        requireOpen();
        try {
            // Raise the version file before writing the topology, so that no older release starts on a topology that it
            // cannot use.
            ClusterVersionFile.raise(dataDir, topology.clusterVersion());
        } catch (IOException e) {
            throw new UncheckedIOException(
                    "cannot write the cluster version beside " + topologyFile + ": " + e.getMessage(), e);
        }
        replace(topologyFile, TopologyCodec.encode(topology));
    }

    /** See {@link RememberedAddresses}. Fails like {@link #knownCluster}. */
    synchronized Set<String> forgottenAddresses() {
        return read(oldAddressesFile)
                .map(bytes -> new String(bytes, StandardCharsets.UTF_8).lines().collect(Collectors.toSet()))
                .orElse(Set.of());
    }

    /** Replaces {@link #forgottenAddresses}, and returns when that is durable. */
    synchronized void forgetAddresses(Set<String> addresses) {
        replace(oldAddressesFile, String.join("\n", addresses).getBytes(StandardCharsets.UTF_8));
    }

    /**
     * Waits for a write in progress, and makes all later writes throw {@link IllegalStateException}. A write that an
     * actor has queued on a dispatcher can outlive the actor system, and must not reach the files of the node's next start.
     * An instance that only one thread uses need not be closed.
     */
    @Override
    public synchronized void close() {
        isClosed = true;
    }

    @GuardedBy("this")
    private void requireOpen() {
        if (isClosed) {
            throw new IllegalStateException("the node has stopped, and no longer writes to " + dataDir);
        }
    }

    private static ClusterRecord encode(KnownCluster cluster) {
        var record = ClusterRecord.newBuilder()
                .setRecordVersion(VERSION)
                .setClusterId(cluster.clusterId())
                .setAsOf(cluster.asOf().value());
        for (MetaMember member : cluster.meta()) {
            record.addMetaMembers(MetaMemberRecord.newBuilder()
                    .setNode(member.node().value())
                    .setIncarnation(member.incarnation())
                    .setJoinedLater(!member.initialVoter()));
        }
        return record.build();
    }

    private static KnownCluster decode(ClusterRecord record) {
        TopologyCodec.checkVersion("cluster record", record.getRecordVersion(), VERSION);
        return new KnownCluster(
                record.getClusterId(),
                new Epoch(record.getAsOf()),
                record.getMetaMembersList().stream()
                        .map(member -> new MetaMember(
                                new NodeId(member.getNode()), member.getIncarnation(), !member.getJoinedLater()))
                        .toList());
    }

    private static Optional<byte[]> read(Path file) {
        byte[] all;
        try {
            all = Files.readAllBytes(file);
        } catch (NoSuchFileException e) {
            return Optional.empty();
        } catch (IOException e) {
            throw new UncheckedIOException("cannot read " + file + ": " + e.getMessage(), e);
        }
        if (all.length < Integer.BYTES) {
            throw corrupt(file, "it has only " + all.length + " bytes");
        }
        var buffer = ByteBuffer.wrap(all);
        int expected = buffer.getInt();
        byte[] record = new byte[buffer.remaining()];
        buffer.get(record);
        if (crc(record) != expected) {
            throw corrupt(file, "its checksum is wrong");
        }
        return Optional.of(record);
    }

    private static IllegalStateException corrupt(Path file, @Nullable String how) {
        return new IllegalStateException(file + " is corrupt (" + how + "). "
                + (file.endsWith(TOPOLOGY)
                        ? "It is only a cache, which the node writes again"
                        : DataDirectory.RECOVERY_ADVICE));
    }

    @GuardedBy("this")
    private void replace(Path file, byte[] record) {
        requireOpen();
        var content = ByteBuffer.allocate(Integer.BYTES + record.length);
        content.putInt(crc(record)).put(record);
        try {
            DurableFile.replace(file, content.array());
        } catch (IOException e) {
            throw new UncheckedIOException("cannot write " + file + ": " + e.getMessage(), e);
        }
    }

    private static int crc(byte[] record) {
        var crc = new CRC32C();
        crc.update(record);
        return (int) crc.getValue();
    }
}
