package io.aitta.redis.pubsub;

import static java.util.Objects.requireNonNull;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.aitta.common.NodeId;
import io.aitta.platform.health.ClusterHealth;
import io.aitta.proto.record.v1.Broadcast;
import io.aitta.proto.record.v1.Publication;
import io.aitta.proto.record.v1.Subscriber;
import io.aitta.proto.record.v1.SubscriberChanges;
import io.aitta.redis.commands.Glob;
import io.aitta.redis.commands.ReservedChannels;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/**
 * How many Redis subscribers each node has for each channel and pattern. A script needs the result of PUBLISH while it
 * runs, and cannot wait for other nodes. So each node broadcasts every change of its counts, and broadcasts all its
 * counts when another node may have missed a change. The counts affect only the number that PUBLISH returns in a script
 * or transaction, never the delivery of a message. Thread-safe.
 */
public final class SubscriberCounts implements Broadcaster.Listener {
    private static final int ENTRY_BYTES = 320;

    private final NodeId self;
    private final Broadcaster broadcaster;
    private final ClusterHealth health;
    private final long maxBytes;
    private final Map<NodeId, Node> nodes = new ConcurrentHashMap<>();

    // The lock also keeps the announcements in order.
    @GuardedBy("this")
    private final Map<Subscriber, Integer> own = new HashMap<>();

    @GuardedBy("this")
    private CompletableFuture<?> announced = CompletableFuture.completedFuture(null);

    /** @param maxBytes the memory limit for the names of all nodes' channels and patterns */
    public SubscriberCounts(NodeId self, Broadcaster broadcaster, ClusterHealth health, long maxBytes) {
        this.self = self;
        this.broadcaster = broadcaster;
        this.health = health;
        this.maxBytes = maxBytes;
    }

    /** @param count 1 for a subscription that has begun on this node, -1 for one that has ended */
    public synchronized void change(Subscriber subscriber, int count) {
        own.merge(subscriber, count, SubscriberCounts::sumOrNull);
        announce(SubscriberChanges.newBuilder().addEntries(entry(subscriber, count)));
    }

    /** The heap that the names of all nodes' channels and patterns take, in bytes. */
    long usedBytes() {
        return nodes.values().stream().mapToLong(node -> node.bytes).sum();
    }

    /** Completes when all connected nodes have received this node's changes so far. Never fails. */
    public synchronized CompletableFuture<?> announced() {
        return announced;
    }

    @Override
    public synchronized void nodeNeedsState() {
        var all = SubscriberChanges.newBuilder().setIsComplete(true);
        own.forEach((subscriber, count) -> all.addEntries(entry(subscriber, count)));
        announce(all);
    }

    @GuardedBy("this")
    private void announce(SubscriberChanges.Builder changes) {
        announced = broadcaster.send(Broadcast.newBuilder()
                .setSubscribers(changes.setNode(self.value()))
                .build());
    }

    private static SubscriberChanges.Entry.Builder entry(Subscriber subscriber, int count) {
        return SubscriberChanges.Entry.newBuilder().setSubscriber(subscriber).setCount(count);
    }

    private static @Nullable Integer sumOrNull(int one, int other) {
        return one + other == 0 ? null : one + other;
    }

    @Override
    public int receive(Broadcast message) {
        if (message.hasSubscribers()) {
            var changes = message.getSubscribers();
            var from = new NodeId(changes.getNode());
            if (changes.getIsComplete()) {
                nodes.keySet().removeIf(node -> !isConnected(node) && health.of(node) == ClusterHealth.NodeState.DOWN);
            }
            var node = changes.getIsComplete() ? new Node() : nodes.getOrDefault(from, new Node());
            long available = maxBytes;
            for (var other : nodes.entrySet()) {
                available -= other.getKey().equals(from) ? 0 : other.getValue().bytes;
            }
            for (var entry : changes.getEntriesList()) {
                node.change(entry.getSubscriber(), entry.getCount(), available);
            }
            nodes.put(from, node);
        }
        return 0;
    }

    /** The number of subscriptions on connected nodes that would get a message which is published in a table. */
    int count(String table, Publication message) {
        int count = 0;
        for (var node : nodes.entrySet()) {
            count += isConnected(node.getKey()) ? node.getValue().count(table, message) : 0;
        }
        return count;
    }

