package io.aitta.orchestrator;

import io.aitta.core.NodeId;
import io.aitta.core.PartitionId;
import io.aitta.core.topology.PartitionInfo;
import io.aitta.core.topology.Topology;
import io.aitta.core.topology.cluster.BrokenLinks;
import io.aitta.partition.peer.ClusterMembers;
import io.aitta.partition.peer.NodeDirectory;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.apache.pekko.actor.AbstractActorWithTimers;
import org.apache.pekko.actor.ActorSystem;
import org.apache.pekko.actor.Props;
import org.apache.pekko.actor.setup.Setup;
import org.apache.pekko.cluster.Cluster;
import org.apache.pekko.cluster.ClusterEvent;
import org.apache.pekko.cluster.DowningProvider;
import org.apache.pekko.cluster.Member;
import org.apache.pekko.cluster.MemberStatus;
import org.apache.pekko.cluster.UniqueAddress;
import org.apache.pekko.remote.artery.ThisActorSystemQuarantinedEvent;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import scala.Option;
import scala.concurrent.duration.FiniteDuration;
import scala.jdk.javaapi.CollectionConverters;

/**
 * Removes nodes from the cluster that cannot be reached for a while. The remaining nodes must be more than half of all, or
 * half of all with the majority of {@code _meta} ({@link #isHalfWithMeta}). They must reach each other ({@link
 * BrokenLinks#without}). If only the link between two nodes is cut, one of the two is removed.
 *
 * <p>A minority removes nobody and keeps running. It may answer EVENTUAL reads; the replica groups prevent everything
 * else. So, unlike with Pekko's own strategies, no node ends itself because it is alone. In a minority, {@link Joiner}
 * removes lost nodes if restarted nodes can then join and make it the majority.
 *
 * <p>A node that was removed because it was paused or cut off learns this when it can be reached again. It then leaves
 * the cluster, and {@code Main} starts it again as a new member.
 *
 * <p>Pekko creates this class, which application.conf names.
 */
public final class MajorityDowning extends DowningProvider {
    /** How long reachability must stay the same before a decision. */
    private static final Duration STABLE_AFTER = Duration.ofSeconds(3);

    /** Gives this class the newest topology. An actor system has it from its creation. */
    public static final class TopologySetup extends Setup {
        private final Supplier<Topology> topology;

        /** @param topology thread-safe; {@link Topology#EMPTY} if none is known yet */
        public TopologySetup(Supplier<Topology> topology) {
            this.topology = topology;
        }
    }

    public MajorityDowning(ActorSystem system) {}

    @Override
    public FiniteDuration downRemovalMargin() {
        return FiniteDuration.apply(0, "s");
    }

    @Override
    public Option<Props> downingActorProps() {
        return Option.apply(Props.create(Downing.class, Downing::new));
    }

    /**
     * Whether at least half of all nodes that the topology knows are here, with most voters of {@code _meta}. This cannot be true
     * of the other half too. Nodes that are away count, because they may start again on the other side.
     */
    static boolean isHalfWithMeta(Set<NodeId> here, Topology topology) {
        long known = topology.nodes().stream()
                .filter(node -> here.contains(node.id()))
                .count();
        var voters =
                topology.partition(PartitionId.META).map(PartitionInfo::voters).orElse(List.of());
        return known * 2 >= topology.nodes().size()
                && voters.stream().filter(here::contains).count() * 2 > voters.size();
    }

    private static final class Downing extends AbstractActorWithTimers {
        private static final Logger log = LoggerFactory.getLogger(MajorityDowning.class);

        private enum Decide {
            INSTANCE
        }

        private final Cluster cluster = Cluster.get(getContext().getSystem());
        private BrokenLinks<UniqueAddress> links = BrokenLinks.none();

        @Override
        public void preStart() {
            cluster.subscribe(getSelf(), ClusterEvent.initialStateAsEvents(), ClusterEvent.ClusterDomainEvent.class);
            getContext().getSystem().eventStream().subscribe(getSelf(), ThisActorSystemQuarantinedEvent.class);
        }

