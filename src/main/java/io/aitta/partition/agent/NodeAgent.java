package io.aitta.partition.agent;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.round.RoundExecutor;
import io.aitta.config.CborMessage;
import io.aitta.metrics.Metrics;
import io.aitta.metrics.NodeStatistics;
import io.aitta.metrics.NodeStatistics.ResourceUsage;
import io.aitta.metrics.SlowRequest;
import io.aitta.metrics.TrafficWindow;
import io.aitta.partition.agent.NodeAgents.NodeReport;
import io.aitta.partition.agent.NodeAgents.ReplicaReport;
import io.aitta.partition.agent.NodeAgents.Role;
import io.aitta.partition.replica.Declined;
import io.aitta.partition.replica.LocalReplica;
import io.aitta.partition.replica.LocalReplicas;
import io.aitta.partition.replica.ReplicaContext;
import io.aitta.partition.replica.SnapshotLimits;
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
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.DispatcherSelector;
import org.apache.pekko.actor.typed.javadsl.AbstractBehavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.Receive;
import org.apache.pekko.actor.typed.javadsl.TimerScheduler;

/**
 * Reports on this node and its replicas, and forwards commands to replicas. Other nodes reach it through
 * {@link NodeAgents}. The number of partitions in one request is limited, so that every response fits into one message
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

    private static final Duration SAMPLE = Duration.ofSeconds(1);

    public sealed interface Command {}

    /** @param limitMillis how long the caller waits */
    record GetReports(List<PartitionId> partitions, long limitMillis, ActorRef<Reports> replyTo)
            implements Command, CborMessage {}

    record Reports(List<PartitionReport> reports) implements CborMessage {}

    record PerformCommands(List<ReplicaCommand> commands, long limitMillis, ActorRef<Performed> replyTo)
            implements Command, CborMessage {}

    /** The commands that were not started. */
    record Performed(List<Declined> declined) implements CborMessage {}

    /**
     * @param partitions the partitions to describe; empty means all
     * @param after the last replica of the previous response; null to start with the first one
     */
    record Describe(List<PartitionId> partitions, PartitionId after, ActorRef<Described> replyTo)
            implements Command, CborMessage {}

    /** @param more whether more replicas follow */
    record Described(NodeReport report, boolean more) implements CborMessage {}

    record GetVitals(ActorRef<VitalSigns> replyTo) implements Command, CborMessage {}

    record VitalSigns(long epoch, long wallMillis, List<Disk> disks, List<NodeAgents.ExpiryLag> expiryLags)
            implements CborMessage {}

    record GetUsage(ActorRef<NodeAgents.Usage> replyTo) implements Command, CborMessage {}

    record GetStatistics(ActorRef<Statistics> replyTo) implements Command, CborMessage {}

    record Statistics(NodeStatistics statistics) implements CborMessage {}

    /** @param table empty: all tables */
    record GetSlowRequests(String table, int most, ActorRef<SlowRequests> replyTo) implements Command, CborMessage {}

    record SlowRequests(List<SlowRequest> requests) implements CborMessage {}

    /**
     * @param begin whether to start the comparison if it does not exist
     * @param limitMillis how long the caller waits
     */
    record GetDigest(
            PartitionId partition,
            String comparison,
            boolean begin,
            long limitMillis,
            ActorRef<NodeAgents.Digest> replyTo)
            implements Command, ReplicaDigester.Command, CborMessage {}

    private enum Sample implements Command {
        INSTANCE
    }

    /**
     * The parts of the node that its agent reports on.
     *
     * @param topology the newest topology that this node knows; never older than one returned before
     * @param disks {@link io.aitta.storage.rocksdb.DiskMonitor#disks}
     * @param bytesAboveReserve {@link io.aitta.storage.rocksdb.DiskMonitor#bytesAboveReserve}
     * @param holdings supplies the statistics that are read from the node's state; may block briefly on the disk
     */
    public record Parts(
            NodeId self,
            LocalReplicas replicas,
            Store store,
            Binlogs binlogs,
            Supplier<Topology> topology,
            SnapshotLimits snapshotLimits,
            Supplier<List<Disk>> disks,
            LongSupplier bytesAboveReserve,
            Metrics metrics,
            Supplier<ResourceUsage> holdings) {}

    private final Parts node;
    private final NodeId self;
    private final LocalReplicas replicas;
    private final ActorRef<ReplicaDigester.Command> digester;
    private final LoadMeter load = new LoadMeter();
    private final UsageMeter usage;
    private final TrafficWindow traffic = new TrafficWindow();

    public static Behavior<Command> create(Parts node) {
        return Behaviors.setup(context -> Behaviors.withTimers(timers -> new NodeAgent(context, timers, node)));
    }

    private NodeAgent(ActorContext<Command> context, TimerScheduler<Command> timers, Parts node) {
        super(context);
        this.node = node;
        this.self = node.self();
        this.replicas = node.replicas();
        var dispatcher = context.getSystem().settings().config().getConfig(ReplicaContext.DISPATCHER);
        this.usage = new UsageMeter(node, RoundExecutor.Configurator.threads(dispatcher));
        this.digester = context.spawn(
                ReplicaDigester.create(replicas, node.snapshotLimits()),
                "digester",
                DispatcherSelector.fromConfig(ReplicaContext.BULK_DISPATCHER));
        onSample();
        timers.startTimerWithFixedDelay(Sample.INSTANCE, SAMPLE);
    }

    @Override
    public Receive<Command> createReceive() {
        return newReceiveBuilder()
                .onMessage(GetReports.class, this::onReports)
                .onMessage(PerformCommands.class, this::onPerform)
                .onMessage(Describe.class, this::onDescribe)
                .onMessage(GetVitals.class, this::onVitals)
                .onMessage(GetUsage.class, this::onUsage)
                .onMessage(GetStatistics.class, this::onStatistics)
                .onMessage(GetSlowRequests.class, this::onSlow)
                .onMessage(GetDigest.class, this::onDigest)
                .onMessage(Sample.class, sample -> onSample())
                .build();
    }

    private Behavior<Command> onSample() {
        long now = System.nanoTime();
        load.sample(now, replicas.writesOrdered(), replicas.readsServed());
        usage.sample(now);
        traffic.sample(now, node.metrics().requests());
        return this;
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
        whenResponded(responses, ask.limitMillis(), () -> ask.replyTo()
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
        if (replica == null || replica.status().isEmpty() || replicas.isSuspended()) {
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

    // ---- descriptions -------------------------------------------------------------------------------------------

    private Behavior<Command> onDescribe(Describe ask) {
        var wanted = new HashSet<>(ask.partitions());
        // This includes replicas that do not run, and those whose data is still being removed.
        var all = Stream.concat(replicas.all().stream().map(LocalReplica::id), node.store().partitions().stream())
                .distinct()
                .filter(id -> !replicas.unsure().contains(id))
                .filter(id -> wanted.isEmpty() || wanted.contains(id))
                .filter(id -> ask.after() == null || id.compareTo(ask.after()) > 0)
                .sorted()
                .toList();
        var reported = all.stream().limit(MAX_PER_MESSAGE).map(this::describe).toList();
        boolean more = all.size() > reported.size();
        long storeBytes = storeBytes();
        double writes = load.writesPerSecond();
        double reads = load.readsPerSecond();
        node.binlogs().databaseBytes().whenComplete((journalBytes, failure) -> {
            if (failure != null) {
                getContext().getSystem().log().warn("The size of the journal is not known", failure);
            }
            ask.replyTo()
                    .tell(new Described(
                            new NodeReport(
                                    self,
                                    reported,
                                    replicas.corruption().isFound(),
                                    storeBytes,
                                    failure == null ? journalBytes : 0,
                                    writes,
                                    reads,
                                    ManagementFactory.getRuntimeMXBean().getUptime(),
                                    more ? List.of() : List.copyOf(replicas.primaryTransfers())),
                            more));
        });
        return this;
    }

    private Behavior<Command> onVitals(GetVitals ask) {
        ask.replyTo()
                .tell(new VitalSigns(
                        node.topology().get().epoch().value(),
                        System.currentTimeMillis(),
                        node.disks().get(),
                        expiryLags()));
        return this;
    }

    private List<NodeAgents.ExpiryLag> expiryLags() {
        return replicas.all().stream()
                .map(replica -> new NodeAgents.ExpiryLag(replica.id(), replica.expiryLagMillis()))
                .filter(lag -> lag.millis() > 0)
                .sorted(Comparator.comparingLong(NodeAgents.ExpiryLag::millis).reversed())
                .limit(MAX_PER_MESSAGE)
                .toList();
    }

    private Behavior<Command> onUsage(GetUsage request) {
        request.replyTo().tell(usage.usage());
        return this;
    }

    private Behavior<Command> onStatistics(GetStatistics ask) {
        ask.replyTo().tell(new Statistics(traffic.statistics(node.holdings().get())));
        return this;
    }

    private Behavior<Command> onSlow(GetSlowRequests ask) {
        var found = node.metrics()
                .slowLog()
                .newest(
                        request -> ask.table().isEmpty() || request.table().equals(ask.table()),
                        Math.min(NodeAgents.MAX_SLOW, ask.most()));
        ask.replyTo().tell(new SlowRequests(found));
        return this;
    }

    private Behavior<Command> onDigest(GetDigest ask) {
        digester.tell(ask);
        return this;
    }

    private long storeBytes() {
        try {
            return node.store().sizeBytes();
        } catch (StoreException failure) {
            getContext().getLog().warn("The size of the store is not known", failure);
            return 0;
        }
    }

    private ReplicaReport describe(PartitionId id) {
        var replica = replicas.get(id);
        var status = replica == null ? null : replica.status().orElse(null);
        if (status == null) {
            return new ReplicaReport(id, true, Role.SECONDARY, Optional.empty(), 0, 0, 0, 0, 0, 0, false, false);
        }
        var snapshotProgress = replica.snapshotProgress().orElse(new LocalReplica.SnapshotProgress(0, 0));
        return new ReplicaReport(
                id,
                false,
                role(status),
                status.primary(),
                status.term().value(),
                status.lastIndex().value(),
                status.lastTerm().value(),
                replica.appliedIndex(),
                snapshotProgress.fetched(),
                snapshotProgress.total(),
                status.transferring(),
                replica.slowedFor().isPresent());
    }

    /** The role of the replica. A replica that belongs to no group counts as a learner. */
    private Role role(Status status) {
        if (status.role() == Status.Role.PRIMARY) {
            return Role.PRIMARY;
        }
        if (status.role() == Status.Role.DISK_RESTORED) {
            return Role.DISK_RESTORED;
        }
        return status.membership().isVoter(self) ? Role.SECONDARY : Role.LEARNER;
    }
}
