package io.aitta.orchestrator;

import com.google.common.collect.Sets;
import io.aitta.core.NodeId;
import io.aitta.partition.EssentialActors;
import io.aitta.partition.peer.ClusterMembers;
import io.aitta.partition.peer.NodeDirectory;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.Props;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.cluster.ClusterEvent;
import org.apache.pekko.cluster.Member;
import org.apache.pekko.cluster.MemberStatus;
import org.apache.pekko.cluster.typed.Cluster;
import org.apache.pekko.cluster.typed.Subscribe;

/** The {@link NodeStates} of a Pekko cluster, updated by its events. */
public final class ClusterNodeStates implements NodeStates {
    private static final Duration STALL_CHECK = Duration.ofSeconds(1);

    private enum CheckStalls {
        INSTANCE
    }

    private final CopyOnWriteArrayList<Runnable> listeners = new CopyOnWriteArrayList<>();
    private volatile List<Seen> members = List.of();
    private volatile Set<NodeId> stalled = Set.of();

    private ClusterNodeStates() {}

    /**
     * Begins to watch the cluster of this system; until its first event, no member is known.
     *
     * @param isStalled whether a node's disk hangs; must not block
     */
    public static ClusterNodeStates start(ActorSystem<?> system, Predicate<NodeId> isStalled) {
        var states = new ClusterNodeStates();
        EssentialActors.start(system, states.watching(isStalled), "aitta-node-states", Props.empty());
        return states;
    }

    private Behavior<Object> watching(Predicate<NodeId> isStalled) {
        return Behaviors.setup(context -> Behaviors.withTimers(timers -> {
            var known = new ClusterMembers(context.getSystem());
            // This subscription first reports the current members, with the same events as later changes.
            var subscriptions = Cluster.get(context.getSystem()).subscriptions();
            subscriptions.tell(Subscribe.create(context.getSelf().narrow(), ClusterEvent.MemberEvent.class));
            subscriptions.tell(Subscribe.create(context.getSelf().narrow(), ClusterEvent.ReachabilityChanged.class));
            timers.startTimerWithFixedDelay(CheckStalls.INSTANCE, STALL_CHECK);
            return Behaviors.receiveMessage(message -> {
                boolean isNew = message instanceof ClusterEvent.ClusterDomainEvent event && known.take(event);
                update(isNew ? seen(known) : members, isStalled);
                return Behaviors.same();
            });
        }));
    }

    @Override
    public Set<NodeId> working() {
        return Set.copyOf(Sets.difference(up(), stalled));
    }

    @Override
    public Collection<Seen> members() {
        return members;
    }

    @Override
    public AutoCloseable subscribe(Runnable listener) {
        listeners.add(listener);
        return () -> listeners.remove(listener);
    }

    private void update(List<Seen> now, Predicate<NodeId> isStalled) {
        var stalledNow = now.stream().map(Seen::node).filter(isStalled).collect(Collectors.toSet());
        if (!now.equals(members) || !stalledNow.equals(stalled)) {
            stalled = stalledNow;
            members = List.copyOf(now);
            listeners.forEach(Runnable::run);
        }
    }

    private static List<Seen> seen(ClusterMembers members) {
        var seen = new ArrayList<Seen>();
        var byAge = new ArrayList<>(members.all());
        byAge.sort((a, b) -> a.isOlderThan(b) ? -1 : b.isOlderThan(a) ? 1 : 0);
        for (int rank = 0; rank < byAge.size(); rank++) {
            var member = byAge.get(rank);
            int age = rank;
            NodeDirectory.nodeOf(member).ifPresent(node -> seen.add(seen(members, member, node, age)));
        }
        return seen;
    }

    private static Seen seen(ClusterMembers members, Member member, NodeId node, int rank) {
        MemberStatus status = member.status();
        boolean gone = status.equals(MemberStatus.down())
                || status.equals(MemberStatus.exiting())
                || status.equals(MemberStatus.removed());
        NodeState state = gone ? NodeState.DOWN : members.isCutOffFrom(member) ? NodeState.UNREACHABLE : NodeState.UP;
        boolean joined = !status.equals(MemberStatus.joining()) && !status.equals(MemberStatus.weaklyUp());
        return new Seen(node, member.address().toString(), state, rank, joined);
    }
}
