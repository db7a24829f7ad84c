package io.aitta.partition.replica;

import static io.aitta.sim.World.MILLI;

import com.google.common.collect.HashBasedTable;
import com.google.common.collect.Table;
import io.aitta.common.NodeId;
import io.aitta.common.SizeLimits;
import io.aitta.partition.transport.DataTransport;
import io.aitta.partition.transport.FakeTransport;
import io.aitta.partition.transport.MessageBatch;
import io.aitta.partition.transport.PeerCodec;
import io.aitta.partition.transport.PeerNetwork;
import io.aitta.platform.health.ClusterHealth;
import io.aitta.platform.health.ClusterHealth.NodeState;
import io.aitta.platform.health.HealthMonitor;
import io.aitta.proto.record.v1.DataMessage;
import io.aitta.raft.ReadProbe;
import io.aitta.sim.VirtualProcess;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Consumer;

/**
 * The links between the nodes of a {@link ShellWorld}, and a model of Pekko's membership. Each node's real {@link HealthMonitor}
 * draws its conclusions from the heartbeats that the links let through.
 */
final class ShellNetwork {
    private static final long HEARTBEAT = 20 * MILLI;
    private static final long DETECTION = 250 * MILLI;

    enum Port {
        CLUSTER,
        REPLICATION
    }

    /** What one direction between two nodes has in addition to its state in {@link ShellWorld#links}. */
    private final class Link {
        /** A node broadcasts in the order of an immutable set, which differs between JVMs. So links share no random numbers. */
        final Random random = new Random(world.random.nextLong());

        /** For how long the receiver has run without a heartbeat. */
        long silentNanos = DETECTION;

        /** The ports of the receiver that a firewall has closed to the sender. Also in the quiet phase. */
        final Set<Port> closed = EnumSet.noneOf(Port.class);

        /** Whether a cut has dropped a message, and the data connection has yet to break for it. */
        boolean owesReset;
    }

    /** The number of probes that all nodes have sent for their strong reads. */
    int probes;

    private final ShellWorld world;
    private final Table<NodeId, NodeId, Link> links = HashBasedTable.create();

    /** The id of each node's newest process. */
    private final Map<NodeId, Long> processes = new TreeMap<>();

    ShellNetwork(ShellWorld world) {
        this.world = world;
        world.ids().forEach(from -> world.ids().forEach(to -> links.put(from, to, new Link())));
        world.time.after(0, this::exchangeHeartbeats);
    }

    void isolate(NodeId victim, long nanos) {
        world.links.split(Set.of(victim), world.ids(), nanos);
    }

    private boolean isCut(NodeId from, NodeId to) {
        return links.get(from, to).closed.contains(Port.REPLICATION) || !world.isQuiet() && world.links.isCut(from, to);
    }

    /** Closes a port of {@code to} for the connections of {@code from}, until {@link #openPorts}. */
    void closePort(Port port, NodeId from, NodeId to) {
        links.get(from, to).closed.add(port);
    }

    void openPorts() {
        links.values().forEach(link -> link.closed.clear());
    }

    /** Pekko's heartbeats are requests and responses, and each direction has a connection of its own. */
    private boolean passesPekkoHeartbeats(NodeId node, NodeId observer) {
        var link = links.get(node, observer);
        return !link.closed.contains(Port.CLUSTER)
                && !links.get(observer, node).closed.contains(Port.CLUSTER)
                && (link.silentNanos < DETECTION || link.closed.contains(Port.REPLICATION));
    }

    /** A restarted process is a new member of the cluster. The others lose their connections to the old member first. */
    void restarts(NodeId node) {
        world.nodes().forEach(other -> other.process().ifPresent(process -> process.network.lose(node)));
    }

    private void exchangeHeartbeats() {
        var running = world.nodes().stream()
                .filter(ShellNode::isUp)
                .map(node -> node.process().orElseThrow().network)
                .toList();
        running.forEach(Endpoint::updateMembers);
        running.forEach(endpoint -> world.nodes().forEach(endpoint::listenTo));
        world.time.after(HEARTBEAT, this::exchangeHeartbeats);
    }

    /** The connections of one process. */
    final class Endpoint implements PeerNetwork {
        private final NodeId self;
        private final HealthMonitor health;
        private final FakeTransport data;

        // These take the place of the threads that read from the replication connections, and from the data
        // connections.
        private final Executor raftReader;
        private final Executor dataReader;

