package io.aitta.partition.replica.flow;

import com.google.common.hash.Funnels;
import com.google.common.hash.Hashing;
import com.google.protobuf.MessageLite;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.kv.space.RequestWatch;
import io.aitta.platform.health.Fault;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.RedisRequest;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Function;
import java.util.function.LongSupplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Finds the replicas whose actors do not finish a message, because of an endless loop or a deadlock. It is the part of
 * {@link StallDetector} that is the source of {@link Fault.Kind#REPLICA_STUCK}. All nodes treat such a replica like one
 * whose disk hangs, so the other voters elect a primary. The node's other replicas keep voting, so a bug that blocks all
 * replicas of one partition stops no other partition. If the thread continues after all, so does the replica.
 *
 * <p>The fault has the fingerprint of the request that the thread runs. While the fault lasts, that request is
 * <em>quarantined</em>: every replica of the partition rejects it, whether a lane or a client has sent it again. The next
 * primary learns the fingerprint from the same heartbeat that makes it start an election. Thread-safe.
 */
public final class StuckReplicas {
    private static final Logger LOG = LoggerFactory.getLogger(StuckReplicas.class);

    /** How many execution time limits a task may take, because a request may be evaluated twice for one entry. */
    private static final int LIMITS_PER_TASK = 2;

    /** For work that has no time limit, such as encoding or applying an entry of the maximum size. */
    private static final long MARGIN_NANOS = Duration.ofSeconds(10).toNanos();

    /** The work of a thread since it has begun a message, or last made {@linkplain #onProgress progress}. */
    private static final class Task {
        final PartitionId partition;
        final LongSupplier limitNanos;
        final long firstLimitNanos;
        volatile long earnedNanos;
        volatile @Nullable MessageLite request;
        volatile boolean hasEnded;

        /** Null until the first check, which few tasks live to see. Guarded by the {@link StuckReplicas}. */
        @Nullable
        TaskTime time;

        Task(PartitionId partition, LongSupplier limitNanos) {
            this.partition = partition;
            this.limitNanos = limitNanos;
            this.firstLimitNanos = limitNanos.getAsLong();
        }

        long allowedNanos() {
            // An operator may have raised or lowered the limit while the task has run.
            return LIMITS_PER_TASK * (Math.max(firstLimitNanos, limitNanos.getAsLong()) + earnedNanos) + MARGIN_NANOS;
        }
    }

    /** @param sinceNanos the value of {@link #checkedNanos} when the task was found to be stuck */
    private record Finding(Task task, Fault.StuckReplica replica, long sinceNanos) {}

    private final Function<Thread, TaskTime.Sample> sampler;
    private final Map<Thread, Task> tasks = new ConcurrentHashMap<>();

    /** Oldest first. Each has a thread of the replicas' dispatcher, so there are at most a few hundred. */
    private final List<Finding> findings = new CopyOnWriteArrayList<>();

    /** The sum of the intervals of all checks: a clock that stands still while the process is paused. */
    private volatile long checkedNanos;

    private volatile Optional<Fault> fault = Optional.empty();
    private volatile Set<Fault.StuckReplica> quarantine = Set.of();

    StuckReplicas(Function<Thread, TaskTime.Sample> sampler) {
        this.sampler = sampler;
    }

    // ---- the replicas' threads ----------------------------------------------------------------------------------

    /**
     * Handles one message of a replica's actor, or runs a coordinator's waiting attempt. Calls must not be nested.
     *
     * @param limitNanos the execution time limit
     */
    public void watch(PartitionId partition, LongSupplier limitNanos, Runnable handler) {
        tasks.put(Thread.currentThread(), new Task(partition, limitNanos));
        try {
            handler.run();
        } finally {
            var last = tasks.remove(Thread.currentThread());
            if (last != null) {
                last.hasEnded = true;
            }
        }
    }

    /** Restarts the calling thread's time. One message may apply any number of entries, or serve many slow reads. */
    void onProgress() {
        tasks.computeIfPresent(Thread.currentThread(), (thread, task) -> {
            task.hasEnded = true;
            return new Task(task.partition, task.limitNanos);
        });
    }

    /** The watch for the requests of a partition. Outside of {@link #watch}, it only enforces the quarantine. */
    public RequestWatch requestsOf(PartitionId partition) {
        return new RequestWatch() {
            @Override
            public boolean tryBegin(MessageLite request) {
                if (isQuarantined(partition, request)) {
                    return false;
                }
                setRequest(request);
                return true;
            }

            @Override
            public void onEarned(long nanos) {
                var task = tasks.get(Thread.currentThread());
                if (task != null && nanos > task.earnedNanos) {
                    task.earnedNanos = nanos;
                }
            }

            @Override
            public void end() {
                setRequest(null);
            }
        };
    }

    private void setRequest(@Nullable MessageLite request) {
        var task = tasks.get(Thread.currentThread());
        if (task != null) {
            task.request = request;
        }
    }

    // ---- the quarantine -----------------------------------------------------------------------------------------

    /** Sets the stuck replicas of all nodes, whose requests must not run. */
    public void quarantine(Set<Fault.StuckReplica> inCluster) {
        quarantine = Set.copyOf(inCluster);
    }

    private boolean isQuarantined(PartitionId partition, MessageLite request) {
        var all = quarantine;
        return !all.isEmpty()
                && all.stream().anyMatch(stuck -> stuck.partition().equals(partition))
                && all.contains(new Fault.StuckReplica(partition, fingerprintOf(request)));
    }

    /**
     * A hash that identifies a request across retries, so it leaves out the write session, the seed and the watched
     * keys. Nodes of different releases must compute the same value.
     */
    private static long fingerprintOf(MessageLite request) {
        MessageLite content = request;
        if (content instanceof Operation operation) {
            content = operation.hasRedis()
                    ? operation.getRedis()
                    : operation.toBuilder().clearSession().build();
        }
        if (content instanceof RedisRequest redis) {
            content =
                    redis.toBuilder().clearSeed().clearSeedHigh().clearWatched().build();
        }
        var hasher = Hashing.murmur3_128().newHasher();
        try {
            content.writeTo(Funnels.asOutputStream(hasher));
        } catch (IOException impossible) {
            throw new UncheckedIOException(impossible);
        }
        // Never 0, which stands for no request.
        return hasher.hash().asLong() | 1;
    }

    // ---- the findings -------------------------------------------------------------------------------------------

    /** Whether this node's replica is stuck. Turns false as soon as its thread continues. */
    public boolean contains(PartitionId partition) {
        return !findings.isEmpty()
                && findings.stream().anyMatch(found -> !found.task.hasEnded && found.task.partition.equals(partition));
    }

    /** For how long the oldest stuck replica has been reported; 0 if there is none. */
    public long reportedNanos() {
        return findings.stream()
                .findFirst()
                .map(oldest -> checkedNanos - oldest.sinceNanos())
                .orElse(0L);
    }

    Optional<Fault> fault() {
        return fault;
    }

    /**
     * Samples the busy threads, and returns whether the {@link #fault} has changed.
     *
     * @param interval the period of the caller's timer, not the time that has really passed
     */
    synchronized boolean check(NodeId self, Duration interval) {
        checkedNanos += interval.toNanos();
        findings.removeIf(found -> found.task().hasEnded);
        var known = findings.stream().map(Finding::task).collect(Collectors.toCollection(HashSet::new));
        tasks.forEach((thread, task) -> {
            var sample = sampler.apply(thread);
            var time = task.time == null ? TaskTime.from(sample) : task.time.after(interval.toNanos(), sample);
            task.time = time;
            if (time.exceeds(task.allowedNanos()) && known.add(task)) {
                report(thread, task);
            }
        });
        var before = fault;
        var replicas = findings.stream().map(Finding::replica).toList();
        fault = replicas.isEmpty() ? Optional.empty() : Optional.of(Fault.ofStuck(self, replicas));
        return !fault.equals(before);
    }

    private void report(Thread thread, Task task) {
        var request = task.request;
        var replica = new Fault.StuckReplica(task.partition, request == null ? 0 : fingerprintOf(request));
        findings.add(new Finding(task, replica, checkedNanos));
        var stack = new Throwable("the stack of thread " + thread.getName());
        stack.setStackTrace(thread.getStackTrace());
        LOG.error(
                "The replica of {} is stuck: its thread has made no progress for {} s. Unless a disk hangs, this is a"
                        + " bug: restart the node, and report this stack",
                task.partition,
                Duration.ofNanos(task.allowedNanos()).toSeconds(),
                stack);
    }
}
