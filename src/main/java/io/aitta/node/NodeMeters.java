package io.aitta.node;

import static java.util.Objects.requireNonNull;

import io.aitta.api.AdmissionControl;
import io.aitta.api.MemoryBudget;
import io.aitta.api.TopologySource;
import io.aitta.api.leases.Expirations;
import io.aitta.common.ApiEnums;
import io.aitta.common.HeapBudget;
import io.aitta.common.HeapShare;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.counts.Counts;
import io.aitta.kv.leases.LeaseTimers;
import io.aitta.orchestrator.TopologyView;
import io.aitta.partition.replica.LocalReplica;
import io.aitta.partition.replica.LocalReplicas;
import io.aitta.partition.replica.flow.ElectionQueue;
import io.aitta.partition.replica.reads.BulkReads;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.resources.ReplicaCounters;
import io.aitta.partition.replica.retention.BinlogRetention;
import io.aitta.platform.health.Fault;
import io.aitta.platform.security.Authorizer;
import io.aitta.platform.security.TokenExpiries;
import io.aitta.proto.record.v1.SecurityReport;
import io.aitta.proto.v1.CertificateExpiry;
import io.aitta.proto.v1.PartitionCount;
import io.aitta.proto.v1.TableCounts;
import io.aitta.raft.Status;
import io.aitta.redis.port.server.RedisServer;
import io.aitta.storage.journal.Journal;
import io.aitta.topology.Move;
import io.aitta.topology.Topology;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.FunctionCounter;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.MultiGauge;
import io.micrometer.core.instrument.Tags;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.function.ToDoubleFunction;
import org.jspecify.annotations.Nullable;

/**
 * Metrics that are read from the node's state on each scrape: queues, replicas, the topology. Only values that are
 * cheap to read are here. {@link SampledMeters} has the others.
 */
final class NodeMeters {
    private static final List<String> STATES =
            List.of("up", "unreachable", "down", "maintenance", "joining", "draining");

    private final MeterRegistry registry;
    private final NodeId self;
    private final TopologySource messages;
    private final Map<Move.Outcome, Counter> finishedMoves = new EnumMap<>(Move.Outcome.class);
    /** Ids of the finished moves in the last topology that {@link #countEndedMoves} got; null before the first one. */
    private @Nullable Set<Long> countedMoves;

    NodeMeters(MeterRegistry registry, NodeId self, TopologySource messages) {
        this.registry = registry;
        this.self = self;
        this.messages = messages;
    }

    void ofServers(AdmissionControl open, LocalReplicas replicas, Journal journal, Supplier<Boolean> ready) {
        gauge(
                "aitta.node.ready",
                "1 if this node can serve requests, else 0. GET /ready says why not",
                ready,
                source -> source.get() ? 1 : 0);
        gauge(
                "aitta.requests.in.flight",
                "Requests that this node has accepted and not completed yet",
                open,
                AdmissionControl::requests);
        gauge("aitta.client.memory.bytes", "Heap that clients occupy", open.memory(), MemoryBudget::used);
        gauge("aitta.client.memory.limit.bytes", "Heap that clients may occupy", open.memory(), MemoryBudget::limit);
        FunctionCounter.builder("aitta.client.evictions", open.memory(), MemoryBudget::evictions)
                .description("Connections that were closed because clients had used up their memory")
                .register(registry);
        gauge("aitta.streams.open", "Open watches and streamed scans", open, AdmissionControl::streams);
        gauge("aitta.pipelines.open", "Open streaming sessions of clients", open, AdmissionControl::pipelines);
        gauge(
                "aitta.replica.queue.writes",
                "Operations that wait for a place in the logs of this node's replicas",
                replicas,
                all -> all.all().stream()
                        .mapToDouble(replica -> replica.gauges().queuedWrites())
                        .sum());
        gauge(
                "aitta.journal.queue.writes",
                "Writes that wait for the journal's next transaction",
                journal,
                Journal::queueDepth);
        gauge(
                "aitta.journal.queue.bytes",
                "Size of the writes that wait for the journal",
                journal,
                Journal::queuedBytes);
    }

    void ofScans(BulkReads reads) {
        gauge("aitta.scans.open", "Snapshots that scans, counts and backups have open", reads, BulkReads::openScans);
        gauge(
                "aitta.snapshots.pinned",
                "States that replicas keep for open snapshots of their tables",
                reads,
                BulkReads::pinnedStates);
    }

