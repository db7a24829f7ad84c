package io.aitta.redis.pubsub;

import io.aitta.api.ApiException;
import io.aitta.common.HeapShare;
import io.aitta.common.NodeId;
import io.aitta.partition.replica.host.CriticalActors;
import io.aitta.partition.transport.DataTransport;
import io.aitta.platform.health.ClusterHealth;
import io.aitta.proto.record.v1.Broadcast;
import io.aitta.proto.record.v1.BroadcastAck;
import io.aitta.proto.record.v1.BroadcastBatch;
import io.aitta.proto.record.v1.BroadcastBatchOrBuilder;
import io.aitta.proto.record.v1.DataMessage;
import io.aitta.proto.record.v1.RedisQuery;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RedisReply;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.MailboxSelector;
import org.apache.pekko.actor.typed.Props;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.TimerScheduler;
import org.jspecify.annotations.Nullable;

/**
 * Sends messages to all connected nodes, including this one, in order. Thread-safe.
 *
 * <p>A sender has one batch in flight, until each node has acknowledged it, has lost its connection or has timed out. A
 * batch is never sent again. Instead, each batch says how many publications were sent before it, so a node that has
 * missed some detects the gap. When such a node reconnects, it is sent a batch at once, even an empty one.
 */
public final class Broadcaster {
    static final long MAX_QUEUED_BYTES = HeapShare.PUB_SUB.bytes() * 3 / 8;

    private static final int MESSAGE_OVERHEAD_BYTES = 256;
    private static final int BATCH_BYTES = 256 << 10;
    /**
     * The capacity of the receiver's mailbox. Further batches are dropped, which the receiver detects as a gap. Senders
     * wait for acknowledgements, so the mailbox fills only if they have stopped waiting for this node.
     */
    private static final int MAILBOX_BATCHES = 64;

    private static final Duration ACK_TIMEOUT = Duration.ofSeconds(5);
    private static final Duration STATE_INTERVAL = Duration.ofSeconds(1);

    /** Gets the messages of all nodes, one at a time. Must not block. */
    public interface Listener {
        /** @return this listener's contribution to the sum that {@link #send} returns, such as a subscriber count */
        int receive(Broadcast message);

        /** This node has missed publications, for example while it was unreachable. */
        default void publicationsLost() {}

        /**
         * Another node is new, or may have missed messages from this node, so the listener should broadcast its
         * complete state. Called on a different thread than the other methods.
         */
        default void nodeNeedsState() {}

        /** This node's response to a query sent by {@link #ask}; empty if this listener does not respond to it. */
        default Optional<RedisReply> respond(RedisQuery query) {
            return Optional.empty();
        }
    }

    private record Batch(NodeId from, BroadcastBatch content) {}

    private sealed interface Command {}

    /**
     * @param total completes with the sum of the listeners' results on all nodes
     * @param responses the nodes' responses, if the message is a query; filled before {@code total} completes
     */
    private record Send(Broadcast message, CompletableFuture<Integer> total, List<RedisReply> responses)
            implements Command {}

    private record Ack(NodeId from, BroadcastAck content) implements Command {}

    private record ConnectionLost(NodeId node) implements Command {}

    private record CheckState() implements Command {}

    private enum Signal implements Command {
        HEALTH_CHANGED,
        TIMEOUT
    }

    private final NodeId self;
    private final ClusterHealth health;
    private final DataTransport network;
    private final ActorRef<Batch> receiver;
    private final ActorRef<Command> sender;
    private final AtomicLong queuedBytes = new AtomicLong();
    private final CompletableFuture<Void> joined = new CompletableFuture<>();
    private final List<Listener> listeners = new CopyOnWriteArrayList<>();

    /** @param dispatcher the configuration path of the dispatcher on which the listener runs */
    public Broadcaster(ActorSystem<?> system, DataTransport network, ClusterHealth health, String dispatcher) {
        this.self = network.self();
        this.network = network;
        this.health = health;
        sender = CriticalActors.start(
                system,
                Behaviors.<Command>withTimers(timers -> Behaviors.receiveMessage(new Sender(timers)::handle)),
                "broadcast-sender",
                Props.empty());
        receiver = CriticalActors.start(
                system,
                receiver(),
                "broadcast-receiver",
                MailboxSelector.bounded(MAILBOX_BATCHES).withDispatcherFromConfig(dispatcher));
    }

    /** Starts receiving messages. Listeners that must not miss a message have to be added before this call. */
    public void start() {
        network.listen(new DataTransport.Listener() {
            @Override
            public void receive(NodeId from, DataMessage message) {
                Broadcaster.this.receive(from, message);
            }

            @Override
            public void connectionLost(NodeId node) {
                sender.tell(new ConnectionLost(node));
            }
        });
        health.subscribe(() -> {
            checkJoined();
            sender.tell(Signal.HEALTH_CHANGED);
        });
        checkJoined();
        sender.tell(new CheckState());
    }

