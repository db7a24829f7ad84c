package io.aitta.partition.agent;

import com.google.common.base.Ascii;
import io.aitta.common.HeapBudget;
import io.aitta.common.HeapShare;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.Release;
import io.aitta.common.round.RoundExecutor;
import io.aitta.kv.space.AffectedTurns;
import io.aitta.partition.replica.Declined;
import io.aitta.partition.replica.LocalReplicas;
import io.aitta.partition.replica.Participation;
import io.aitta.partition.replica.Replica;
import io.aitta.partition.replica.ReplicaGauges;
import io.aitta.partition.replica.resources.ReplicaCounters;
import io.aitta.partition.replica.snapshot.SnapshotLimits;
import io.aitta.platform.config.CborMessage;
import io.aitta.platform.config.SettingsReport;
import io.aitta.platform.metrics.Metrics;
import io.aitta.platform.metrics.ProcessResources;
import io.aitta.platform.metrics.TopLists;
import io.aitta.platform.metrics.TrafficHistory;
import io.aitta.platform.metrics.TrafficWindow;
import io.aitta.proto.record.v1.LoadReport;
import io.aitta.proto.record.v1.NodeQuery;
import io.aitta.proto.record.v1.NodeReport;
import io.aitta.proto.record.v1.NodeSample;
import io.aitta.proto.record.v1.OpenPage;
import io.aitta.proto.record.v1.OpenQuery;
import io.aitta.proto.record.v1.ReplicaReport;
import io.aitta.proto.v1.CertificateExpiry;
import io.aitta.proto.v1.HeapShareUsage;
import io.aitta.proto.v1.NodeVitals;
import io.aitta.proto.v1.ProcessUsage;
import io.aitta.proto.v1.Role;
import io.aitta.raft.Status;
import io.aitta.storage.journal.Binlogs;
import io.aitta.storage.rocksdb.DiskMonitor.Disk;
import io.aitta.storage.rocksdb.Store;
import io.aitta.storage.rocksdb.StoreException;
import io.aitta.topology.Topology;
import io.aitta.topology.reconciler.MoveSteps;
import io.aitta.topology.reconciler.PartitionReport;
import io.aitta.topology.reconciler.ReplicaCommand;
import java.lang.management.ManagementFactory;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import java.util.function.ToLongFunction;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.DispatcherSelector;
import org.apache.pekko.actor.typed.javadsl.AbstractBehavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.Receive;
import org.apache.pekko.actor.typed.javadsl.TimerScheduler;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reports on this node and its replicas, and forwards commands to replicas. Other nodes reach it through
 * {@link NodeAgentClient}. The number of partitions in one request is limited, so that every response fits into one message
 * between nodes. A replica that does not respond within the caller's timeout is omitted.
 */
public final class NodeAgent extends AbstractBehavior<NodeAgent.Command> {
    /** The actor's name under the user guardian; part of the protocol between nodes. */
    public static final String NAME = "node-agent";

    /**
     * The maximum number of partitions, commands or replica reports in one message. The largest report, for a group of
     * ten members with the longest names, takes about 2,500 bytes. A message can have 2 MiB.
     */
    static final int MAX_PER_MESSAGE = 500;

    private static final Logger LOG = LoggerFactory.getLogger(NodeAgent.class);
    private static final Duration SAMPLE = Duration.ofSeconds(1);

    public sealed interface Command {}

    /**
     * Asks this node's primaries for reports on their groups.
     *
     * @param limitMillis how long the caller waits
     */
    record GetReports(List<PartitionId> partitions, long limitMillis, ActorRef<Reports> replyTo)
            implements Command, CborMessage {}

    record Reports(List<PartitionReport> reports) implements CborMessage {}

    record PerformCommands(List<ReplicaCommand> commands, long limitMillis, ActorRef<Performed> replyTo)
            implements Command, CborMessage {}

    /**
     * The response to {@link PerformCommands}: the commands that were declined, or whose replica did not respond in
     * time.
     */
    record Performed(List<Declined> declined) implements CborMessage {}

    record GetStatus(NodeQuery query, ActorRef<Reported> replyTo) implements Command, CborMessage {}

    record Reported(NodeReport report) implements CborMessage {}

