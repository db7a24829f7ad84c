package io.aitta.partition;

import io.aitta.core.NodeId;
import io.aitta.core.PartitionId;
import io.aitta.core.Sizes;
import io.aitta.core.replication.Input;
import io.aitta.core.replication.PeerMessage;
import io.aitta.partition.peer.Bundle;
import io.aitta.partition.peer.Bundle.Letter;
import io.aitta.partition.peer.NodeDirectory;
import io.aitta.partition.peer.PeerConnections;
import io.aitta.store.DiskRoom;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.BiConsumer;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.AbstractBehavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.Receive;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Sends the messages of this node's replicas to other nodes. All messages that wait for the same node are sent as one, so the
 * cost hardly grows with the number of partitions. A message is delivered at most once, which is all that the replication
 * protocol needs. Messages from other nodes go directly to the replicas' logs.
 */
public final class PeerMail extends AbstractBehavior<PeerMail.Command> {
    /** The actor's name under the user guardian. */
    public static final String NAME = "peer-mail";

    private static final Logger LOG = LoggerFactory.getLogger(PeerMail.class);

    public sealed interface Command {}

    /** A message of a local replica to another node. */
    record Post(PartitionId partition, NodeId to, PeerMessage message) implements Command {}

    /** A node may have been connected to this one, or disconnected. */
    private record Connected(NodeId node) implements Command {}

    /** Sends the gathered messages. It arrives after all messages that were in the mailbox before. */
    private enum Flush implements Command {
        INSTANCE
    }

    /** The free space on this node's disks. Sent once a second. */
    public record OwnDisks(DiskRoom room) implements Command {}

    private final NodeId self;
    private final LocalReplicas replicas;
    private final NodeDirectory directory;
    private final BiConsumer<NodeId, Bundle> network;
    private final Map<NodeId, List<Letter>> outbox = new HashMap<>();
    private boolean flushing;

    public static Behavior<Command> create(
            NodeId self, LocalReplicas replicas, NodeDirectory directory, PeerConnections connections) {
        return Behaviors.setup(context -> {
            var mail = context.getSelf();
            connections.receive(bundle -> receive(bundle, self, replicas), node -> mail.tell(new Connected(node)));
            return new PeerMail(context, self, replicas, directory, connections::send);
        });
    }

    /** @param network sends a message to another node, or loses it */
    static Behavior<Command> create(
            NodeId self, LocalReplicas replicas, NodeDirectory directory, BiConsumer<NodeId, Bundle> network) {
        return Behaviors.setup(context -> new PeerMail(context, self, replicas, directory, network));
    }

    private PeerMail(
            ActorContext<Command> context,
            NodeId self,
            LocalReplicas replicas,
            NodeDirectory directory,
            BiConsumer<NodeId, Bundle> network) {
        super(context);
        this.self = self;
        this.replicas = replicas;
        this.directory = directory;
        this.network = network;
    }

    @Override
    public Receive<Command> createReceive() {
        return newReceiveBuilder()
                .onMessage(Post.class, this::onPost)
                .onMessage(Flush.class, flush -> onFlush())
                .onMessage(OwnDisks.class, this::onOwnDisks)
                .onMessage(Connected.class, this::onConnected)
                .build();
    }

    private Behavior<Command> onPost(Post post) {
        outbox.computeIfAbsent(post.to(), node -> new ArrayList<>()).add(new Letter(post.partition(), post.message()));
        if (!flushing) {
            flushing = true;
            getContext().getSelf().tell(Flush.INSTANCE);
        }
        return this;
    }

    private Behavior<Command> onFlush() {
        flushing = false;
        outbox.forEach(this::send);
        outbox.clear();
        return this;
    }

    private void send(NodeId node, List<Letter> letters) {
        var bundle = new ArrayList<Letter>();
        long bytes = 0;
        for (var letter : letters) {
            long size = letter.size();
            if (!bundle.isEmpty() && bytes + size > Sizes.MESSAGE) {
                network.accept(node, bundle(node, bundle));
                bundle.clear();
                bytes = 0;
            }
            bundle.add(letter);
            bytes += size;
        }
        network.accept(node, bundle(node, bundle));
    }

    private Bundle bundle(NodeId to, List<Letter> letters) {
        return new Bundle(
                self, to, replicas.clock().ownMillis(), replicas.disks().of(self), List.copyOf(letters));
    }

    /** Gives messages of another node to the replicas of this one. Any thread may call this. */
    static void receive(Bundle bundle, NodeId self, LocalReplicas replicas) {
        if (!bundle.to().equals(self)) {
            LOG.warn("Messages from {} for {} arrived at {}", bundle.from(), bundle.to(), self);
            return;
        }
        replicas.clock().heard(bundle.from(), bundle.sentMillis());
        replicas.disks().heard(bundle.from(), bundle.room());
        for (var letter : bundle.letters()) {
            var replica = replicas.get(letter.partition());
            if (replica != null) {
                replica.decide(new Input.Receive(bundle.from(), letter.message()));
            }
        }
    }

    private Behavior<Command> onConnected(Connected connected) {
        replicas.tellReachability(connected.node(), directory.isReachable(connected.node()));
        return this;
    }

    /** Tells the other nodes that there is little disk space, even if no replica has a message for them. */
    private Behavior<Command> onOwnDisks(OwnDisks disks) {
        boolean isOrWasLittle =
                disks.room() != DiskRoom.ENOUGH || replicas.disks().of(self) != DiskRoom.ENOUGH;
        replicas.disks().heard(self, disks.room());
        if (isOrWasLittle) {
            for (var node : directory.nodes()) {
                if (!node.equals(self)) {
                    network.accept(node, bundle(node, List.of()));
                }
            }
        }
        return this;
    }
}