    /** Only a primary counts the leases and locks of its partition, so the sum of all nodes is that of the cluster. */
    void ofHolders(PartitionAccess partitions, Expirations expirations) {
        timers(partitions, "aitta.leases", "Leases at this node's primaries", LeaseTimers.Counts::leases);
        timers(
                partitions,
                "aitta.locks.held",
                "Locks that are held at this node's primaries",
                LeaseTimers.Counts::locks);
        timers(
                partitions,
                "aitta.locks.waiters",
                "Claims that wait for a lock at this node's primaries",
                LeaseTimers.Counts::waiters);
        lostHolders(expirations, "lease", Expirations::lostLeases);
        lostHolders(expirations, "lock", Expirations::lostLocks);
    }

    private void timers(
            PartitionAccess partitions, String name, String description, ToDoubleFunction<LeaseTimers.Counts> which) {
        gauge(
                name,
                description,
                partitions,
                all -> all.localLeases().values().stream()
                        .map(LeaseTimers::counts)
                        .mapToDouble(which)
                        .sum());
    }

    private void lostHolders(Expirations expirations, String kind, ToDoubleFunction<Expirations> count) {
        FunctionCounter.builder("aitta.holders.lost", expirations, count)
                .description(
                        "Leases and locks that have run out at this node's primaries, because their holders did not renew them")
                .tag("kind", kind)
                .register(registry);
    }

    /** {@link io.aitta.platform.security.Security#certificates} is asked on each scrape, so the metrics follow reloads. */
    void ofCertificates(Supplier<List<CertificateExpiry>> certificates) {
        for (CertificateExpiry first : certificates.get()) {
            Supplier<CertificateExpiry> current = () -> certificates.get().stream()
                    .filter(certificate -> certificate.getUse().equals(first.getUse()))
                    .findAny()
                    .orElseThrow();
            gauge(
                    "aitta.certificate.expiry.timestamp.seconds",
                    "When the certificate in use expires, since 1970",
                    current,
                    source -> source.get().getNotAfterMillis() / 1e3,
                    "use",
                    first.getUse());
            gauge(
                    "aitta.certificate.renewal.due",
                    "1 if the certificate has less than 14 days and less than a quarter of its lifetime left, else 0",
                    current,
                    source -> source.get().getRenewalDue() ? 1 : 0,
                    "use",
                    first.getUse());
        }
    }

    void ofTokens(Authorizer access) {
        gauge(
                "aitta.token.expiry.timestamp.seconds",
                "When the first user's token expires or has expired, since 1970; 0 if no token expires",
                access,
                source -> TokenExpiries.earliest(source) / 1e3);
    }

    void ofSecurityFiles(Supplier<SecurityReport> report) {
        gauge(
                "aitta.security.unusable.files",
                "Certificates, token files and reloaded configuration files that have failed validation",
                report,
                source -> source.get().getUnusableFilesCount());
    }

    void ofHeap(HeapBudget heap) {
        for (var share : HeapShare.values()) {
            gauge(
                    "aitta.heap.share.used.bytes",
                    "Heap in use in a share of the node's heap budget",
                    heap,
                    budget -> budget.usedBytes(share),
                    "share",
                    share.label());
            gauge(
                    "aitta.heap.share.limit.bytes",
                    "Size of a share of the node's heap budget",
                    heap,
                    budget -> budget.limitBytes(share),
                    "share",
                    share.label());
        }
    }

    void ofRedis(RedisServer server) {
        gauge("aitta.redis.connections", "Open connections of Redis clients", server, RedisServer::connections);
    }

    /** The number of this node's replicas by role and state. */
    void ofReplicas(LocalReplicas replicas, ElectionQueue elections) {
        role(replicas, "primary", LocalReplica::isPrimary);
        role(
                replicas,
                "secondary",
                is(status -> status.role() != Status.Role.PRIMARY
                        && status.membership().isVoter(self)));
        role(
                replicas,
                "learner",
                is(status -> status.role() != Status.Role.PRIMARY
                        && !status.membership().isVoter(self)));
        role(replicas, "down", source -> source.status().isEmpty());
        count(
                replicas,
                "aitta.partitions.without.primary",
                "Replicas of this node that do not know the primary of their partition",
                source -> source.primary().isEmpty());
        count(
                replicas,
                "aitta.partitions.slowed.down",
                "Primaries of this node that slow down writes so that a new replica can catch up",
                source -> source.slowedFor().isPresent());
        count(
                replicas,
                "aitta.snapshots.in.progress",
                "Snapshots that replicas of this node are fetching",
                replica -> replica.gauges().isReceivingSnapshot());
        recoveryQueue(elections, "election", ElectionQueue::waiting);
        recoveryQueue(replicas, "replay", node -> node.pendingStarts().queuedReplays());
    }