    private void receive(NodeId from, DataMessage message) {
        if (message.hasBroadcast()) {
            receiver.tell(new Batch(from, message.getBroadcast()));
        } else if (message.hasBroadcastAck()) {
            sender.tell(new Ack(from, message.getBroadcastAck()));
        }
    }

    private void transmit(NodeId to, DataMessage.Builder message) {
        if (to.equals(self)) {
            receive(self, message.build());
        } else {
            network.send(to, message.build());
        }
    }

    private void checkJoined() {
        if (health.of(self) == ClusterHealth.NodeState.UP) {
            joined.complete(null);
        }
    }

    /** Completes when this node is up in the cluster. Other nodes then send it their batches and await its acks. */
    public CompletableFuture<Void> joined() {
        return joined.copy();
    }

    public void listen(Listener listener) {
        listeners.add(listener);
    }

    /**
     * Passes a message to the listeners of this node only, and returns the sum of their results.
     * {@link CommittedMessages} uses this to deliver the publications that it has unpacked from a log entry's
     * broadcast.
     */
    int deliverHere(Broadcast message) {
        int sum = 0;
        for (var listener : listeners) {
            sum += listener.receive(message);
        }
        return sum;
    }

    /**
     * Call this before {@link #send}, unless the message belongs to a write that is already committed.
     *
     * @throws ApiException OVERLOADED if too much is waiting to be sent
     */
    public void requireCapacity() {
        if (queuedBytes.get() > MAX_QUEUED_BYTES) {
            throw ApiException.of(
                    ErrorReason.OVERLOADED, "messages are published faster than the nodes can deliver them");
        }
    }

    /** The heap that messages take while they wait to be sent, in bytes. */
    long queuedBytes() {
        return queuedBytes.get();
    }

    /**
     * Sends a message to all nodes.
     *
     * @return the sum of the listeners' results on all nodes. Never fails: nodes that do not respond are left out
     */
    public CompletableFuture<Integer> send(Broadcast message) {
        return enqueue(message, List.of()).total();
    }

    /**
     * Sends a query to all nodes.
     *
     * @return the responses, in no particular order. Never fails: nodes that do not respond are left out
     */
    public CompletableFuture<List<RedisReply>> ask(RedisQuery query) {
        var send = enqueue(Broadcast.newBuilder().setQuery(query).build(), new ArrayList<>());
        return send.total().thenApply(done -> send.responses());
    }

    private Send enqueue(Broadcast message, List<RedisReply> responses) {
        var send = new Send(message, new CompletableFuture<>(), responses);
        queuedBytes.addAndGet(bytesOf(send));
        sender.tell(send);
        return send;
    }

    private static boolean publishes(Broadcast message) {
        return message.hasPublication() || message.hasCommitted();
    }

    private static int bytesOf(Send send) {
        return send.message().getSerializedSize() + MESSAGE_OVERHEAD_BYTES;
    }

    private static long publicationsIn(BroadcastBatchOrBuilder batch) {
        return batch.getMessagesList().stream().filter(Broadcaster::publishes).count();
    }

    /**
     * What this node has received from one sender.
     *
     * @param process identifies the sender's process, and changes when its node restarts
     * @param sequence the sequence number of the last batch that was delivered
     * @param published the number of publications that the sender has sent to this process, up to and including that
     *     batch
     */
    private record Received(long process, long sequence, long published) {}

    private Behavior<Batch> receiver() {
        var received = new HashMap<NodeId, Received>();
        return Behaviors.receiveMessage(batch -> {
            received.compute(batch.from(), (node, last) -> deliver(node, batch.content(), last));
            return Behaviors.same();
        });
    }

    private Received deliver(NodeId from, BroadcastBatch batch, @Nullable Received known) {
        var last =
                known != null && known.process() == batch.getProcess() ? known : new Received(batch.getProcess(), 0, 0);
        if (batch.getSequence() <= last.sequence()) {
            // This batch is late: the sender timed out on it, and a later batch has overtaken it. The listeners were
            // told of the gap when the later batch arrived.
            return last;
        }
        if (batch.getPublished() > last.published()) {
            listeners.forEach(Listener::publicationsLost);
        }
        var ack = BroadcastAck.newBuilder().setProcess(batch.getProcess()).setSequence(batch.getSequence());
        for (var message : batch.getMessagesList()) {
            ack.addCounts(deliverHere(message));
            if (message.hasQuery()) {
                listeners.forEach(
                        listener -> listener.respond(message.getQuery()).ifPresent(ack::setResponse));
            }
        }
        transmit(from, DataMessage.newBuilder().setBroadcastAck(ack));
        return new Received(batch.getProcess(), batch.getSequence(), batch.getPublished() + publicationsIn(batch));
    }

    private final class Sender {
        private final TimerScheduler<Command> timers;
        private final ArrayDeque<Send> queue = new ArrayDeque<>();
        private final List<Send> inFlight = new ArrayList<>();
        private final List<BroadcastAck> acks = new ArrayList<>();
        private final Set<NodeId> awaited = new HashSet<>();
        /** The number of publications sent so far to each member, keyed by the member's process id. */
        private Map<Long, Long> published = Map.of();