    /**
     * @param begin whether to start the comparison if it does not exist
     * @param limitMillis how long the caller waits
     */
    record GetDigest(
            PartitionId partition, String comparison, boolean begin, long limitMillis, ActorRef<Digest> replyTo)
            implements Command, ReplicaDigester.Command, CborMessage {}

    private enum Sample implements Command {
        INSTANCE
    }

    /**
     * The parts of the node that its agent reports on.
     *
     * @param topology the newest topology that this node knows; never older than one returned before
     * @param disks {@link io.aitta.storage.rocksdb.DiskMonitor#disks}
     * @param bytesAboveReserve {@link io.aitta.storage.rocksdb.DiskMonitor#bytesAboveReserve}, plus the space that
     *     trimming the binlogs could free
     * @param holdings supplies the part of the {@link LoadReport} that describes what the node holds, such as its
     *     tables and disk usage; may block briefly on the disk
     * @param certificates {@link io.aitta.platform.security.Security#certificates}
     * @param conditions the fields of every report that other parts of the node supply, such as security and backups
     * @param open lists the node's snapshots and watches; responds within about a second
     */
    public record Parts(
            NodeId self,
            LocalReplicas replicas,
            Participation participation,
            ReplicaCounters counters,
            HeapBudget heap,
            Store store,
            Binlogs binlogs,
            Supplier<Topology> topology,
            SnapshotLimits snapshotLimits,
            Supplier<List<Disk>> disks,
            LongSupplier bytesAboveReserve,
            Metrics metrics,
            Supplier<LoadReport> holdings,
            Supplier<List<CertificateExpiry>> certificates,
            Supplier<NodeReport> conditions,
            Function<OpenQuery, CompletionStage<OpenPage>> open,
            SettingsReport settings) {}

    /** In characters, so that a report fits into a message even if all of its replicas have broken an invariant. */
    private static final int MAX_INVARIANT_LENGTH = 300;

    private final Parts node;
    private final NodeId self;
    private final LocalReplicas replicas;
    private final ActorRef<ReplicaDigester.Command> digester;
    private final TrafficMeter trafficMeter = new TrafficMeter();
    private final UsageMeter usage;
    private final DiskUsageMeter diskUsage;
    private final TrafficWindow traffic = new TrafficWindow();
    private final TrafficHistory history = new TrafficHistory();

    public static Behavior<Command> create(Parts node) {
        return Behaviors.setup(context -> Behaviors.withTimers(timers -> new NodeAgent(context, timers, node)));
    }

    private NodeAgent(ActorContext<Command> context, TimerScheduler<Command> timers, Parts node) {
        super(context);
        this.node = node;
        this.self = node.self();
        this.replicas = node.replicas();
        var dispatcher = context.getSystem().settings().config().getConfig(Replica.DISPATCHER);
        this.usage = new UsageMeter(
                replicas,
                node.store(),
                node.topology(),
                node.metrics(),
                node.bytesAboveReserve(),
                RoundExecutor.Configurator.threads(dispatcher),
                UsageMeter.loadWindow(context.getSystem().settings().config()));
        this.diskUsage = new DiskUsageMeter(
                replicas,
                node.store(),
                node.binlogs(),
                context.getSystem().dispatchers().lookup(DispatcherSelector.fromConfig(Replica.BULK_DISPATCHER)));
        this.digester = context.spawn(
                ReplicaDigester.create(replicas, node.snapshotLimits()),
                "digester",
                DispatcherSelector.fromConfig(Replica.BULK_DISPATCHER));
        onSample();
        timers.startTimerWithFixedDelay(Sample.INSTANCE, SAMPLE);
    }

    @Override
    public Receive<Command> createReceive() {
        return newReceiveBuilder()
                .onMessage(GetReports.class, this::onReports)
                .onMessage(PerformCommands.class, this::onPerform)
                .onMessage(GetStatus.class, this::onStatus)
                .onMessage(GetDigest.class, this::onDigest)
                .onMessage(Sample.class, sample -> onSample())
                .build();
    }

