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
import io.aitta.proto.record.v1.MissedPublications;
import io.aitta.proto.record.v1.RedisQuery;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RedisReply;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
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

/**
 * Sends messages to all connected nodes, including this one, in order. Thread-safe.
 *
 * <p>A sender has one batch in flight, until each node has acknowledged it, has lost its connection or has timed out. A
 * batch is never sent again. Instead, each batch says how many publications were sent before it, so a node that has
 * missed some detects the gap. When such a node reconnects, it is sent a batch at once, even an empty one.
 *
 * <p>The sender may be gone by then. So a publication that a node has not acknowledged succeeds only when half of the nodes
 * know that, and each of them tells that node. {@link Gaps} is the receiver's side.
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

    /** Another node could not deliver publications. */
    private record PassOn(MissedPublications missed) implements Command {}

    private record CheckState() implements Command {}

    private enum Signal implements Command {
        HEALTH_CHANGED,
        BATCH_WANTED,
        TIMEOUT
    }

    /** @param total the sum of the listeners' results on the nodes that have acknowledged the message */
    private record Delivered(Send send, int total) {}

    private record Route(long senderProcess, NodeId receiver) {}

    private final NodeId self;
    private final ClusterHealth health;
    private final DataTransport network;
    private final ActorRef<Batch> receiver;
    private final ActorRef<Command> sender;
    private final Gaps gaps = new Gaps();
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
                gaps.lostContact(node);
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

    boolean hasJoined() {
        return joined.isDone();
    }

    /**
     * Call this before a publication is {@linkplain #send sent}. A node that has not joined knows no other nodes, and would
     * deliver the message only to itself.
     *
     * @throws ApiException STARTING if this node has not joined the cluster
     */
    public void requireJoined() {
        if (!hasJoined()) {
            throw ApiException.of(ErrorReason.STARTING, "this node is starting, and has not joined its cluster yet");
        }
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
     * @return the sum of the listeners' results on all nodes. Nodes that do not respond are left out. Only a
     *     publication can fail: with OUTCOME_UNKNOWN, if fewer than half of the nodes respond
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

    /** The nodes that count for a majority. That includes {@code present}, which this node may not know as a member yet. */
    private Set<NodeId> electorate(NodeId present) {
        var nodes = new HashSet<>(List.of(self, present));
        health.members().stream()
                .filter(member -> member.state() != ClusterHealth.NodeState.DOWN)
                .forEach(member -> nodes.add(member.node()));
        nodes.removeIf(health::isDistant);
        return nodes;
    }

    private Behavior<Batch> receiver() {
        return Behaviors.receiveMessage(batch -> {
            deliver(batch.from(), batch.content());
            return Behaviors.same();
        });
    }

    private void deliver(NodeId from, BroadcastBatch batch) {
        var arrival = gaps.arrived(from, batch, publicationsIn(batch), () -> electorate(from));
        if (arrival == Gaps.Arrival.LATE) {
            return;
        }
        boolean hasGap = arrival == Gaps.Arrival.AFTER_GAP;
        for (var missed : batch.getMissedList()) {
            if (missed.getReceiver().equals(self.value())) {
                hasGap |= missed.getReceiverProcess() == network.process() && gaps.reveals(missed);
            } else if (!from.equals(self) && missed.getSender().equals(from.value())) {
                // Only the sender's own counts, or two nodes would pass one count back and forth for ever.
                sender.tell(new PassOn(missed));
            }
        }
        if (hasGap) {
            reportGap();
        }
        if (batch.getWantsBatch()) {
            sender.tell(Signal.BATCH_WANTED);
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
    }

    /** Tells the listeners that this node may have missed publications. For the thread that calls the listeners. */
    void reportGap() {
        listeners.forEach(Listener::publicationsLost);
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

        /**
         * The publications that nodes have not acknowledged, of this node and of others. Every batch has them all. An entry
         * stays until its receiver acknowledges a batch with it, or that process is no longer a member.
         */
        private final Map<Route, MissedPublications> missed = new LinkedHashMap<>();

        /** The entries of {@link #missed} in the last batch. */
        private List<MissedPublications> told = List.of();

        /** If the last batch has publications: for each awaited node, its entry in {@link #missed} should it not respond. */
        private final List<MissedPublications> countsInFlight = new ArrayList<>();

        /** Publications that an awaited node has not acknowledged. The next batch tells the other nodes, and decides them. */
        private final List<Delivered> unsettled = new ArrayList<>();

        /**
         * The nodes, with their process ids, that are known to have the listeners' state: they have acknowledged every
         * batch since {@link Listener#nodeNeedsState} was last called.
         */
        private final Map<NodeId, Long> informed = new HashMap<>();
        /** The receivers of the last batch that have not acknowledged it. */
        private final Set<NodeId> unacknowledged = new HashSet<>();

        private final Set<NodeId> acknowledged = new HashSet<>();

        Sender(TimerScheduler<Command> timers) {
            this.timers = timers;
        }

        Behavior<Command> handle(Command command) {
            switch (command) {
                case Send send -> queue.add(send);
                case Ack ack -> onAck(ack);
                case ConnectionLost lost -> awaited.remove(lost.node());
                case PassOn passOn -> keep(passOn.missed());
                case Signal.BATCH_WANTED -> owesBatch = true;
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
            missed.values()
                    .removeIf(entry -> !Objects.equals(receivers.get(receiverOf(entry)), entry.getReceiverProcess()));
            receivers.keySet().stream().filter(node -> !isAwaited(node)).forEach(gaps::lostContact);
            receivers.keySet().removeIf(node -> !isAwaited(node));
            owesBatch |= receivers.keySet().stream().anyMatch(gaps::isOutOfContact)
                    || missed.keySet().stream().anyMatch(route -> isAwaited(route.receiver()));
            if (!informed.keySet().containsAll(receivers.keySet())) {
                informed.putAll(receivers);
                listeners.forEach(Listener::nodeNeedsState);
            }
        }

        private void keep(MissedPublications entry) {
            missed.put(new Route(entry.getSenderProcess(), receiverOf(entry)), entry);
        }

        private static NodeId receiverOf(MissedPublications entry) {
            return new NodeId(entry.getReceiver());
        }

        private void onAck(Ack ack) {
            if (ack.content().getProcess() == network.process() && ack.content().getSequence() == sequence) {
                awaited.remove(ack.from());
                missed.values().removeIf(entry -> receiverOf(entry).equals(ack.from()) && told.contains(entry));
                unacknowledged.remove(ack.from());
                acknowledged.add(ack.from());
                acks.add(ack.content());
                if (!unsettled.isEmpty() && isWitnessed()) {
                    settle();
                }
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
            acknowledged.clear();
            owesBatch = false;
            var receivers = receivers();
            unacknowledged.addAll(receivers.keySet());
            receivers.forEach((node, process) -> {
                long count = before.getOrDefault(process, 0L) + publications;
                published.put(process, count);
                if (isAwaited(node)) {
                    awaited.add(node);
                }
                if (publications > 0) {
                    var entry = MissedPublications.newBuilder()
                            .setSender(self.value())
                            .setSenderProcess(network.process())
                            .setReceiver(node.value())
                            .setReceiverProcess(process)
                            .setPublished(count)
                            .build();
                    if (awaited.contains(node)) {
                        countsInFlight.add(entry);
                    } else {
                        // This batch tells the others, so a node that is down costs no second round trip.
                        keep(entry);
                    }
                }
            });
            told = List.copyOf(missed.values());
            batch.addAllMissed(told);
            receivers.forEach((node, process) -> {
                batch.setPublished(before.getOrDefault(process, 0L)).setWantsBatch(gaps.isOutOfContact(node));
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
            settle();
            boolean mustTell = false;
            for (var count : countsInFlight) {
                if (unacknowledged.contains(receiverOf(count))) {
                    keep(count);
                    mustTell = true;
                }
            }
            countsInFlight.clear();
            for (int i = 0; i < inFlight.size(); i++) {
                var send = inFlight.get(i);
                int total = 0;
                for (var ack : acks) {
                    total += ack.getCounts(i);
                    if (ack.hasResponse() && send.message().hasQuery()) {
                        send.responses().add(ack.getResponse());
                    }
                }
                if (publishes(send.message())) {
                    unsettled.add(new Delivered(send, total));
                } else {
                    queuedBytes.addAndGet(-bytesOf(send));
                    send.total().complete(total);
                }
            }
            inFlight.clear();
            if (mustTell) {
                owesBatch = true;
            } else {
                settle();
            }
            unacknowledged.clear();
        }

        /** Whether the last batch has reached so many nodes that any node that has missed a publication will learn of it. */
        private boolean isWitnessed() {
            if (unacknowledged.isEmpty()) {
                return true;
            }
            return Gaps.isHalf(acknowledged, electorate(self));
        }

        /** Completes the publications whose gaps the last batch has told. */
        private void settle() {
            boolean isWitnessed = unsettled.isEmpty() || isWitnessed();
            for (var delivered : unsettled) {
                queuedBytes.addAndGet(-bytesOf(delivered.send()));
                if (isWitnessed) {
                    delivered.send().total().complete(delivered.total());
                } else {
                    delivered.send().total().completeExceptionally(cutOff());
                }
            }
            unsettled.clear();
        }

        private ApiException cutOff() {
            return ApiException.outcomeUnknown(
                    "node " + self + " reaches fewer than half of the nodes, so most subscribers have not got the"
                            + " message; publish it through another node",
                    false);
        }
    }
}