        private long sequence;
        /**
         * Whether to send a batch even if the queue is empty, so that a node that may have missed publications detects
         * the gap.
         */
        private boolean owesBatch;

        /** The nodes that were sent a batch with publications, and have acknowledged neither it nor a later batch. */
        private final Set<NodeId> behind = new HashSet<>();

        /**
         * The nodes, with their process ids, that are known to have the listeners' state: they have acknowledged every
         * batch since {@link Listener#nodeNeedsState} was last called.
         */
        private final Map<NodeId, Long> informed = new HashMap<>();
        /** The receivers of the last batch that have not acknowledged it. */
        private final Set<NodeId> unacknowledged = new HashSet<>();

        Sender(TimerScheduler<Command> timers) {
            this.timers = timers;
        }

        Behavior<Command> handle(Command command) {
            switch (command) {
                case Send send -> queue.add(send);
                case Ack ack -> onAck(ack);
                case ConnectionLost lost ->
                    owesBatch |= awaited.remove(lost.node())
                            && inFlight.stream().anyMatch(send -> publishes(send.message()));
                case Signal.HEALTH_CHANGED -> {
                    awaited.removeIf(node -> !isAwaited(node));
                    checkState();
                }
                case CheckState _ -> {
                    checkState();
                    timers.startSingleTimer(command, STATE_INTERVAL);
                }
                case Signal.TIMEOUT -> awaited.clear();
            }
            if (command instanceof Signal) {
                owesBatch |= behind.stream().anyMatch(node -> isAwaited(node) && !awaited.contains(node));
            }
            if (awaited.isEmpty()) {
                complete();
                if (owesBatch || !queue.isEmpty()) {
                    sendNextBatch();
                }
            }
            return Behaviors.same();
        }

        private void checkState() {
            var receivers = receivers();
            informed.entrySet().retainAll(receivers.entrySet());
            receivers.keySet().removeIf(node -> !isAwaited(node));
            if (!informed.keySet().containsAll(receivers.keySet())) {
                informed.putAll(receivers);
                listeners.forEach(Listener::nodeNeedsState);
            }
        }

        private void onAck(Ack ack) {
            if (ack.content().getProcess() == network.process() && ack.content().getSequence() == sequence) {
                awaited.remove(ack.from());
                behind.remove(ack.from());
                unacknowledged.remove(ack.from());
                acks.add(ack.content());
            }
        }

        private boolean isAwaited(NodeId node) {
            return node.equals(self) || health.isConnected(node);
        }

        private void sendNextBatch() {
            for (int bytes = 0; bytes < BATCH_BYTES && !queue.isEmpty(); inFlight.add(queue.remove())) {
                // A query ends its batch, so that an acknowledgement carries only one response, which may be large.
                bytes += queue.peek().message().hasQuery() ? BATCH_BYTES : bytesOf(queue.peek());
            }
            var batch =
                    BroadcastBatch.newBuilder().setProcess(network.process()).setSequence(++sequence);
            inFlight.forEach(send -> batch.addMessages(send.message()));
            long publications = publicationsIn(batch);
            var before = published;
            published = new HashMap<>();
            acks.clear();
            owesBatch = false;
            var receivers = receivers();
            unacknowledged.addAll(receivers.keySet());
            behind.retainAll(receivers.keySet());
            receivers.forEach((node, process) -> {
                if (publications > 0) {
                    behind.add(node);
                }
                batch.setPublished(before.getOrDefault(process, 0L));
                published.put(process, batch.getPublished() + publications);
                if (isAwaited(node)) {
                    awaited.add(node);
                }
                transmit(node, DataMessage.newBuilder().setBroadcast(batch));
            });
            timers.startSingleTimer(Signal.TIMEOUT, ACK_TIMEOUT);
        }

        /**
         * The nodes to send to, each with the id of its newest process. A joining member is included, because it may
         * learn that it has joined, and accept subscribers, before this node learns that.
         */
        private Map<NodeId, Long> receivers() {
            var processes = new HashMap<NodeId, Long>();
            health.members().stream()
                    .sorted(Comparator.comparingInt(ClusterHealth.Member::rank))
                    .forEach(member -> processes.put(member.node(), member.process()));
            processes.put(self, network.process());
            return processes;
        }

        private void complete() {
            timers.cancel(Signal.TIMEOUT);
            informed.keySet().removeAll(unacknowledged);
            unacknowledged.clear();
            for (int i = 0; i < inFlight.size(); i++) {
                int total = 0;
                for (var ack : acks) {
                    total += ack.getCounts(i);
                    if (ack.hasResponse() && inFlight.get(i).message().hasQuery()) {
                        inFlight.get(i).responses().add(ack.getResponse());
                    }
                }
                queuedBytes.addAndGet(-bytesOf(inFlight.get(i)));
                inFlight.get(i).total().complete(total);
            }
            inFlight.clear();
        }
    }
}
