package io.aitta.sim;

import com.fasterxml.jackson.annotation.JsonAutoDetect.Visibility;
import com.fasterxml.jackson.annotation.PropertyAccessor;
import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.dataformat.cbor.CBORFactory;
import com.fasterxml.jackson.datatype.jdk8.Jdk8Module;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.partition.agent.AdminMessageModule;
import io.aitta.partition.transport.MessageBatch;
import io.aitta.partition.transport.WireSizes;
import io.aitta.platform.health.Heartbeat;
import io.aitta.proto.record.v1.PrimaryUsage;
import io.aitta.proto.record.v1.UsageReport;
import io.aitta.raft.PeerMessage;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCodec;
import java.io.UncheckedIOException;
import java.lang.management.ManagementFactory;
import java.lang.management.ThreadMXBean;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.List;
import java.util.LongSummaryStatistics;
import java.util.Map;
import java.util.function.Supplier;

/**
 * Counts the messages and bytes that each node of a simulated cluster sends, and the CPU time of the real code that runs.
 * Sizes come from the real encoders, without the envelopes of Pekko's remoting.
 */
final class ClusterCosts {
    enum Traffic {
        /** Only those that are sent before they are due, because the sender's view has changed. */
        HEARTBEATS,
        /** Each as a batch of its own. A real node combines those of one round. */
        RAFT,
        /** Commands for primaries, their reports on their groups, and reports of new primaries. */
        REPORTS,
        /** The sizes and loads of replicas, which the orchestrator collects. */
        USAGE,
        /** Each epoch, to every other node. */
        TOPOLOGY,
        /** Each epoch, to the secondaries of {@code _meta}. */
        META
    }

    enum Work {
        /** Of all nodes together. */
        HEALTH,
        /** Includes {@link #PLANS}. */
        DECISIONS,
        PLANS,
        /** Applying commands to the topology, and encoding it. */
        EPOCHS,
        /** What each node does with each epoch. Only some epochs are measured. */
        DECODING
    }

    private static final ThreadMXBean THREADS = ManagementFactory.getThreadMXBean();
    private static final ObjectMapper CBOR = new ObjectMapper(new CBORFactory())
            .registerModules(new Jdk8Module(), new AdminMessageModule())
            .setVisibility(PropertyAccessor.IS_GETTER, Visibility.NONE);
    private static final int DECODE_EVERY = 32;
    private static final long REPLICA_BYTES = 1L << 30;

    private final Map<Traffic, Map<NodeId, LongSummaryStatistics>> traffic = new EnumMap<>(Traffic.class);
    private final Map<Work, LongSummaryStatistics> work = new EnumMap<>(Work.class);
    private final Map<NodeId, Integer> usageBytes = new HashMap<>();
    /** The bytes of topologies that were sent in each second of virtual time. */
    private final Map<Long, Long> publishedBySecond = new HashMap<>();

    private LongSummaryStatistics epochBytes = new LongSummaryStatistics();

    void reset() {
        traffic.clear();
        work.clear();
        usageBytes.clear();
        publishedBySecond.clear();
        epochBytes = new LongSummaryStatistics();
    }

    // ---- counting -----------------------------------------------------------------------------------------------

    private void sent(Traffic kind, NodeId from, long bytes, int times) {
        var sizes = traffic.computeIfAbsent(kind, any -> new HashMap<>())
                .computeIfAbsent(from, any -> new LongSummaryStatistics());
        for (int i = 0; i < times; i++) {
            sizes.accept(bytes);
        }
    }

    void sentHeartbeats(NodeId from, Heartbeat heartbeat, int peers) {
        sent(Traffic.HEARTBEATS, from, WireSizes.of(heartbeat), peers);
    }

    void sentRaft(NodeId from, NodeId to, PartitionId partition, PeerMessage message) {
        sent(Traffic.RAFT, from, WireSizes.of(from, to, List.of(new MessageBatch.Envelope(partition, message))), 1);
    }

