package io.aitta.redis.pubsub;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.common.PartitionId;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.partition.replica.PublicationHandler;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.record.v1.Broadcast;
import io.aitta.proto.record.v1.PartitionPublished;
import io.aitta.proto.record.v1.Publication;
import io.aitta.proto.record.v1.Published;
import io.aitta.raft.Command;
import io.aitta.raft.Entry;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Delivers the pub/sub messages of scripts and transactions, which are part of their log entries, exactly once and in
 * log order. After the commit, the primary broadcasts the messages, and then broadcasts a confirmation that they were
 * delivered. The other replicas keep the messages until that confirmation arrives. If one of these replicas becomes
 * primary before then, it broadcasts the messages again, and each node drops the duplicates. If it cannot,
 * because they are too old or too many, it announces that, and each node that lacks them disconnects its subscribers.
 * Thread-safe.
 */
public final class CommittedMessages implements PublicationHandler, Publisher, Broadcaster.Listener {
    /**
     * How long an unconfirmed message may still be sent again. This is longer than a failover. After a longer outage,
     * the message would reach clients that were not subscribed when it was published.
     */
    private static final long KEEP_MILLIS = 60_000;

    /**
     * The memory limit for unconfirmed messages. It equals the limit of the broadcaster's queue, so that a secondary
     * can keep everything that a primary may have queued, and send it after a failover.
     */
    private static final long MAX_KEPT_BYTES = Broadcaster.MAX_QUEUED_BYTES;

    private static final int MESSAGE_OVERHEAD_BYTES = 128;
    private static final long WAIT_SECONDS = 5;

    private final Broadcaster broadcaster;
    private final SubscriberCounts subscribers;
    private final NodeClock clock;
    private final Predicate<PartitionId> isDropped;
    private final long startedNanos;
    private final Map<PartitionId, Partition> partitions = new ConcurrentHashMap<>();
    private final AtomicLong keptBytes = new AtomicLong();

    /** @param writtenNanos when the entry was written, by this node's monotonic clock */
    private record Retained(Published published, long writtenNanos) {
        long heapBytes() {
            return published.getSerializedSize() + (long) MESSAGE_OVERHEAD_BYTES * published.getMessagesCount();
        }
    }

    /** @param isDropped whether a partition's table was dropped */
    public CommittedMessages(
            Broadcaster broadcaster, SubscriberCounts subscribers, NodeClock clock, Predicate<PartitionId> isDropped) {
        this.broadcaster = broadcaster;
        this.subscribers = subscribers;
        this.clock = clock;
        this.isDropped = isDropped;
        startedNanos = clock.nanos();
    }

    /** The heap that unconfirmed messages take, in bytes. */
    long keptBytes() {
        return keptBytes.get();
    }

    @Override
    public int subscribersOf(String table, Publication message) {
        return subscribers.count(table, message);
    }

    @Override
    public void applied(PartitionId id, Entry entry, boolean isPrimary) {
        if (entry.command() instanceof Command.Data data) {
            var effects = EffectsCodec.decodePublished(data.batch());
            if (effects.hasPublished()) {
                // Read the timestamp once, so that a later step of the time does not age the messages.
                long ageMillis = Math.max(0, clock.millis() - effects.getTimestampMillis());
                long writtenNanos = clock.nanos() - TimeUnit.MILLISECONDS.toNanos(ageMillis);
                partition(id).keep(new Retained(effects.getPublished(), writtenNanos), isPrimary);
            }
        }
        // A new primary applies the empty entry that begins its term, and so sends what its predecessor left
        // unconfirmed.
        var partition = isPrimary ? partitions.get(id) : null;
        if (partition == null) {
            return;
        }
        if (broadcaster.hasJoined()) {
            partition.sendKept();
        } else {
            partition.sendOnceJoined();
        }
    }

    @Override
    public CompletableFuture<?> delivered(PartitionId id, long publishedIn) {
        return publishedIn == 0
                ? CompletableFuture.completedFuture(null)
                : partition(id).awaitDelivery(publishedIn);
    }

    @Override
    public int receive(Broadcast message) {
        if (message.hasCommitted()) {
            var committed = message.getCommitted();
            partition(PartitionId.parse(committed.getPartition())).deliver(committed);
        } else if (message.hasDelivered()) {
            var delivered = message.getDelivered();
            partition(PartitionId.parse(delivered.getPartition()))
                    .confirm(delivered.getPublished().getSequence())
                    .forEach(waiter -> waiter.complete(null));
        }
        return 0;
    }

    private Partition partition(PartitionId id) {
        if (!partitions.containsKey(id)) {
            for (var dropped : partitions.keySet().stream().filter(isDropped).toList()) {
                partitions.computeIfPresent(dropped, (same, partition) -> {
                    partition.forgetWhile(kept -> true);
                    return null;
                });
            }
        }
        return partitions.computeIfAbsent(id, Partition::new);
    }

    /**
     * Whether messages are too old to be sent again. That includes all messages from before this process started: a
     * replica that restarts applies old entries again, and cannot know whether their messages were delivered.
     */
    private boolean isOutdated(Retained kept) {
        return kept.writtenNanos() - startedNanos < 0
                || clock.nanos() - kept.writtenNanos() > TimeUnit.MILLISECONDS.toNanos(KEEP_MILLIS);
    }