    private Behavior<Command> onSample() {
        long now = System.nanoTime();
        trafficMeter.sample(
                now,
                node.counters().writesOrdered().sum(),
                node.counters().readsServed().sum());
        usage.sample(now);
        node.metrics().liveHeap().sample();
        traffic.sample(now, node.metrics().requests());
        node.metrics()
                .crossPartition()
                .tick(
                        now,
                        first -> node.topology()
                                .get()
                                .table(first.table())
                                .filter(table -> table.partition(0).equals(first))
                                .isPresent());
        if (trafficMeter.isKnown()) {
            history.sample(
                    now,
                    () -> NodeSample.newBuilder()
                            .setTraffic(traffic.total())
                            .setMaxLag(node.metrics().replicas().maxLag())
                            .setProcess(cpuAndMemory())
                            .build());
        }
        return this;
    }

    private ProcessUsage.Builder cpuAndMemory() {
        return ProcessUsage.newBuilder()
                .setCpuCores(trafficMeter.cpuCores())
                .setResidentBytes(ProcessResources.residentBytes());
    }

    // ---- reports ------------------------------------------------------------------------------------------------

    private Behavior<Command> onReports(GetReports ask) {
        var responses = new ArrayList<CompletableFuture<Optional<PartitionReport>>>();
        var epoch = node.topology().get().epoch();
        for (var id : ask.partitions()) {
            var replica = replicas.get(id);
            if (replica != null && replica.isPrimary()) {
                responses.add(replica.report());
            }
        }
        whenResponded(
                responses,
                ask.limitMillis(),
                () -> ask.replyTo()
                        .tell(new Reports(responses.stream()
                                .flatMap(response -> response.getNow(Optional.empty()).stream())
                                .map(report -> report.withEpoch(epoch))
                                .toList())));
        return this;
    }

    /** Runs {@code then} when all responses have arrived, or shortly before the caller's timeout. */
    static <T> void whenResponded(List<CompletableFuture<T>> responses, long limitMillis, Runnable then) {
        long wait = limitMillis - Math.min(100, limitMillis / 4);
        CompletableFuture.allOf(responses.toArray(CompletableFuture[]::new))
                .completeOnTimeout(null, wait, TimeUnit.MILLISECONDS)
                .thenRun(then);
    }

    // ---- commands ----------------------------------------------------------------------------------------------

    private Behavior<Command> onPerform(PerformCommands ask) {
        var commands = ask.commands();
        var responses = commands.stream().map(this::submit).toList();
        whenResponded(responses, ask.limitMillis(), () -> {
            var declined = new ArrayList<Declined>();
            for (int i = 0; i < commands.size(); i++) {
                var late = new Declined(commands.get(i), "the replica on " + self + " did not respond in time");
                responses.get(i).getNow(Optional.of(late)).ifPresent(declined::add);
            }
            ask.replyTo().tell(new Performed(declined));
        });
        return this;
    }

    private CompletableFuture<Optional<Declined>> submit(ReplicaCommand command) {
        var replica = command.primary().equals(self) ? replicas.get(command.partition()) : null;
        if (replica == null
                || replica.status().isEmpty()
                || node.participation().isSuspended()) {
            return CompletableFuture.completedFuture(Optional.of(
                    new Declined(command, "node " + self + " has no running replica of " + command.partition())));
        }
        var known = node.topology().get();
        if (!MoveSteps.allows(known, command)) {
            return CompletableFuture.completedFuture(Optional.of(
                    new Declined(command, "the topology of epoch " + known.epoch() + " does not ask for this change")));
        }
        return replica.perform(command);
    }

    private Behavior<Command> onDigest(GetDigest ask) {
        digester.tell(ask);
        return this;
    }

    // ---- the status ---------------------------------------------------------------------------------------------