    private <T> void recoveryQueue(T queue, String work, ToDoubleFunction<T> length) {
        gauge(
                "aitta.recovery.queue",
                "Replicas of this node that are queued, by the work that they wait to do",
                queue,
                length,
                "work",
                work);
    }

    /** The batches that this node's lanes send to distant primaries. */
    void ofLanes(ReplicaCounters counters) {
        FunctionCounter.builder("aitta.batches.overlapped", counters.batchesOverlapped(), LongAdder::sum)
                .description("Batches of writes that this node has sent before the previous one had its outcomes")
                .register(registry);
        FunctionCounter.builder("aitta.batches.voided", counters.batchesVoided(), LongAdder::sum)
                .description("Overlapping batches that had no effect, and whose writes were sent again")
                .register(registry);
    }

    /** The disk space for the binlogs of tables, as of the last checkpoint. */
    void ofRetention(BinlogRetention retention) {
        gauge(
                "aitta.binlog.budget.bytes",
                "Disk space that the binlogs may take",
                retention,
                all -> all.lastReport().getBudgetBytes());
        gauge(
                "aitta.binlog.retained.bytes",
                "Size of the entries that the binlogs retain",
                retention,
                all -> all.lastReport().getRetainedBytes());
        gauge(
                "aitta.binlog.needed.bytes",
                "Retained entries that replicas which lag, or the next incremental backup, still need",
                retention,
                all -> all.lastReport().getNeededBytes());
        gauge(
                "aitta.snapshots.slowing.writes",
                "Receivers of this node's snapshots for which writes are slowed down",
                retention,
                all -> all.lastReport().getCatchUpsList().stream()
                        .filter(catchUp -> catchUp.getWriteLimit() > 0)
                        .count());
        FunctionCounter.builder(
                        "aitta.binlog.readers.lost",
                        retention,
                        all -> all.lastReport().getLostReaders())
                .description("Times that a replica or the next incremental backup has lost its place in a binlog")
                .register(registry);
    }

    private static Predicate<LocalReplica> is(Predicate<Status> wanted) {
        return replica -> replica.status().filter(wanted).isPresent();
    }

    private void role(LocalReplicas replicas, String role, Predicate<LocalReplica> which) {
        count(
                replicas,
                "aitta.replicas",
                "Replicas of this node by role. down: the replica has not recovered yet, or its binlog has failed",
                which,
                "role",
                role);
    }

    private void count(
            LocalReplicas replicas, String name, String description, Predicate<LocalReplica> which, String... tags) {
        gauge(
                name,
                description,
                replicas,
                all -> all.all().stream().filter(which).count(),
                tags);
    }

    /** As in {@link Counts}, a node that is away for maintenance is not down. */
    private static String stateOf(io.aitta.proto.v1.Node node) {
        return node.hasMaintenance() && Counts.isAbsent(node)
                ? "maintenance"
                : ApiEnums.shortName(node.getState()).toLowerCase(Locale.ROOT);
    }

    /** Metrics of the topology as this node knows it. All nodes soon report the same values. */
    void ofTopology(TopologyView view) {
        gauge(
                "aitta.topology.epoch",
                "Epoch of the topology that this node knows",
                view,
                source -> source.current().epoch().value());
        for (String state : STATES) {
            gauge(
                    "aitta.nodes",
                    "Nodes of the cluster by state, as this node sees them",
                    messages,
                    all -> all.current().getNodesList().stream()
                            .filter(node -> stateOf(node).equals(state))
                            .count(),
                    "state",
                    state);
        }
        for (Fault.Kind kind : Fault.Kind.values()) {
            String name = kind.name().toLowerCase(Locale.ROOT);
            gauge(
                    "aitta.node.fault",
                    "1 if this node has a fault of this kind, else 0. aitta check describes it",
                    messages,
                    all -> all.current().getNodesList().stream()
                            .filter(node -> node.getId().equals(self.value())
                                    && node.getFault().equals(name))
                            .count(),
                    "kind",
                    name);
        }
        partitions("aitta.partitions", "Partitions of the cluster", TableCounts::getPartitions);
        partitions(
                "aitta.partitions.under.replicated",
                "Partitions of the cluster with too few voters on nodes that are up or in maintenance",
                TableCounts::getUnderReplicated);
        partitions(
                "aitta.partitions.without.quorum",
                "Partitions of the cluster without a majority of their voters on nodes that are up",
                TableCounts::getWithoutQuorum);
        gauge(
                "aitta.migrations.in.progress",
                "Moves of replicas in progress in the cluster",
                view,
                source -> source.current().moves().inProgress().size());
        gauge(
                "aitta.splits.in.progress",
                "Splits in the cluster whose new partition has no primary yet",
                view,
                source -> source.current().splitting().size() / 2.0);
        gauge(
                "aitta.partitions.from.splits",
                "Partitions of the cluster that splits have created",
                view,
                source -> source.current().partitions().stream()
                        .filter(partition -> partition.message().hasParent())
                        .count());
        gauge(
                "aitta.orchestrator.here",
                "1 if the orchestrator runs on this node, else 0",
                messages,
                all -> isOrchestrator() ? 1 : 0);
        for (var outcome : Move.Outcome.values()) {
            finishedMoves.put(
                    outcome,
                    Counter.builder("aitta.migrations.ended")
                            .description("Moves of replicas that ended while the orchestrator ran on this node")
                            .tag("outcome", outcome.name().toLowerCase(Locale.ROOT))
                            .register(registry));
        }
    }