        private Consumer<MessageBatch> receiver;

        Endpoint(HealthMonitor health, VirtualProcess process) {
            this.self = health.self();
            this.health = health;
            raftReader = process.newThread();
            dataReader = process.newThread();
            data = new FakeTransport(self, health.process());
            data.network = this::sendData;
            processes.put(self, health.process());
            updateMembers();
        }

        @Override
        public DataTransport data() {
            return data;
        }

        @Override
        public void start(Consumer<MessageBatch> receiver) {
            this.receiver = receiver;
        }

        @Override
        public void holdBulkUntil(CompletableFuture<?> done) {}

        @Override
        public void send(NodeId to, MessageBatch batch) {
            probes += batch.probe() instanceof ReadProbe.Request ? 1 : 0;
            byte[] message = PeerCodec.encode(batch);
            if (message.length > SizeLimits.FRAME) {
                throw world.failed("a message of " + message.length + " bytes would be dropped");
            }
            deliver(to, there -> there.raftReader.execute(() -> there.receiver.accept(PeerCodec.decode(message))));
        }

        /** Connections are lost now and then, and small messages overtake large ones. */
        private void sendData(NodeId to, DataMessage message) {
            var random = links.get(self, to).random;
            if (message.hasResponse() && world.planted == ShellBug.RESPONSES_LOST && random.nextInt(100) == 0) {
                return;
            }
            // A world has only a few snapshots, and most of them should have to resume.
            int odds = message.getSnapshotResponse().hasChunk() ? 3 : message.hasSnapshotResponse() ? 15 : 300;
            if (!world.isQuiet() && random.nextInt(odds) == 0) {
                resetData(to);
                deliver(to, there -> there.resetData(self));
                return;
            }
            Runnable send =
                    () -> deliver(to, there -> there.dataReader.execute(() -> there.data.receive(self, message)));
            if (message.getRequest().hasWrite() || message.getSerializedSize() <= 64 << 10) {
                send.run();
            } else {
                world.time.after(random.nextLong(5 * MILLI), send);
            }
        }

        private void deliver(NodeId to, Consumer<Endpoint> arrive) {
            if (to.equals(self)) {
                arrive.accept(this);
                return;
            }
            var link = links.get(self, to);
            int jitter = link.random.nextInt(world.isQuiet() || link.random.nextInt(50) > 0 ? 500_000 : 60_000_000);
            world.links.sendInOrder(self, to, world.distanceNanos + 50_000 + jitter, () -> {
                if (isCut(self, to)) {
                    link.owesReset = true;
                } else {
                    world.node(to).process().ifPresent(process -> arrive.accept(process.network));
                }
            });
        }

        private void resetData(NodeId node) {
            dataReader.execute(() -> data.loseConnectionTo(node));
        }

        private void listenTo(ShellNode other) {
            var link = links.get(other.id, self);
            if (other.id.equals(self)) {
                health.tick();
            } else if (other.isUp() && !isCut(other.id, self)) {
                var sender = other.process().orElseThrow().health;
                link.silentNanos = 0;
                health.heard(other.id, sender.process(), sender.heartbeatFor(self));
                reportDrops(other, link);
            } else if (link.silentNanos < DETECTION) {
                link.silentNanos += HEARTBEAT;
                if (link.silentNanos >= DETECTION) {
                    lose(other.id);
                }
            }
        }

        /**
         * A real connection loses no message without breaking ({@link DataTransport}), and a lane relies on that to resend a
         * batch before its deadline. Safety must not, so a short cut stays unreported until the quiet phase.
         */
        private void reportDrops(ShellNode sender, Link link) {
            if (link.owesReset && world.isQuiet()) {
                link.owesReset = false;
                resetData(sender.id);
                sender.process().orElseThrow().network.resetData(self);
            }
        }

        private void lose(NodeId node) {
            health.lost(node);
            resetData(node);
        }

        /** The newest process of each node is a member, and is unreachable while it is silent. No member is ever downed. */
        private void updateMembers() {
            var members = new ArrayList<ClusterHealth.Member>();
            processes.forEach((node, process) -> {
                boolean responds = node.equals(self) || passesPekkoHeartbeats(node, self);
                var state = responds ? NodeState.UP : NodeState.UNREACHABLE;
                members.add(new ClusterHealth.Member(node, process, node.value(), 0, state, members.size(), true));
            });
            if (!members.equals(health.members())) {
                health.membersChanged(members);
            }
        }
    }
}
