package io.aitta.orchestrator;

import static java.util.Objects.requireNonNull;

import io.aitta.common.NodeId;
import io.aitta.platform.health.ClusterHealth;
import io.aitta.platform.health.ClusterHealth.NodeState;
import io.aitta.platform.health.ClusterMembers;
import io.aitta.platform.health.HealthMonitor;
import io.aitta.topology.LoadInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.membership.DowningRule;
import io.aitta.topology.membership.DowningRule.Suspicion;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.AbstractBehavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.Receive;
import org.apache.pekko.cluster.ClusterEvent;
import org.apache.pekko.cluster.Member;
import org.apache.pekko.cluster.MemberStatus;
import org.apache.pekko.cluster.UniqueAddress;
import org.apache.pekko.cluster.typed.Cluster;
import org.apache.pekko.cluster.typed.Down;
import org.apache.pekko.cluster.typed.Subscribe;

/**
 * Removes unreachable members from the Pekko cluster when {@link DowningRule} says so. {@link
 * AittaDowningProvider} runs it on every node. Pekko's split brain resolver is unsuitable: it stops the minority, which
 * must keep voting and serving eventual reads.
 */
public final class Downing extends AbstractBehavior<Object> {
    private static final Duration TICK = Duration.ofMillis(250);

    private enum Tick {
        INSTANCE
    }

    private final Cluster cluster;
    private final ClusterMembers members;
    private final HealthMonitor health;
    private final Supplier<Topology> topology;
    private final BooleanSupplier isOrchestratorAwaited;
    private final long removeAfterMillis;

    /** The unreachable members. */
    private final Map<UniqueAddress, Suspicion> suspicions = new HashMap<>();

    /** @param isOrchestratorAwaited whether an admin command of this node waits for the orchestrator */
    public static Behavior<Object> create(
            HealthMonitor health,
            Supplier<Topology> topology,
            BooleanSupplier isOrchestratorAwaited,
            Duration removeAfter) {
        return Behaviors.setup(context -> Behaviors.withTimers(timers -> {
            timers.startTimerWithFixedDelay(Tick.INSTANCE, TICK);
            return new Downing(context, health, topology, isOrchestratorAwaited, removeAfter);
        }));
    }

    private Downing(
            ActorContext<Object> context,
            HealthMonitor health,
            Supplier<Topology> topology,
            BooleanSupplier isOrchestratorAwaited,
            Duration removeAfter) {
        super(context);
        context.setLoggerName(Downing.class);
        this.health = health;
        this.topology = topology;
        this.isOrchestratorAwaited = isOrchestratorAwaited;
        this.removeAfterMillis = removeAfter.toMillis();
        cluster = Cluster.get(context.getSystem());
        members = new ClusterMembers(context.getSystem());
        cluster.subscriptions()
                .tell(Subscribe.create(context.getSelf().narrow(), ClusterEvent.ClusterDomainEvent.class));
    }

    @Override
    public Receive<Object> createReceive() {
        return newReceiveBuilder()
                .onMessage(ClusterEvent.ClusterDomainEvent.class, event -> {
                    members.take(event);
                    return this;
                })
                .onMessageEquals(Tick.INSTANCE, this::onTick)
                .build();
    }

    private Behavior<Object> onTick() {
        var lost = members.lost();
        suspicions.keySet().retainAll(lost.stream().map(Member::uniqueAddress).collect(Collectors.toSet()));
        lost.forEach(this::suspect);
        if (lost.isEmpty() || !mayRemove(lost)) {
            return this;
        }
        boolean isBlocking = isAnythingBlockedBy(lost);
        for (var member : lost) {
            var suspicion = requireNonNull(suspicions.get(member.uniqueAddress()));
            DowningRule.reasonToRemove(suspicion, isBlocking && !isSlowToJoin(member), removeAfterMillis)
                    .ifPresent(reason -> {
                        getContext().getLog().warn("{} is marked as down, because {}", member.address(), reason);
                        cluster.manager().tell(new Down(member.address()));
                    });
        }
        return this;
    }

    private void suspect(Member member) {
        var sign = signOf(member);
        // If this node hears the member, the report that it is unreachable may come from any other node.
        boolean isStarved = sign == DowningRule.Liveness.ALIVE
                ? health.isAnyStarved()
                : health.isLinkSlow(ClusterMembers.nodeOf(member));
        var before = suspicions.getOrDefault(member.uniqueAddress(), Suspicion.of(sign));
        suspicions.put(member.uniqueAddress(), before.after(TICK.toMillis(), sign, isStarved));
    }

    /** A starved process may take a minute to learn that it has been admitted, and sends no heartbeats until then. */
    private boolean isSlowToJoin(Member member) {
        return health.isAnyStarved()
                && Set.of(MemberStatus.joining(), MemberStatus.weaklyUp()).contains(member.status());
    }

    private boolean mayRemove(List<Member> lost) {
        var self = cluster.selfMember();
        if (lost.contains(self)
                || !Set.of(MemberStatus.up(), MemberStatus.leaving()).contains(self.status())) {
            return false;
        }
        var here = new HashSet<>(health.nodes());
        here.removeIf(node ->
                !node.equals(health.self()) && health.linkedProcess(node).isEmpty());
        lost.stream().filter(this::isLinked).map(ClusterMembers::nodeOf).forEach(here::remove);
        Set<NodeId> fullMembers = health.members().stream()
                .filter(member -> member.joined() && member.state() != NodeState.DOWN)
                .map(ClusterHealth.Member::node)
                .collect(Collectors.toSet());
        return DowningRule.hasQuorum(here, fullMembers, topology.get());
    }

    /** While any member is unreachable, Pekko lets no other member join or leave, and does not move singletons. */
    private boolean isAnythingBlockedBy(List<Member> lost) {
        boolean isMembershipChanging = members.all().stream()
                .anyMatch(member -> !lost.contains(member) && !member.status().equals(MemberStatus.up()));
        boolean isOrchestratorLost =
                lost.stream().anyMatch(member -> health.oldest().equals(Optional.of(ClusterMembers.nodeOf(member))));
        // Only an orchestrator can end a load's pause of a table.
        boolean isTablePaused = topology.get().loads().stream().anyMatch(LoadInfo::pausesTable);
        return isMembershipChanging || isOrchestratorLost && (isTablePaused || isOrchestratorAwaited.getAsBoolean());
    }

    private DowningRule.Liveness signOf(Member member) {
        if (health.hasExited(
                ClusterMembers.nodeOf(member), member.uniqueAddress().longUid())) {
            return DowningRule.Liveness.EXITED;
        }
        return isLinked(member) ? DowningRule.Liveness.ALIVE : DowningRule.Liveness.SILENT;
    }

    private boolean isLinked(Member member) {
        return health.linkedProcess(ClusterMembers.nodeOf(member))
                .equals(OptionalLong.of(member.uniqueAddress().longUid()));
    }
}
