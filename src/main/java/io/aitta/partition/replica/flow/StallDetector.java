package io.aitta.partition.replica.flow;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.platform.health.Fault;
import io.aitta.topology.membership.Starvation;
import java.lang.management.ManagementFactory;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.apache.pekko.actor.typed.ActorSystem;

/**
 * Notices when this node's replicas wait for a disk that does not respond. It is the source of
 * {@link Fault.Kind#DISK_HUNG}: other nodes then elect new primaries. This node's replicas send no messages and get no
 * requests. Nothing is stopped: when the disk responds, they resume.
 *
 * <p>A stall is one group of writes to the journal that takes too long, or a call to the store whose thread has used
 * next to no CPU time for too long. So a script or command that computes for long is not a stall, and its partition
 * keeps its primary. The time that work waits behind other work does not count. A thread that computes for ever, or
 * waits elsewhere, is left to {@link StuckReplicas}.
 *
 * <p>Thread-safe.
 */
public final class StallDetector {
    /**
     * How long a disk may fail to respond before that counts as a stall. Other nodes learn of a stall at once, so they
     * have new primaries about 3 s after the disk has stopped responding.
     */
    public static final Duration LIMIT = Duration.ofMillis(2_500);

    private static final int CHECKS_PER_LIMIT = 20;

    /** A thread that has used this much CPU time is computing. A thread that only polls a lock or a disk uses less. */
    private static final long PROGRESS_CPU_NANOS = Duration.ofMillis(20).toNanos();

    /** A call to the store. Only the checking thread updates it. */
    private static final class Call {
        long progressedNanos;
        /** The thread's CPU time at its last progress; negative until it is first checked. */
        long cpuNanos = -1;

        Call(long begunNanos) {
            progressedNanos = begunNanos;
        }

        long waitedNanos(Thread thread, long nowNanos) {
            long used = ManagementFactory.getThreadMXBean().getThreadCpuTime(thread.getId());
            if (cpuNanos < 0) {
                cpuNanos = used;
            } else if (used - cpuNanos >= PROGRESS_CPU_NANOS) {
                cpuNanos = used;
                progressedNanos = nowNanos;
            }
            return nowNanos - progressedNanos;
        }
    }

    /**
     * @param reason a message for clients
     * @param blocksThreads whether a thread of the replicas waits. The node may then be unable to receive other nodes'
     *     responses
     */
    public record Stall(String reason, boolean blocksThreads) {}

    private final LongSupplier nanos;
    /** The replica threads that are currently in a store call. */
    private final Map<Thread, Call> inStore = new ConcurrentHashMap<>();

    private final StuckReplicas stuck = new StuckReplicas(TaskTime.Sample::of);
    private final List<Runnable> listeners = new CopyOnWriteArrayList<>();
    private volatile Optional<Stall> stall = Optional.empty();

    public StallDetector(LongSupplier nanos) {
        this.nanos = nanos;
    }

    /**
     * Starts checking the disks, until the actor system terminates.
     *
     * @param journalBusyNanos how long the journal has worked on its current group of writes; must not block
     * @param limit a task that takes longer than this is a stall
     * @param isStarved whether this node lacks CPU time, so that a task may be waiting for a CPU instead of the disk
     */
    public void start(
            NodeId self,
            ActorSystem<?> system,
            LongSupplier journalBusyNanos,
            Duration limit,
            BooleanSupplier isStarved) {
        var interval = limit.dividedBy(CHECKS_PER_LIMIT);
        system.scheduler()
                .scheduleWithFixedDelay(
                        interval,
                        interval,
                        () -> {
                            checkReplicas(self, interval);
                            var allowed = limit.multipliedBy(isStarved.getAsBoolean() ? Starvation.SLOWDOWN : 1);
                            publish(find(self, journalBusyNanos.getAsLong(), allowed));
                        },
                        system.executionContext());
    }

    /** Looks for stuck replicas. Each call counts as {@code interval}, however much time has passed. */
    public void checkReplicas(NodeId self, Duration interval) {
        if (stuck.check(self, interval)) {
            listeners.forEach(Runnable::run);
        }
    }

    public StuckReplicas stuck() {
        return stuck;
    }

    /** The current stall; empty if the disks respond. */
    public Optional<Stall> stall() {
        return stall;
    }

    /** Whether a disk of this node hangs. */
    public boolean isStalled() {
        return stall.isPresent();
    }

    /** Whether a disk hangs, or this node's replica of the partition is stuck. */
    public boolean isStalled(PartitionId partition) {
        return isStalled() || stuck.contains(partition);
    }

    /**
     * A hung disk takes precedence over a stuck replica. The disk is then the likely cause, so the replica's request
     * must not be quarantined.
     */
    public Optional<Fault> fault() {
        return stall.map(present -> new Fault(Fault.Kind.DISK_HUNG, present.reason()))
                .or(stuck::fault);
    }

    /** @param listener called when the {@link #fault} may have changed; must not block */
    public void onChange(Runnable listener) {
        listeners.add(listener);
    }

    /** Makes a call to the store on a thread of the replicas. Such calls must not be nested. */
    public <T> T watch(Supplier<T> call) {
        inStore.put(Thread.currentThread(), new Call(nanos.getAsLong()));
        try {
            return call.get();
        } finally {
            inStore.remove(Thread.currentThread());
            stuck.onProgress();
        }
    }

    Optional<Stall> find(NodeId self, long journalBusyNanos, Duration limit) {
        long now = nanos.getAsLong();
        boolean isStore = inStore.entrySet().stream()
                        .mapToLong(call -> call.getValue().waitedNanos(call.getKey(), now))
                        .max()
                        .orElse(0)
                > limit.toNanos();
        if (!isStore && journalBusyNanos <= limit.toNanos()) {
            return Optional.empty();
        }
        String reason = "the " + (isStore ? "store" : "journal") + " of node " + self
                + " has not responded for more than " + limit.toMillis() + " ms; its disk may hang";
        return Optional.of(new Stall(reason, isStore));
    }

    public void publish(Optional<Stall> found) {
        if (!found.equals(stall)) {
            stall = found;
            listeners.forEach(Runnable::run);
        }
    }
}