    /** @param content a part of an administrative message */
    void sentReport(NodeId from, Object content) {
        try {
            sent(Traffic.REPORTS, from, CBOR.writeValueAsBytes(content).length, 1);
        } catch (JsonProcessingException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** The size is that for the replicas which the node had when it first reported, as if all were large. */
    void sentUsage(NodeId from, Topology topology) {
        sent(Traffic.USAGE, from, usageBytes.computeIfAbsent(from, node -> usageBytes(node, topology)), 1);
    }

    private static int usageBytes(NodeId node, Topology topology) {
        var report = UsageReport.newBuilder();
        for (PartitionInfo partition : topology.partitionsOn(node)) {
            report.putReplicaBytes(partition.id().encoded(), REPLICA_BYTES);
            if (partition.preferredPrimary().equals(node)) {
                report.putPrimaries(
                        partition.id().encoded(),
                        PrimaryUsage.newBuilder()
                                .setFirstSlot(partition.slots().first())
                                .setLastSlot(partition.slots().last())
                                .setBytes(REPLICA_BYTES)
                                .setLargestBucketBytes(REPLICA_BYTES)
                                .build());
            }
        }
        return report.build().getSerializedSize();
    }

    void published(NodeId orchestrator, Topology topology, int peers, long nowNanos) {
        byte[] bytes = TopologyCodec.encode(topology);
        if (epochBytes.getCount() % DECODE_EVERY == 0) {
            time(Work.DECODING, () -> TopologyCodec.decode(bytes));
        }
        epochBytes.accept(bytes.length);
        sent(Traffic.TOPOLOGY, orchestrator, bytes.length, peers);
        PartitionInfo meta = topology.partition(PartitionId.META).orElseThrow();
        sent(
                Traffic.META,
                meta.preferredPrimary(),
                bytes.length,
                meta.replicas().size() - 1);
        publishedBySecond.merge(nowNanos / (1_000 * Plan.MS), (long) bytes.length * peers, Long::sum);
    }

    <T> T time(Work kind, Supplier<T> action) {
        long begun = THREADS.getCurrentThreadCpuTime();
        T result = action.get();
        work.computeIfAbsent(kind, any -> new LongSummaryStatistics())
                .accept(THREADS.getCurrentThreadCpuTime() - begun);
        return result;
    }

    void time(Work kind, Runnable action) {
        time(kind, () -> {
            action.run();
            return null;
        });
    }

    // ---- results ------------------------------------------------------------------------------------------------

    /** The sizes of the epochs that were written, in bytes. */
    LongSummaryStatistics epochs() {
        return epochBytes;
    }

    /** The most bytes of topologies that were sent in one second. */
    long peakPublishedBytes() {
        return publishedBySecond.values().stream().reduce(0L, Math::max);
    }

    /** The sizes of the messages of the node that has sent the most bytes of this kind. */
    LongSummaryStatistics busiest(Traffic kind) {
        return traffic.getOrDefault(kind, Map.of()).values().stream()
                .reduce(new LongSummaryStatistics(), (a, b) -> b.getSum() > a.getSum() ? b : a);
    }

    /** The CPU time of each run, in nanoseconds. */
    LongSummaryStatistics of(Work kind) {
        return work.getOrDefault(kind, new LongSummaryStatistics());
    }

    @Override
    public String toString() {
        var text = new StringBuilder(String.format(
                "  %d epochs of %.0f bytes; at most %.1f MiB were published in one second%n",
                epochBytes.getCount(), epochBytes.getAverage(), peakPublishedBytes() / 1048576.0));
        traffic.keySet()
                .forEach(kind -> text.append(String.format(
                        "  %-10s busiest node: %8d messages, %10.1f KiB%n",
                        kind, busiest(kind).getCount(), busiest(kind).getSum() / 1024.0)));
        work.forEach((kind, runs) -> text.append(String.format(
                "  %-10s CPU time: %8d runs, %8.0f ms in all, the longest %.0f ms%n",
                kind, runs.getCount(), runs.getSum() / 1e6, runs.getMax() / 1e6)));
        return text.toString();
    }
}