        @Override
        public void postStop() {
            cluster.unsubscribe(getSelf());
            getContext().getSystem().eventStream().unsubscribe(getSelf());
        }

        @Override
        public Receive createReceive() {
            return receiveBuilder()
                    .match(ClusterEvent.ReachabilityChanged.class, this::onLinks)
                    .match(ClusterEvent.MemberEvent.class, event -> waitUntilStable())
                    .match(Decide.class, decide -> decide())
                    .match(ThisActorSystemQuarantinedEvent.class, event -> leaveForGood(event))
                    .matchAny(other -> {})
                    .build();
        }

        /** Pekko publishes this event with each gossip that it merges, whether or not a link has changed. */
        private void onLinks(ClusterEvent.ReachabilityChanged event) {
            var now = ClusterMembers.linksOf(event);
            if (!now.equals(links)) {
                links = now;
                waitUntilStable();
            }
        }

        /** Restarts the timer. The cluster's state may lag behind the event, so it is only read when the timer ends. */
        private void waitUntilStable() {
            getTimers().startSingleTimer(Decide.INSTANCE, Decide.INSTANCE, STABLE_AFTER);
        }

        private void leaveForGood(ThisActorSystemQuarantinedEvent event) {
            // The event comes for every message to the other nodes, but one is enough.
            getContext().getSystem().eventStream().unsubscribe(getSelf(), ThisActorSystemQuarantinedEvent.class);
            log.warn("{} has removed this node from the cluster: this node restarts", event.remoteAddress());
            cluster.down(cluster.selfAddress());
        }

        private void decide() {
            var members = new HashMap<UniqueAddress, Member>();
            for (var member : CollectionConverters.asJava(cluster.state().members())) {
                if (member.status() != MemberStatus.removed() && member.status() != MemberStatus.down()) {
                    members.put(member.uniqueAddress(), member);
                }
            }
            var lost = links.nodesToRemove(
                    members.keySet(), (a, b) -> Member.ageOrdering().compare(members.get(a), members.get(b)));
            if (lost.isEmpty()) {
                return;
            }
            // Joining nodes do not count. Otherwise nodes that join a minority could turn it into a majority that
            // removes the others.
            var voters = members.values().stream()
                    .filter(member -> member.status() == MemberStatus.up() || member.status() == MemberStatus.leaving())
                    .map(Member::uniqueAddress)
                    .toList();
            var left = voters.stream().filter(node -> !lost.contains(node)).toList();
            boolean oneOfUsActs =
                    left.stream().min(UniqueAddress::compare).equals(Optional.of(cluster.selfUniqueAddress()));
            // Members that join or leave count against a half, because the other half may count them differently.
            boolean mayAct = left.size() * 2 > voters.size()
                    || left.size() * 2 == voters.size()
                            && lost.size() <= left.size()
                            && isHalfWithMeta(
                                    left.stream()
                                            .flatMap(node -> NodeDirectory.nodeOf(members.get(node)).stream())
                                            .collect(Collectors.toSet()),
                                    topology());
            if (mayAct && oneOfUsActs) {
                for (var node : lost) {
                    log.warn(
                            "{} has been unreachable for {} s, and {} of {} nodes are reachable: it is marked as down",
                            node.address(),
                            STABLE_AFTER.toSeconds(),
                            left.size(),
                            voters.size());
                    cluster.down(node.address());
                }
            }
            // Check again later whether this worked, or whether another node had to act.
            getTimers().startSingleTimer(Decide.INSTANCE, Decide.INSTANCE, STABLE_AFTER);
        }

        private Topology topology() {
            return getContext()
                    .getSystem()
                    .settings()
                    .setup()
                    .get(TopologySetup.class)
                    .map(source -> source.topology.get())
                    .orElse(Topology.EMPTY);
        }
    }
}
