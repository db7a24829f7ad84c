package io.aitta.topology.membership;

import static io.aitta.sim.World.MILLI;

import io.aitta.common.NodeId;
import io.aitta.topology.Regions;
import io.aitta.topology.membership.DowningRule.Liveness;
import io.aitta.topology.membership.DowningRule.Suspicion;
import io.aitta.topology.membership.JoinerWorld.Run;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * A model of Pekko Cluster, with the real {@link DowningRule}. As in Pekko, an unreachable member stays until it is
 * downed, no node becomes a full member meanwhile, and a restarted node cannot join while its former process is listed.
 */
record PekkoModel(JoinerWorld world) {
    private static final long REMOVE_AFTER_MILLIS = 30_000;
    private static final long STRANDED_AFTER = 30_000 * MILLI;

    void begin(Run run) {
        if (run.members.isEmpty()) {
            run.members = new ArrayList<>(List.of(run));
            run.isUp = true;
        }
    }

    void admit(Run member, Run run) {
        String own = run.machine.cluster();
        // The member may have restarted since it responded.
        boolean fits = own.isEmpty() || own.equals(member.machine.cluster());
        if (!run.isAlive() || !run.members.isEmpty() || member.members.isEmpty() || !fits) {
            return;
        }
        var former = member.members.stream().filter(other -> other.machine == run.machine);
        former.findAny().ifPresentOrElse(other -> other.isSuperseded = true, () -> {
            member.members.add(run);
            run.members = member.members;
        });
    }

    /** What Pekko, {@code Downing} and {@code FaultHandler} do on one member. */
    void step(Run run) {
        var reached = reachedBy(run);
        var lost =
                run.members.stream().filter(other -> !reached.contains(other)).toList();
        run.suspicions.keySet().retainAll(lost);
        lost.forEach(other -> suspect(run, other));
        if (lost.stream().allMatch(other -> other.isSuperseded || isDowned(other, run, reached))) {
            var remaining = lost.isEmpty() ? run.members : new ArrayList<>(reached);
            reached.forEach(member -> {
                member.members = remaining;
                member.isUp = true;
            });
        }
        if (reached.stream().anyMatch(member -> member.isUp)) {
            run.accompaniedAt = world.now();
        }
        if (!run.isRemoved && (isOutranked(run) || world.now() - run.accompaniedAt > STRANDED_AFTER)) {
            run.isRemoved = true;
            world.after(1_000 * MILLI, run, () -> world.restart(run.machine));
        }
    }

    /** The members that a member can reach, including itself; the oldest first. */
    List<Run> reachedBy(Run run) {
        return run.members.stream()
                .filter(other -> world.reaches(run, other) && other.members == run.members)
                .filter(other -> other == run || world.now() >= Math.max(run.suspectedUntil, other.suspectedUntil))
                .toList();
    }

    private void suspect(Run run, Run lost) {
        var sign = !world.areLinked(run.machine, lost.machine)
                ? Liveness.SILENT
                : lost.isAlive() ? Liveness.ALIVE : Liveness.EXITED;
        boolean isStarved = run.starvation.isStarved() && world.bug != JoinerBug.STARVED_NODES_JUDGE;
        run.suspicions.merge(
                lost, Suspicion.of(sign), (before, first) -> before.after(JoinerWorld.STEP / MILLI, sign, isStarved));
    }

    private boolean isDowned(Run lost, Run run, List<Run> reached) {
        var here = new HashSet<>(nodesOf(reached));
        world.runs().stream().filter(other -> hasLink(run, other)).forEach(other -> here.add(other.machine.id));
        var full = nodesOf(run.members.stream().filter(member -> member.isUp).toList());
        boolean isBlocking = reached.stream().anyMatch(member -> !member.isUp) || !reached.contains(run.members.get(0));
        return run.isUp
                && DowningRule.hasQuorum(here, full, run.machine.topology)
                && DowningRule.reasonToRemove(run.suspicions.get(lost), isBlocking, REMOVE_AFTER_MILLIS)
                        .isPresent();
    }

    /** Whether two processes have replication connections: a node of the same cluster introduces itself to members. */
    boolean hasLink(Run run, Run other) {
        return world.reaches(run, other)
                && (other.members == run.members && !run.members.isEmpty()
                        || other.machine.cluster().equals(run.machine.cluster())
                                && !(run.members.isEmpty() && other.members.isEmpty()));
    }

    /** As {@code Evidence.removal}. Only nodes of which one lists the other exchange heartbeats. */
    private boolean isOutranked(Run run) {
        return world.runs().stream()
                .filter(other -> other.isUp && !other.members.contains(run) && hasLink(run, other))
                .filter(other -> nodesOf(run.members).contains(other.machine.id)
                        || nodesOf(other.members).contains(run.machine.id))
                .anyMatch(other -> {
                    Set<NodeId> own = nodesOf(reachedBy(run));
                    Set<NodeId> theirs = nodesOf(reachedBy(other));
                    boolean excludes = run.isUp && !run.members.contains(other);
                    if (!excludes && 2 * counting(own, run) <= counting(nodesOf(run.members), run)) {
                        return true;
                    }
                    return theirs.size() != own.size()
                            ? theirs.size() > own.size()
                            : !excludes || Collections.min(theirs).compareTo(Collections.min(own)) < 0;
                });
    }

    private static long counting(Set<NodeId> nodes, Run run) {
        Set<NodeId> distant = new Regions(run.machine.topology).distantNodes();
        return nodes.stream().filter(node -> !distant.contains(node)).count();
    }

    static Set<NodeId> nodesOf(List<Run> runs) {
        return runs.stream().map(run -> run.machine.id).collect(Collectors.toSet());
    }
}
