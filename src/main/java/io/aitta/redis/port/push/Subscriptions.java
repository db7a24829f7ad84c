package io.aitta.redis.port.push;

import static java.util.Objects.requireNonNull;

import com.google.common.collect.Iterables;
import com.google.protobuf.ByteString;
import io.aitta.common.NumberedDatabases;
import io.aitta.platform.security.Role;
import io.aitta.proto.record.v1.Publication;
import io.aitta.proto.record.v1.Subscriber;
import io.aitta.redis.commands.ReservedChannels;
import io.aitta.redis.port.push.Subscription.Kind;
import io.aitta.redis.pubsub.SubscriberCounts;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * The subscriptions of this node's clients. As in Redis, channels are independent of databases. But each message has the
 * table of its publisher, and only reaches clients that may read its channel in that table.
 *
 * <p>Thread-safe, but only a client's own connection may change its subscriptions.
 */
public final class Subscriptions {
    /** The table name to pass for a message that every client may receive. No real table has this name. */
    public static final String NO_TABLE = "";

    private final Map<Kind, Map<ByteString, Set<Subscription>>> byName = new EnumMap<>(Kind.class);
    private final AtomicInteger toKeyspace = new AtomicInteger();
    /** The cluster-wide subscriber counts; empty on the Sentinel port, whose subscribers PUBLISH must not count. */
    private final Optional<SubscriberCounts> counts;

    public Subscriptions(SubscriberCounts counts) {
        this(Optional.of(counts));
    }

    public static Subscriptions ofSentinelPort() {
        return new Subscriptions(Optional.empty());
    }

    private Subscriptions(Optional<SubscriberCounts> counts) {
        this.counts = counts;
        for (var kind : Kind.values()) {
            byName.put(kind, new ConcurrentHashMap<>());
        }
    }

    private Map<ByteString, Set<Subscription>> ofKind(Kind kind) {
        return requireNonNull(byName.get(kind));
    }

    /** @param reader says which tables the client may read */
    public void add(Recipient client, Kind kind, ByteString name, Subscriber reader) {
        if (client.subscriptions(kind).containsKey(name)) {
            return;
        }
        var subscription = new Subscription(client, kind, name, reader);
        client.subscriptionMemory().require(subscription.heapBytes());
        client.subscriptions(kind).put(name, subscription);
        counts.ifPresent(all -> all.change(subscription.counted, 1));
        toKeyspace.addAndGet(subscription.mayMatch(KeyspaceEvents.CHANNEL_PREFIX) ? 1 : 0);
        ofKind(kind).compute(name, (same, others) -> {
            Set<Subscription> all = others == null ? ConcurrentHashMap.newKeySet(1) : others;
            all.add(subscription);
            return all;
        });
    }

    public void remove(Subscription subscription) {
        subscription.client.subscriptions(subscription.kind).remove(subscription.name);
        counts.ifPresent(all -> all.change(subscription.counted, -1));
        subscription.client.subscriptionMemory().add(-subscription.heapBytes());
        toKeyspace.addAndGet(subscription.mayMatch(KeyspaceEvents.CHANNEL_PREFIX) ? -1 : 0);
        ofKind(subscription.kind).computeIfPresent(subscription.name, (name, all) -> {
            all.remove(subscription);
            return all.isEmpty() ? null : all;
        });
    }

    /** Removes all subscriptions of a client, and drops their messages that are not written yet. */
    public void removeAll(Recipient client) {
        for (var kind : Kind.values()) {
            for (var subscription : List.copyOf(client.subscriptions(kind).values())) {
                remove(subscription);
                subscription.end();
            }
        }
    }

    /**
     * Completes when all connected nodes have this node's current subscriber counts, which PUBLISH in a script uses.
     */
    public CompletableFuture<?> counted() {
        return counts.isPresent() ? counts.get().announced() : CompletableFuture.completedFuture(null);
    }

    /** Whether any subscription may match a keyspace notification. */
    boolean wantsKeyspaceEvents() {
        return toKeyspace.get() > 0;
    }

    /**
     * Disconnects the clients that may get notifications of a table.
     *
     * @return the number of clients that were disconnected
     */
    int disconnectFromKeyspace(String table) {
        var prefixes = ReservedChannels.keyspacePrefixes(NumberedDatabases.labelOf(table));
        var clients = Stream.of(Kind.CHANNEL, Kind.PATTERN)
                .flatMap(kind -> ofKind(kind).values().stream())
                .flatMap(Set::stream)
                .filter(subscription ->
                        !subscription.client.keys(Role.READ_ONLY, table).isEmpty())
                .filter(subscription -> prefixes.stream().anyMatch(subscription::mayMatch))
                .map(subscription -> subscription.client)
                .distinct()
                .toList();
        clients.forEach(client -> client.outbox.disconnect());
        return clients.size();
    }

    /** Delivers a message to this node's subscribers, and returns the number of subscriptions that got it. */
    public int deliver(String table, Publication message) {
        return deliver(table, message, client -> true);
    }

    /** Delivers a message only to those subscribers that are in {@code audience}, and returns their number. */
    public int deliver(String table, Publication message, Predicate<Recipient> audience) {
        var receivers = toChannel(table, message);
        if (!message.getSharded()) {
            byte[] channel = message.getChannel().toByteArray();
            for (var ofPattern : ofKind(Kind.PATTERN).values()) {
                if (matches(table, ofPattern, message, channel)) {
                    receivers.addAll(readers(table, message, ofPattern));
                }
            }
        }
        receivers.removeIf(subscription -> !audience.test(subscription.client));
        receivers.forEach(subscription -> subscription.deliver(message));
        return receivers.size();
    }

    /**
     * Whether the pattern of these subscriptions matches a channel. Matching holds up the delivery of all other
     * messages, so if a pattern is too slow, its subscribers are disconnected and the result is false.
     */
    private static boolean matches(String table, Set<Subscription> ofPattern, Publication message, byte[] channel) {
        var any = Iterables.getFirst(ofPattern, null);
        try {
            return any != null
                    && requireNonNull(any.pattern).matches(channel, () -> {
                        throw new CancellationException();
                    });
        } catch (CancellationException tooSlow) {
            readers(table, message, ofPattern).forEach(subscription -> subscription.client.outbox.disconnect());
            return false;
        }
    }

    /** The channel or shard channel subscriptions that would get a message. Pattern subscriptions are left out. */
    public List<Subscription> toChannel(String table, Publication message) {
        var channels = ofKind(message.getSharded() ? Kind.SHARD : Kind.CHANNEL);
        return readers(table, message, channels.getOrDefault(message.getChannel(), Set.of()));
    }

    private static List<Subscription> readers(String table, Publication message, Set<Subscription> subscriptions) {
        var subject = ReservedChannels.subjectOf(message.getChannel(), message.getPayload());
        var readers = new ArrayList<>(subscriptions);
        readers.removeIf(
                subscription -> !table.equals(NO_TABLE) && !subscription.client.may(Role.READ_ONLY, table, subject));
        return readers;
    }

    /** The channels or patterns that have at least one subscriber in whose selected table the viewer may read them. */
    public Stream<ByteString> names(Kind kind, Subscriber viewer) {
        return ofKind(kind).entrySet().stream()
                .filter(named -> named.getValue().stream()
                        .anyMatch(other -> SubscriberCounts.mayRead(
                                viewer, other.client.table(), named.getKey(), ByteString.EMPTY)))
                .map(Map.Entry::getKey);
    }

    public int count(Kind kind) {
        return ofKind(kind).size();
    }
}