    private final class Partition {
        private final PartitionId id;
        /**
         * Messages of entries that the local replica has applied, which this node has not broadcast and whose delivery
         * is not confirmed. Oldest first.
         */
        @GuardedBy("this")
        private final ArrayDeque<Retained> kept = new ArrayDeque<>();

        @GuardedBy("this")
        private final TreeMap<Long, CompletableFuture<Void>> waiters = new TreeMap<>();
        /** The highest {@code Published.sequence} whose delivery a primary has confirmed. */
        @GuardedBy("this")
        private long confirmed;
        /**
         * The highest {@code Published.sequence} that was delivered to this node's subscribers, for dropping
         * duplicates. Confined to the broadcaster's listener.
         */
        private long received;

        /** The newest unconfirmed entry that was dropped from {@link #kept}, without its messages; null if there is none. */
        @GuardedBy("this")
        private @Nullable Retained abandoned;

        @GuardedBy("this")
        private boolean awaitsJoin;

        Partition(PartitionId id) {
            this.id = id;
        }

        synchronized void keep(Retained entry, boolean isPrimary) {
            if (entry.published().getSequence() > confirmed) {
                if (!isPrimary) {
                    abandonWhile(oldest -> isOutdated(oldest) || keptBytes.get() > MAX_KEPT_BYTES);
                }
                kept.add(entry);
                keptBytes.addAndGet(entry.heapBytes());
            }
        }

        synchronized void forgetWhile(Predicate<Retained> condition) {
            while (!kept.isEmpty() && condition.test(kept.peek())) {
                keptBytes.addAndGet(-kept.remove().heapBytes());
            }
        }

        private synchronized void abandonWhile(Predicate<Retained> condition) {
            while (!kept.isEmpty() && condition.test(kept.peek())) {
                var entry = kept.remove();
                keptBytes.addAndGet(-entry.heapBytes());
                abandoned = new Retained(withoutMessages(entry.published()), entry.writtenNanos());
            }
        }

        /** A replica can become primary before its node has joined the cluster, and knows whom to send to. */
        synchronized void sendOnceJoined() {
            if (!awaitsJoin) {
                awaitsJoin = true;
                broadcaster.joined().thenRun(this::sendKept);
            }
        }

        synchronized void sendKept() {
            abandonWhile(CommittedMessages.this::isOutdated);
            if (abandoned != null && abandoned.published().getSequence() > confirmed) {
                long ageMillis = TimeUnit.NANOSECONDS.toMillis(clock.nanos() - abandoned.writtenNanos());
                send(named(abandoned.published()).setAbandonedAgeMillis(ageMillis));
            }
            abandoned = null;
            kept.forEach(entry -> send(named(entry.published())));
            forgetWhile(entry -> true);
        }

        private PartitionPublished.Builder named(Published published) {
            return PartitionPublished.newBuilder().setPartition(id.encoded()).setPublished(published);
        }

        private static Published withoutMessages(Published published) {
            return Published.newBuilder().setSequence(published.getSequence()).build();
        }

        /** If this node is cut off, the messages stay unconfirmed, and the next primary sends them. */
        private void send(PartitionPublished.Builder messages) {
            var committed = Broadcast.newBuilder().setCommitted(messages);
            var delivered = Broadcast.newBuilder()
                    .setDelivered(named(withoutMessages(messages.getPublished())))
                    .build();
            broadcaster.send(committed.build()).thenRun(() -> broadcaster.send(delivered));
        }

        void deliver(PartitionPublished committed) {
            var published = committed.getPublished();
            if (published.getSequence() > received) {
                received = published.getSequence();
                // Messages from before this process started had no subscribers here.
                long uptimeMillis = TimeUnit.NANOSECONDS.toMillis(clock.nanos() - startedNanos);
                if (committed.hasAbandonedAgeMillis() && committed.getAbandonedAgeMillis() <= uptimeMillis) {
                    broadcaster.reportGap();
                }
                published
                        .getMessagesList()
                        .forEach(message -> broadcaster.deliverHere(Broadcast.newBuilder()
                                .setTable(id.table())
                                .setPublication(message)
                                .build()));
            }
        }

        /**
         * Records that all messages up to a sequence number were delivered. Returns the futures that were waiting for
         * this, which the caller must complete outside the lock.
         */
        synchronized List<CompletableFuture<Void>> confirm(long sequence) {
            confirmed = Math.max(confirmed, sequence);
            long upTo = confirmed;
            forgetWhile(entry -> entry.published().getSequence() <= upTo);
            var due = waiters.headMap(confirmed, true);
            var all = new ArrayList<>(due.values());
            due.clear();
            return all;
        }

        synchronized CompletableFuture<Void> awaitDelivery(long sequence) {
            if (sequence <= confirmed) {
                return CompletableFuture.completedFuture(null);
            }
            while (!waiters.isEmpty() && waiters.firstEntry().getValue().isDone()) {
                waiters.pollFirstEntry();
            }
            return waiters.computeIfAbsent(
                    sequence,
                    same -> new CompletableFuture<Void>().completeOnTimeout(null, WAIT_SECONDS, TimeUnit.SECONDS));
        }
    }
}