    private void partitions(String name, String description, Function<TableCounts, PartitionCount> which) {
        Supplier<PartitionCount> count =
                () -> which.apply(Counts.of(messages.current()).getTotal());
        gauge(name, description, count, source -> source.get().getData(), "kind", "data");
        gauge(name, description, count, source -> source.get().getInternal(), "kind", "internal");
    }

    /**
     * @param reportedMillis the restorable time in the newest report that this node has received from the backup, in
     *     Unix milliseconds. It may be newer than the time in the topology, which is updated only now and then
     */
    void ofBackups(TopologyView view, LongSupplier reportedMillis, LongSupplier nowMillis) {
        var recorded = new PastTime();
        var reported = new PastTime();
        gauge(
                "aitta.backup.last.success.timestamp.seconds",
                "Unix time at which the last successful backup of the whole cluster began; 0 if there was none",
                view,
                source -> source.current()
                        .lastBackup()
                        .map(last -> recorded.of(last.getStartedMillis(), nowMillis.getAsLong()) / 1e3)
                        .orElse(0.0));
        gauge(
                "aitta.backup.continuous.timestamp.seconds",
                "Unix time until which the continuous backup can restore, as far as this node knows; 0 if there is none",
                view,
                source -> source.current()
                        .lastBackup()
                        .filter(last -> last.getContinuous())
                        .map(last -> Math.max(
                                recorded.of(last.getStartedMillis(), nowMillis.getAsLong()),
                                reported.of(reportedMillis.getAsLong(), nowMillis.getAsLong())))
                        .map(millis -> millis / 1e3)
                        .orElse(0.0));
    }

    /**
     * Returns a listener for new topologies. A stopped node reports nothing, so the voters of {@code _meta} report the
     * maintenance of all nodes. If every node did, a zone of a large cluster would add hundreds of thousands of series.
     */
    Consumer<Topology> ofMaintenance() {
        var gauge = MultiGauge.builder("aitta.node.in.maintenance")
                .description("1 if the node in the label is in maintenance, else 0")
                .register(registry);
        return topology -> {
            boolean reportsAll = topology.partition(PartitionId.META)
                    .filter(meta -> meta.voters().contains(self))
                    .isPresent();
            var rows = new ArrayList<MultiGauge.Row<?>>();
            for (var node : topology.nodes()) {
                if (node.id().equals(self) || reportsAll && node.inMaintenance()) {
                    rows.add(MultiGauge.Row.of(Tags.of("node", node.id().value()), node.inMaintenance() ? 1 : 0));
                }
            }
            gauge.register(rows, true);
        };
    }

    boolean isOrchestrator() {
        return messages.current().getOrchestratorNode().equals(self.value());
    }

    /** Counts the moves that have finished since the last call. Call this for every new topology, one at a time. */
    void countEndedMoves(Topology topology) {
        var ended = new HashSet<Long>();
        for (Move move : topology.moves().ended()) {
            ended.add(move.id());
            boolean isNew = countedMoves != null && !countedMoves.contains(move.id());
            if (isNew && isOrchestrator()) {
                requireNonNull(finishedMoves.get(move.outcome())).increment();
            }
        }
        countedMoves = ended;
    }

    private <T> void gauge(String name, String description, T of, ToDoubleFunction<T> value, String... tags) {
        // Micrometer holds the measured object weakly by default, so it could be garbage-collected.
        Gauge.builder(name, of, value)
                .description(description)
                .tags(tags)
                .strongReference(true)
                .register(registry);
    }
}
