package io.aitta.orchestrator;

import io.aitta.common.PartitionId;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Primary;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand.PrimaryReport;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.AbstractBehavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.Receive;
import org.apache.pekko.actor.typed.javadsl.TimerScheduler;

/**
 * Reports elections that this node has won or heard of to the orchestrator, until the topology shows their result or a
 * newer one. One timer serves all partitions. The timer stops when there is nothing to report.
 */
final class PrimaryReporter extends AbstractBehavior<PrimaryReporter.Message> {
    sealed interface Message {}

    record Elected(PartitionId partition, Primary primary) implements Message {}

    private record Send() implements Message {}

    /**
     * The maximum number of waiting reports, more than a node has replicas. If a report is dropped, the topology lacks
     * that primary until the partition's next election is reported.
     */
    private static final int MAX_PENDING = 65_536;

    private static final int MAX_REPORTS_PER_MESSAGE = 1_000;
    private static final Duration GATHER = Duration.ofMillis(10);
    private static final Duration REPEAT = Duration.ofSeconds(1);

    private final TimerScheduler<Message> timers;
    private final TopologyView view;
    private final ActorRef<OrchestratorMessage> orchestrator;
    private final Map<PartitionId, Primary> pending = new HashMap<>();
    // Whether a report has been added since the last send.
    private boolean isGathering;

    static Behavior<Message> create(TopologyView view, ActorRef<OrchestratorMessage> orchestrator) {
        return Behaviors.setup(
                context -> Behaviors.withTimers(timers -> new PrimaryReporter(context, timers, view, orchestrator)));
    }

    private PrimaryReporter(
            ActorContext<Message> context,
            TimerScheduler<Message> timers,
            TopologyView view,
            ActorRef<OrchestratorMessage> orchestrator) {
        super(context);
        context.setLoggerName(PrimaryReporter.class);
        this.timers = timers;
        this.view = view;
        this.orchestrator = orchestrator;
    }

    @Override
    public Receive<Message> createReceive() {
        return newReceiveBuilder()
                .onMessage(Elected.class, this::onElected)
                .onMessage(Send.class, send -> onSend())
                .build();
    }

    private Behavior<Message> onElected(Elected elected) {
        if (pending.size() >= MAX_PENDING && !pending.containsKey(elected.partition())) {
            getContext().getLog().warn("{} reports of new primaries wait already; dropped {}", MAX_PENDING, elected);
            return this;
        }
        pending.merge(elected.partition(), elected.primary(), (a, b) -> b.term().isNewerThan(a.term()) ? b : a);
        if (!isGathering) {
            isGathering = true;
            timers.startSingleTimer(new Send(), GATHER);
        }
        return this;
    }

    private Behavior<Message> onSend() {
        isGathering = false;
        Topology topology = view.current();
        pending.entrySet().removeIf(entry -> isSettled(topology, entry.getKey(), entry.getValue()));
        List<PrimaryReport> reports = new ArrayList<>();
        pending.forEach((partition, primary) -> reports.add(new PrimaryReport(partition, primary)));
        for (int from = 0; from < reports.size(); from += MAX_REPORTS_PER_MESSAGE) {
            int to = Math.min(reports.size(), from + MAX_REPORTS_PER_MESSAGE);
            orchestrator.tell(new OrchestratorMessage.ReportPrimaries(List.copyOf(reports.subList(from, to))));
        }
        if (!pending.isEmpty()) {
            timers.startSingleTimer(new Send(), REPEAT);
        }
        return this;
    }

    /** Whether a report can be dropped: the topology has it, or the table or the replica is gone. */
    private static boolean isSettled(Topology topology, PartitionId id, Primary primary) {
        PartitionInfo partition = topology.group(id).orElse(null);
        if (partition == null) {
            // A replica may apply a split before its node learns of the child.
            boolean isChild = topology.group(id.sibling(0)).isPresent();
            return !isChild
                    && !id.equals(PartitionId.META)
                    && id.tableEpoch() <= topology.epoch().value();
        }
        boolean isKnown = !primary.term().isNewerThan(partition.term());
        return isKnown || !partition.isHeldBy(primary.node());
    }
}
