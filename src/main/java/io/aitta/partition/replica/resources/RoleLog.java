package io.aitta.partition.replica.resources;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.common.PartitionId;
import io.aitta.raft.RoleChange;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Logs the role changes of a node's replicas, with their reasons.
 *
 * <p>Changes come in bursts, and a burst ends after a minute without a change. The first changes of a burst get a line
 * each. The others are counted by reason, and summarized at intervals that grow to a minute. So neither the failover of
 * thousands of partitions nor a replica that campaigns for hours floods the log. Thread-safe.
 */
public final class RoleLog {
    /** The interval at which {@link #tick} must be called. */
    public static final Duration TICK = Duration.ofSeconds(1);

    static final int LINES_PER_BURST = 100;
    /** Keeps one unstable partition from using all lines of a burst. */
    static final int LINES_PER_PARTITION = 12;

    private static final int TICKS_PER_MINUTE = 60;
    private static final int REASONS_PER_SUMMARY = 10;
    private static final Logger log = LoggerFactory.getLogger(RoleLog.class);

    private record Group(RoleChange.Kind kind, RoleChange.Cause cause) {}

    private record Tally(Group group, PartitionId example, long count) {
        Tally plus(Tally other) {
            return new Tally(group, example, count + other.count);
        }

        String text() {
            return count + " x " + verb(group.kind()) + because(group.kind(), group.cause()) + " (such as " + example
                    + ")";
        }
    }

    private final Consumer<String> out;

    /** The number of lines that each partition has got in this burst. */
    @GuardedBy("this")
    private final Map<PartitionId, Integer> lines = new HashMap<>();

    @GuardedBy("this")
    private int totalLines;

    /** The changes for the next summary. */
    @GuardedBy("this")
    private final Map<Group, Tally> pending = new LinkedHashMap<>();

    @GuardedBy("this")
    private int pendingTicks;

    @GuardedBy("this")
    private int ticksPerSummary = 1;

    @GuardedBy("this")
    private int quietTicks;

    public RoleLog() {
        this(log::info);
    }

    /** @param out gets the lines, instead of the log */
    public RoleLog(Consumer<String> out) {
        this.out = out;
    }

    public void add(PartitionId partition, RoleChange change) {
        if (takeLineOrCount(partition, change)) {
            out.accept(line(partition, change));
        } else if (log.isDebugEnabled()) {
            log.debug(line(partition, change));
        }
    }

    /** Returns true if the change gets a line of its own. Otherwise counts the change for the next summary. */
    private synchronized boolean takeLineOrCount(PartitionId partition, RoleChange change) {
        quietTicks = 0;
        if (totalLines < LINES_PER_BURST && lines.getOrDefault(partition, 0) < LINES_PER_PARTITION) {
            totalLines++;
            lines.merge(partition, 1, Integer::sum);
            return true;
        }
        var group = new Group(change.kind(), change.cause());
        pending.merge(group, new Tally(group, partition, 1), Tally::plus);
        return false;
    }

    public synchronized void tick() {
        if (!pending.isEmpty() && ++pendingTicks >= ticksPerSummary) {
            flush();
            ticksPerSummary = Math.min(2 * ticksPerSummary, TICKS_PER_MINUTE);
        }
        if (++quietTicks == TICKS_PER_MINUTE) {
            lines.clear();
            totalLines = 0;
            ticksPerSummary = 1;
        }
    }

    /** Logs the summary now, if any change is waiting for one. */
    public synchronized void flush() {
        if (pending.isEmpty()) {
            return;
        }
        long total = pending.values().stream().mapToLong(Tally::count).sum();
        String reasons = pending.values().stream()
                .sorted(Comparator.comparingLong(Tally::count).reversed())
                .limit(REASONS_PER_SUMMARY)
                .map(Tally::text)
                .collect(Collectors.joining("; "));
        out.accept(total + " more role changes in the last " + Math.max(1, pendingTicks) + " s: " + reasons);
        pending.clear();
        pendingTicks = 0;
    }

    private static String line(PartitionId partition, RoleChange change) {
        return "Replica " + partition + " " + verb(change.kind()) + " in term " + change.term()
                + because(change.kind(), change.cause());
    }

    private static String verb(RoleChange.Kind kind) {
        return switch (kind) {
            case CAMPAIGNS -> "campaigns";
            case WINS -> "wins the election";
            case WITHDRAWS -> "stops campaigning";
            case STEPS_DOWN -> "steps down";
        };
    }

    private static String because(RoleChange.Kind kind, RoleChange.Cause cause) {
        return (kind == RoleChange.Kind.WINS ? ", held because " : " because ") + cause.text();
    }
}