    /** Whether a subscriber may receive a message that is published in a table. */
    public static boolean mayRead(Subscriber subscriber, String table, ByteString channel, ByteString payload) {
        if (subscriber.getReadsAllTables() || subscriber.getTablesList().contains(table)) {
            return true;
        }
        var subject = ReservedChannels.subjectOf(channel, payload);
        return subscriber.getPrefixesList().stream()
                .anyMatch(granted -> granted.getTable().equals(table) && subject.startsWith(granted.getPrefix()));
    }

    private boolean isConnected(NodeId node) {
        return node.equals(self) || health.isConnected(node);
    }

    /**
     * The subscriptions to one channel or pattern. Immutable.
     *
     * @param pattern null for a channel
     * @param subscribers the number of subscriptions for each set of permissions
     */
    private record Topic(@Nullable Glob pattern, Map<Subscriber, Integer> subscribers) {
        int readersOf(String table, Publication message) {
            int count = 0;
            for (var same : subscribers.entrySet()) {
                count +=
                        mayRead(same.getKey(), table, message.getChannel(), message.getPayload()) ? same.getValue() : 0;
            }
            return count;
        }

        /**
         * Whether the pattern matches. A pattern that is too slow to evaluate counts as no match, because its
         * subscribers are disconnected instead of getting the message.
         */
        boolean matches(byte[] channel) {
            try {
                return requireNonNull(pattern).matches(channel, () -> {
                    throw new CancellationException();
                });
            } catch (CancellationException tooSlow) {
                return false;
            }
        }
    }

    /** The subscriptions on one node. Modified only on the thread of the broadcaster's listener. */
    private static final class Node {
        private final Map<Subscriber.Kind, Map<ByteString, Topic>> topics = new EnumMap<>(Subscriber.Kind.class);
        private volatile long bytes;
        /** The number of subscriptions that are missing from {@link #topics} because the memory limit was reached. */
        private volatile int unlisted;

        Node() {
            for (var kind : List.of(Subscriber.Kind.CHANNEL, Subscriber.Kind.PATTERN, Subscriber.Kind.SHARD)) {
                topics.put(kind, new ConcurrentHashMap<>());
            }
        }

        private Map<ByteString, Topic> topicsOf(Subscriber.Kind kind) {
            return requireNonNull(topics.get(kind));
        }

        @SuppressWarnings("NonAtomicVolatileUpdate") // Only one thread writes.
        void change(Subscriber subscriber, int count, long maxBytes) {
            var named = topicsOf(subscriber.getKind());
            var name = subscriber.getName();
            boolean isPattern = subscriber.getKind() == Subscriber.Kind.PATTERN;
            long size = ENTRY_BYTES
                    + subscriber.getSerializedSize()
                    + (isPattern ? (long) Glob.HEAP_BYTES_PER_BYTE * name.size() : 0);
            var topic = named.get(name);
            var subscribers = new HashMap<Subscriber, Integer>(topic == null ? Map.of() : topic.subscribers());
            if (!subscribers.containsKey(subscriber) && (count < 0 || bytes + size > maxBytes)) {
                unlisted = Math.max(0, unlisted + count);
                return;
            }
            int before = subscribers.size();
            subscribers.merge(subscriber, count, SubscriberCounts::sumOrNull);
            bytes += size * (subscribers.size() - before);
            if (subscribers.isEmpty()) {
                named.remove(name);
            } else {
                var pattern = topic != null ? topic.pattern() : isPattern ? new Glob(name.toByteArray()) : null;
                named.put(name, new Topic(pattern, Map.copyOf(subscribers)));
            }
        }

        int count(String table, Publication message) {
            var channel = topicsOf(message.getSharded() ? Subscriber.Kind.SHARD : Subscriber.Kind.CHANNEL)
                    .get(message.getChannel());
            int count = channel == null ? 0 : channel.readersOf(table, message);
            if (!message.getSharded()) {
                byte[] name = message.getChannel().toByteArray();
                for (var pattern : topicsOf(Subscriber.Kind.PATTERN).values()) {
                    int readers = pattern.readersOf(table, message);
                    count += readers > 0 && pattern.matches(name) ? readers : 0;
                }
            }
            // Applications take 0 to mean that nobody is listening. An unlisted subscription might match, so report at
            // least 1 if there is any.
            return unlisted > 0 ? Math.max(1, count) : count;
        }
    }
}