    private Behavior<Command> onStatus(GetStatus ask) {
        NodeQuery query = ask.query();
        var report = node.conditions().get().toBuilder().mergeVitals(vitals().build());
        report.putAllExpiryLagMillis(largest(ReplicaGauges::expiryLagMillis))
                .putAllLockedMillis(largest(ReplicaGauges::lockedMillis));
        putIndexes(report);
        putReplicas(report, query);
        if (query.getSettings()) {
            report.putAllSettings(node.settings().values());
        }
        if (query.getUsage()) {
            report.setUsage(usage.usage());
        }
        if (query.hasCrossPartition()) {
            var reports = new CrossPartitionReports(
                    node.metrics().crossPartition(), node.topology().get());
            report.setCrossPartition(reports.report(query.getCrossPartition()));
        }
        if (query.getHistory()) {
            report.addAllHistory(history.samples(System.nanoTime()));
        }
        if (query.getEvents()) {
            report.addAllEvents(node.metrics().events().events());
        }
        if (query.hasTop()) {
            report.setTop(TopLists.of(node.metrics().recentRequests().window(System.nanoTime()), query.getTop()));
        }
        if (query.hasSlowLog()) {
            var wanted = query.getSlowLog();
            node.metrics()
                    .slowLog()
                    .newest(
                            slow -> wanted.getTable().isEmpty() || slow.table().equals(wanted.getTable()),
                            wanted.getLimit())
                    .forEach(slow -> report.addSlowRequests(slow.message(self)));
        }
        CompletionStage<?> complete =
                query.getLoad() ? load().thenAccept(report::setLoad) : CompletableFuture.completedFuture(null);
        if (query.hasDiskUsage()) {
            complete = complete.thenCompose(loaded -> diskUsage.measure(query.getDiskUsage()))
                    .thenAccept(measured -> measured.ifPresent(report::setDiskUsage));
        }
        if (query.hasOpen()) {
            complete = complete.thenCompose(_ -> node.open().apply(query.getOpen()))
                    .thenAccept(report::setOpen);
        }
        complete.thenRun(() -> ask.replyTo()
                .tell(new Reported(
                        report.setWallTimeMillis(System.currentTimeMillis()).build())));
        return this;
    }

    private NodeVitals.Builder vitals() {
        var vitals = NodeVitals.newBuilder()
                .setNode(self.value())
                .setResponded(true)
                .setRelease(Release.CURRENT.name())
                .setHeapLiveBytes(node.metrics().liveHeap().bytes())
                .setHeapMaxBytes(HeapShare.heapBytes())
                .setLongGcPauseMillis(node.metrics().longGcPauseMillis())
                .setFenced(node.participation().isFenced())
                .addAllCertificates(node.certificates().get())
                .setEpoch(node.topology().get().epoch().value());
        node.disks()
                .get()
                .forEach(disk -> vitals.addDisksBuilder()
                        .setPath(disk.path())
                        .setFreeBytes(disk.freeBytes())
                        .setTotalBytes(disk.totalBytes())
                        .setReserveBytes(disk.reserveBytes())
                        .setFull(disk.isFull()));
        return vitals;
    }

    /** If there are too many reports, those of healthy replicas are left out. */
    private void putIndexes(NodeReport.Builder report) {
        replicas.all().stream()
                .flatMap(replica -> replica.indexes().map(indexes -> Map.entry(replica.id(), indexes)).stream())
                .sorted(Comparator.comparing(
                        entry -> entry.getValue().getReady() && entry.getValue().getIncomplete() == 0))
                .limit(MAX_PER_MESSAGE)
                .forEach(entry -> report.putIndexes(entry.getKey().encoded(), entry.getValue()));
    }

    /** The largest values above 0 of one gauge of the replicas, by partition. */
    private Map<String, Long> largest(ToLongFunction<ReplicaGauges> gauge) {
        return replicas.all().stream()
                .map(replica -> Map.entry(replica.id().encoded(), gauge.applyAsLong(replica.gauges())))
                .filter(value -> value.getValue() > 0)
                .sorted(Map.Entry.comparingByValue(Comparator.reverseOrder()))
                .limit(MAX_PER_MESSAGE)
                .collect(Collectors.toMap(Map.Entry::getKey, Map.Entry::getValue));
    }

