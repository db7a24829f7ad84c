package io.aitta.node;

import io.aitta.common.NodeId;
import io.aitta.orchestrator.ClusterFile;
import io.aitta.orchestrator.Inviter;
import io.aitta.orchestrator.PortProbe;
import io.aitta.orchestrator.RememberedAddresses;
import io.aitta.orchestrator.TopologyView;
import io.aitta.orchestrator.UserConfirmer;
import io.aitta.partition.replica.host.CriticalActors;
import io.aitta.partition.replica.host.ReplicaEntities;
import io.aitta.partition.transport.PeerConnections;
import io.aitta.platform.config.BindFailures;
import io.aitta.platform.config.HealthSettings;
import io.aitta.platform.config.Settings;
import io.aitta.platform.health.ClusterEventListener;
import io.aitta.platform.health.FsyncProbe;
import io.aitta.platform.health.HealthMonitor;
import io.aitta.platform.internals.ArteryConnections;
import io.aitta.platform.internals.LenientFailureDetector;
import io.aitta.platform.security.Security;
import io.aitta.topology.Regions;
import io.aitta.topology.membership.IncomingCalls;
import io.aitta.topology.membership.KnownCluster;
import java.io.IOException;
import java.util.Map;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.Props;
import org.apache.pekko.cluster.MemberStatus;
import org.apache.pekko.cluster.typed.Cluster;
import org.apache.pekko.cluster.typed.Down;

/**
 * The part of a node that connects it with other nodes: the cluster port and the replication port, and what the node knows
 * of the topology and of the others' health. Joining is left to the {@link ControlPlane}.
 */
record ClusterLink(
        ActorSystem<Void> system,
        PeerConnections peers,
        HealthMonitor monitor,
        ReplicaEntities entities,
        ClusterFile file,
        TopologyView view,
        TopologyPlacements placements,
        RememberedAddresses addresses,
        PortProbe probe,
        IncomingCalls incomingCalls,
        UserConfirmer users) {
    private static final String SOURCE_HOST = "pekko.remote.artery.advanced.tcp.outbound-client-hostname";

    static ClusterLink open(NodeBase base) {
        var node = base.settings().node();
        var config = base.settings().config();
        var directory = base.directory();
        var file = base.opened(new ClusterFile(directory.path()));
        var probe = new PortProbe(NodeSystem.requireKnownHost(node.host()), config.getString(SOURCE_HOST));
        var peers = base.opened(peerConnections(base.settings(), base.security()));
        base.lifecycle().onAbort(peers::close);
        var system = NodeSystem.start(
                base.storage().journal().overrides().withFallback(config),
                node,
                base.self(),
                peers.port(),
                base.security().nodeTls());
        base.lifecycle().started(system);

        var view = TopologyView.start(system, file);
        ClusterPort.open(
                system,
                NodeSystem.bindHost(config, node),
                portOf(system),
                base.security().nodeTls(),
                () -> view.current().nodes().size());
        // Apply the cluster's settings before the replicas start. Otherwise the replicas would trim their binlogs by
        // the retention in the configuration file, which the cluster's value may override.
        base.opened(view.subscribe(topology -> base.live().setClusterValues(topology.settings())));
        var addresses = RememberedAddresses.load(base.self(), node, portOf(system), view.current(), file);
        var monitor = monitorHealth(base, system);
        base.opened(view.subscribe(topology -> monitor.setDistant(new Regions(topology).distantNodes())));
        var incomingCalls = new IncomingCalls(
                base.self(),
                IncomingCalls.Identity.of(
                        base.startupState().hasFixedPort(), !node.id().isEmpty()),
                file.knownCluster().map(KnownCluster::clusterId).orElse(""),
                view::current,
                () -> monitor.members().size(),
                base.resources().clock()::nanos);
        var placements = new TopologyPlacements(
                view::current,
                view::onDisk,
                directory.identity().incarnation(),
                file.knownCluster(),
                Rebuild.lastIn(directory.path()).map(Rebuild::terms).orElse(Map.of()));
        var entities = new ReplicaEntities(system, base.self(), monitor);
        var users = new UserConfirmer(
                view, base.security().maxUserStaleness(), base.resources().clock()::nanos);
        base.opened(view.subscribe(users::onTopology));
        var link = new ClusterLink(
                system, peers, monitor, entities, file, view, placements, addresses, probe, incomingCalls, users);
        link.listenForCalls();
        return link;
    }

    /** The cluster port. */
    int port() {
        return portOf(system);
    }

    boolean hasJoined() {
        return Cluster.get(system).selfMember().status() == MemberStatus.up();
    }

    /** Leaves the cluster without waiting for the other members. */
    void markSelfDown() {
        var cluster = Cluster.get(system);
        cluster.manager().tell(new Down(cluster.selfMember().address()));
    }

    private static int portOf(ActorSystem<?> system) {
        return (Integer) Cluster.get(system).selfMember().address().port().get();
    }

    /**
     * Starts to track whether an existing cluster expects this node ({@link IncomingCalls}). A new node must listen for
     * a while before it may bootstrap a cluster, so this runs early, and the remaining startup counts toward that time.
     */
    private void listenForCalls() {
        peers.onRejected(greeting -> {
            if (greeting.getClusterVersion() > 0) {
                incomingCalls.dialed(
                        new NodeId(greeting.getFromNode()), greeting.getHost(), new NodeId(greeting.getToNode()));
            }
        });
        NodeSystem.spawn(
                system,
                Inviter.create(
                        new Inviter.Parts(monitor.self(), view::current, addresses.forgotten(), probe, incomingCalls)),
                Inviter.NAME);
    }

    private static HealthMonitor monitorHealth(NodeBase base, ActorSystem<Void> system) {
        var probe = base.opened(new FsyncProbe(base.storage().journalDisk()));
        var started = new HealthMonitor(
                base.self(),
                Cluster.get(system).selfMember().uniqueAddress().longUid(),
                new HealthMonitor.Disks(
                        base.resources().stalls()::fault,
                        probe::millis,
                        base.live().follow(now -> HealthSettings.read(now).slowFsync())),
                ArteryConnections.start(system)::reopen,
                base.resources().clock()::nanos);
        LenientFailureDetector.setGracePeriods(system, started::gracePeriodOf);
        CriticalActors.start(system, ClusterEventListener.create(started), "aitta-cluster-watch", Props.empty());
        return started;
    }

    /** Opens the replication port, using the addresses configured for Pekko remoting. */
    private static PeerConnections peerConnections(Settings settings, Security security) {
        var config = settings.config();
        var node = settings.node();
        String bound = NodeSystem.bindHost(config, node);
        try {
            return new PeerConnections(
                    bound, node.replicationPort(), config.getString(SOURCE_HOST), security.nodeTls());
        } catch (IOException failure) {
            throw BindFailures.explained(bound, node.replicationPort(), "--replication-port", failure);
        }
    }
}
