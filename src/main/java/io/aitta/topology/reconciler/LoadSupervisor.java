package io.aitta.topology.reconciler;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.proto.record.v1.LoadCommand;
import io.aitta.topology.LoadInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.TopologyCommand.AbortSwitch;
import io.aitta.topology.TopologyCommand.CancelLoad;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;

/**
 * The orchestrator's owner of all loads: it ends a load's pause of a table when the load's command cannot, because the command or its
 * node has died. The nodes send a heartbeat for the requests that they get from a command, so any client of the API is supervised.
 *
 * <p>Safety does not depend on these timeouts. An abort or a cancellation is a change of the topology, after which {@code LoadRules}
 * rejects every switch that relies on the withdrawn seals. A cancelled merge cannot be resumed, because the table takes writes again.
 *
 * <p>The timers are in memory, and restart with a new orchestrator. They count only the time in which heartbeats could have arrived,
 * so a pause or an isolation of the orchestrator does not cancel a live merge. Not thread-safe.
 */
public final class LoadSupervisor {
    private static final long SECOND = 1_000_000_000L;

    /**
     * @param switchNanos one attempt to switch is aborted after this time. The load can then still be finished
     * @param mergeNanos a merge is cancelled after this time without a request
     * @param stalledNanos a load is cancelled when it has paused its table for this long in total since its last progress
     * @param abandonedNanos a load that does not pause its table is cancelled after this time without a request
     */
    public record Timeouts(long switchNanos, long mergeNanos, long stalledNanos, long abandonedNanos) {
        /** An attempt has 10 s for its seals, and then needs one change of the topology. */
        private static final long SWITCH_NANOS = 15 * SECOND;

        /** Twice the time for which a command repeats a failing request. */
        private static final long STALLED_NANOS = 10 * 60 * SECOND;

        /** Long enough to resume a restore on the next day. */
        private static final long ABANDONED_NANOS = 24 * 3_600 * SECOND;

        public static Timeouts withMergeTimeout(long mergeNanos) {
            return new Timeouts(SWITCH_NANOS, mergeNanos, STALLED_NANOS, ABANDONED_NANOS);
        }
    }

    /** A gap between two ticks counts as at most this fraction of the merge timeout, because the orchestrator may have been paused. */
    private static final int MIN_TICKS = 20;

    private static final class Timers {
        long silentNanos;
        long stalledNanos;

        /** The attempt that {@link #switchingNanos} measures; 0 if there is none. */
        long switchEpoch;

        long switchingNanos;
    }

    private final Timeouts timeouts;

    /** By the generation of the load. */
    private Map<Long, Timers> timers = Map.of();

    private long lastTickNanos;

    public LoadSupervisor(Timeouts timeouts) {
        this.timeouts = timeouts;
    }

    /** @param command a command with a heartbeat */
    public void onHeartbeat(Topology topology, LoadCommand command) {
        LoadInfo alive = topology.load(command.getTable())
                .filter(load -> load.generation() == command.getGeneration())
                .orElse(null);
        if (alive == null) {
            return;
        }
        for (LoadInfo load : topology.loads()) {
            Timers ofLoad = timers.get(load.generation());
            if (ofLoad == null) {
                continue;
            }
            boolean isSame = load.generation() == alive.generation();
            // A restore begins the loads of all its tables, and may take days to reach the last one.
            if (isSame || !load.isMerge() && load.source().equals(alive.source())) {
                ofLoad.silentNanos = 0;
            }
            if (isSame && command.getHeartbeat().getHasProgressed()) {
                ofLoad.stalledNanos = 0;
            }
        }
    }

    /**
     * Advances the timers, and returns the commands that are due. They are returned again until the topology reflects them. Must be
     * called many times within the shortest timeout.
     *
     * @param up the nodes that can be reached now
     * @param nowNanos a monotonic clock
     */
    public List<TopologyCommand> tick(Topology topology, Set<NodeId> up, long nowNanos) {
        long elapsedNanos = Math.min(nowNanos - lastTickNanos, timeouts.mergeNanos / MIN_TICKS);
        lastTickNanos = nowNanos;
        var before = timers;
        timers = new HashMap<>();
        if (topology.loads().isEmpty() || !hasMajority(topology, up)) {
            return List.of();
        }
        var due = new ArrayList<TopologyCommand>();
        for (LoadInfo load : topology.loads()) {
            Timers known = before.get(load.generation());
            Timers ofLoad = Objects.requireNonNullElseGet(known, Timers::new);
            timers.put(load.generation(), ofLoad);
            advance(ofLoad, load, known == null ? 0 : elapsedNanos);
            commandFor(load, ofLoad).ifPresent(due::add);
        }
        return Collections.unmodifiableList(due);
    }

    private static boolean hasMajority(Topology topology, Set<NodeId> up) {
        List<NodeId> voters = topology.partition(PartitionId.META).orElseThrow().voters();
        return 2 * voters.stream().filter(up::contains).count() > voters.size();
    }

    private static void advance(Timers timers, LoadInfo load, long nanos) {
        timers.switchingNanos = load.switchEpoch() == timers.switchEpoch ? timers.switchingNanos + nanos : 0;
        timers.switchEpoch = load.switchEpoch();
        timers.silentNanos += nanos;
        timers.stalledNanos += load.pausesTable() ? nanos : 0;
    }

    private Optional<TopologyCommand> commandFor(LoadInfo load, Timers ofLoad) {
        long maxSilentNanos = load.isMerge() ? timeouts.mergeNanos : timeouts.abandonedNanos;
        if (ofLoad.silentNanos >= maxSilentNanos) {
            return cancel(load, "its command has sent no request for " + seconds(maxSilentNanos));
        } else if (ofLoad.stalledNanos >= timeouts.stalledNanos) {
            return cancel(load, "it has paused the table for " + seconds(timeouts.stalledNanos) + " without progress");
        } else if (load.isSwitching() && ofLoad.switchingNanos >= timeouts.switchNanos) {
            return Optional.of(new AbortSwitch(
                    load.name(), load.switchEpoch(), "it was not completed within " + seconds(timeouts.switchNanos)));
        }
        return Optional.empty();
    }

    private static Optional<TopologyCommand> cancel(LoadInfo load, String why) {
        return Optional.of(new CancelLoad(load.generation(), why));
    }

    private static String seconds(long nanos) {
        return nanos / SECOND + " s";
    }
}