    /** Builds the node's load report. The stage completes on another thread, when the size of the journal is known. */
    private CompletionStage<LoadReport> load() {
        var report = node.holdings().get().toBuilder().putAllTraffic(traffic.traffic());
        node.counters().primaryTransfers().forEach(nanos -> report.addPrimaryTransferMillis(nanos / 1e6));
        var runtime = Runtime.getRuntime();
        var status = report.getStatusBuilder()
                .setResponded(true)
                .setProcess(cpuAndMemory()
                        .setAvailableCores(runtime.availableProcessors())
                        .setMemoryLimitBytes(ProcessResources.memoryLimitBytes())
                        .setHeapUsedBytes(runtime.totalMemory() - runtime.freeMemory())
                        .setHeapMaxBytes(HeapShare.heapBytes())
                        .setHeapLiveBytes(node.metrics().liveHeap().bytes())
                        .addAllHeapShares(heapShares()))
                .addAllCertificates(node.certificates().get())
                .setKeysReadPerSecond(trafficMeter.readsPerSecond())
                .setOperationsPerSecond(trafficMeter.writesPerSecond())
                .setUptimeMillis(ManagementFactory.getRuntimeMXBean().getUptime());
        try {
            status.setStoreBytes(node.store().sizeBytes());
        } catch (StoreException failure) {
            LOG.warn("The size of the store is not known", failure);
        }
        return node.binlogs().databaseBytes().handle((bytes, failure) -> {
            if (failure == null) {
                status.setJournalBytes(bytes);
            } else {
                LOG.warn("The size of the journal is not known", failure);
            }
            return report.build();
        });
    }

    private List<HeapShareUsage> heapShares() {
        return Stream.of(HeapShare.values())
                .map(share -> HeapShareUsage.newBuilder()
                        .setName(share.label())
                        .setUsedBytes(node.heap().usedBytes(share))
                        .setLimitBytes(node.heap().limitBytes(share))
                        .build())
                .toList();
    }

    private void putReplicas(NodeReport.Builder report, NodeQuery query) {
        if (query.getPartitionsCount() == 0) {
            return;
        }
        // This includes replicas that do not run, and those whose data is still being removed.
        var held = new HashSet<PartitionId>();
        replicas.all().forEach(replica -> held.add(replica.id()));
        held.addAll(node.store().partitions());
        held.removeAll(replicas.unsure());
        query.getPartitionsList().stream()
                .map(PartitionId::parse)
                .filter(held::contains)
                .forEach(id -> report.putReplicas(id.encoded(), describe(id)));
    }

    private ReplicaReport describe(PartitionId id) {
        var replica = replicas.get(id);
        var status = replica == null ? null : replica.status().orElse(null);
        var report = ReplicaReport.newBuilder();
        var state = report.getStateBuilder().setKnown(true).setFailed(status == null);
        Optional.ofNullable(replica)
                .flatMap(running -> running.progress().brokenInvariant())
                .ifPresent(what -> report.setBrokenInvariant(Ascii.truncate(what, MAX_INVARIANT_LENGTH, "...")));
        if (replica == null || status == null) {
            state.setStarting(replica == null ? !node.participation().isSuspended() : replica.isStarting());
            return report.build();
        }
        replica.gauges()
                .snapshotProgress()
                .ifPresent(
                        snapshot -> report.setReceivedBytes(snapshot.fetched()).setSnapshotBytes(snapshot.total()));
        status.primary().ifPresent(primary -> report.setPrimary(primary.value()));
        replica.learnerLagMillis().forEach((learner, millis) -> report.putLearnerLagMillis(learner.value(), millis));
        state.setTerm(status.term().value())
                .setLogIndex(status.lastIndex().value())
                .setAppliedIndex(replica.appliedIndex())
                .setTurnState(AffectedTurns.stateOf(replica.store().applyState().getLocks()))
                .setReceivingSnapshot(report.getSnapshotBytes() > 0)
                .setReceivedBytes(report.getReceivedBytes())
                .setSnapshotBytes(report.getSnapshotBytes())
                .setRestored(status.role() == Status.Role.DISK_RESTORED);
        return report.setRole(role(status))
                .setLastTerm(status.lastTerm().value())
                .setTransferring(status.transferring())
                .setSlowedDown(replica.slowedFor().isPresent())
                .build();
    }

    private Role role(Status status) {
        return switch (status.role()) {
            case PRIMARY -> Role.ROLE_PRIMARY;
            case DISK_RESTORED -> Role.ROLE_UNSPECIFIED;
            default -> status.membership().isVoter(self) ? Role.ROLE_SECONDARY : Role.ROLE_LEARNER;
        };
    }
}
