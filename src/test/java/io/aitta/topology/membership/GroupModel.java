package io.aitta.topology.membership;

import static io.aitta.sim.World.MILLI;

import com.google.protobuf.Message;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.raft.GroupStatus;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Membership;
import io.aitta.raft.Term;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.membership.JoinerWorld.Run;
import io.aitta.topology.membership.Machine.Log;
import io.aitta.topology.reconciler.ClusterUsage;
import io.aitta.topology.reconciler.MoveSteps;
import io.aitta.topology.reconciler.PartitionReport;
import io.aitta.topology.reconciler.Reconciler;
import io.aitta.topology.reconciler.ReplicaCommand;
import io.aitta.topology.reconciler.SplitSettings;
import io.aitta.topology.rules.Decision;
import io.aitta.topology.rules.RejoinRules;
import io.aitta.topology.rules.TopologyState;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;

/**
 * The Raft groups of a {@link JoinerWorld}, as a coarse model, and their orchestrators with the real {@link Reconciler},
 * planner and rules. In each step, a primary appends one write, and most replicas that it reaches catch up. A move takes
 * several steps, and only two run at a time, so a fault finds the partitions in different states.
 */
final class GroupModel {
    private static final long SECOND = 1_000 * MILLI;
    private static final Reconciler.Settings SETTINGS =
            new Reconciler.Settings(2, 2, 2, 60 * SECOND, 0, 20 * SECOND, 60 * SECOND, true, SplitSettings.MANUAL);

    /** When each partition last acknowledged a write, by cluster. */
    private final Map<String, Map<PartitionId, Long>> acknowledgedAt = new HashMap<>();

    private final JoinerWorld world;

    GroupModel(JoinerWorld world) {
        this.world = world;
    }

    boolean hasAcknowledged(String cluster, PartitionId partition, long since) {
        return acknowledgedAt.getOrDefault(cluster, Map.of()).getOrDefault(partition, -1L) >= since;
    }

    // ---- Raft ---------------------------------------------------------------------------------------------------

    void step(Run run) {
        run.leads.keySet().retainAll(run.machine.logs.keySet());
        if (run.isVoting()) {
            run.machine.logs.forEach((partition, log) -> {
                if (run.leads.containsKey(partition)) {
                    write(run, partition, false);
                } else if (log.members.isVoter(run.machine.id)) {
                    stand(run, partition);
                }
            });
        }
    }

    private static Log logOf(Run run, PartitionId partition) {
        return run.machine.logs.get(partition);
    }

    /** The members of a replica's group that exchange messages with it, including itself. */
    private List<Run> peersOf(Run run, PartitionId partition) {
        Membership members = logOf(run, partition).members;
        return world.runs().stream()
                .filter(other -> members.contains(other.machine.id) && logOf(other, partition) != null)
                .filter(other -> other.isVoting() && world.reaches(run, other))
                .filter(other -> other.machine.cluster().equals(run.machine.cluster()))
                .toList();
    }

    private static boolean isMajority(List<Run> runs, Membership members) {
        return runs.stream().filter(run -> members.isVoter(run.machine.id)).count() >= members.majority();
    }

    private void stand(Run run, PartitionId partition) {
        Log log = logOf(run, partition);
        var peers = peersOf(run, partition);
        if (peers.stream().anyMatch(peer -> peer.leads.containsKey(partition))) {
            return;
        }
        var granting = peers.stream()
                .filter(peer -> !logOf(peer, partition).isAheadOf(log))
                .filter(peer -> !logOf(peer, partition).members.equals(Membership.NONE))
                .toList();
        if (isMajority(granting, log.members)) {
            Term term = Collections.max(peers.stream()
                            .map(peer -> logOf(peer, partition).term)
                            .toList())
                    .next();
            granting.forEach(peer -> logOf(peer, partition).term = term);
            run.leads.put(partition, false);
        }
    }

    /** Appends an entry on the primary, unless it must step down. Returns whether the entry was committed. */
    private boolean write(Run run, PartitionId partition, boolean reachesAll) {
        Log log = logOf(run, partition);
        var peers = peersOf(run, partition);
        if (!isMajority(peers, log.members)
                || peers.stream().anyMatch(peer -> logOf(peer, partition).term.isNewerThan(log.term))) {
            run.leads.remove(partition);
            return false;
        }
        log.append();
        var reached = peers.stream()
                .filter(peer -> peer == run || reachesAll || world.random.nextInt(5) > 0)
                .toList();
        for (Run peer : reached) {
            logOf(peer, partition).copy(log);
            if (peer != run) {
                peer.leads.remove(partition);
            }
        }
        boolean isCommitted = isMajority(reached, log.members);
        if (isCommitted) {
            run.leads.put(partition, true);
            reached.stream()
                    .filter(peer -> log.members.isVoter(peer.machine.id))
                    .forEach(peer -> world.promise.acknowledged(peer, partition));
            acknowledgedAt
                    .computeIfAbsent(run.machine.cluster(), any -> new HashMap<>())
                    .put(partition, world.now());
        }
        return isCommitted;
    }

    // ---- the orchestrator ---------------------------------------------------------------------------------------

    /** Runs the orchestrator, if it is on this node and can read {@code _meta}. */
    void orchestrate(Run run) {
        if (load(run).isEmpty()) {
            run.reconciler = null;
            return;
        }
        run.reconciler = run.reconciler == null ? new Reconciler(SETTINGS) : run.reconciler;
        membersOf(run).forEach(member -> register(run, member.machine));
        Topology topology = run.machine.topology;
        var reports = new TreeMap<PartitionId, PartitionReport>();
        for (Run member : membersOf(run)) {
            member.leads.keySet().stream()
                    .filter(partition -> logOf(member, partition) != null)
                    .forEach(partition -> reports.merge(
                            partition,
                            report(member, partition),
                            (one, other) -> one.term().isNewerThan(other.term()) ? one : other));
        }
        var actions = run.reconciler.decide(
                topology, upFor(run), Set.of(), ClusterUsage.UNKNOWN, reports, world.now(), world.now() / MILLI);
        change(run, actions.writes());
        actions.commands()
                .forEach(command -> membersOf(run).stream()
                        .filter(member -> member.machine.id.equals(command.primary()))
                        .forEach(member -> perform(member, command)));
    }

    /** Gives an admin command to the orchestrator of a node's cluster. Returns whether it has changed the topology. */
    boolean admin(Machine asked, Message command) {
        if (asked.run == null || asked.run.members.isEmpty()) {
            return false;
        }
        Run oldest = asked.run.members.get(0);
        return world.reaches(asked.run, oldest)
                && change(oldest, List.of(new TopologyCommand.ByAdmin(command, upFor(oldest), 3, 0)));
    }

    private List<Run> membersOf(Run run) {
        return world.pekko.reachedBy(run).stream().filter(member -> member.isUp).toList();
    }

    private Set<NodeId> upFor(Run run) {
        return PekkoModel.nodesOf(membersOf(run).stream()
                .filter(member -> member.machine.isListedIn(run.machine.topology))
                .toList());
    }

    /** Reads and publishes the topology. Returns the primary of {@code _meta}; empty if the node cannot orchestrate. */
    private Optional<Run> load(Run run) {
        if (!run.isUp || run.members.get(0) != run) {
            return Optional.empty();
        }
        var primary = membersOf(run).stream()
                .filter(member -> member.isVoting() && member.leads.getOrDefault(PartitionId.META, false))
                .filter(member -> logOf(member, PartitionId.META) != null)
                .filter(member -> write(member, PartitionId.META, true))
                .findFirst();
        primary.ifPresent(found -> world.publish(run, logOf(found, PartitionId.META).content));
        return primary.filter(
                found -> found.leads.containsKey(PartitionId.META) && logOf(found, PartitionId.META) != null);
    }

    private boolean change(Run run, List<TopologyCommand> commands) {
        Optional<Run> primary = commands.isEmpty() ? Optional.empty() : load(run);
        if (primary.isEmpty()) {
            return false;
        }
        Log meta = logOf(primary.get(), PartitionId.META);
        if (!(TopologyState.decideAll(meta.content, commands, (command, why) -> {})
                instanceof Decision.Changed changed)) {
            return false;
        }
        world.trace("%s writes epoch %s: %s", run.machine.name, changed.next().epoch(), changed.changes());
        meta.content = changed.next();
        write(primary.get(), PartitionId.META, true);
        world.publish(run, changed.next());
        return true;
    }

    private void register(Run run, Machine machine) {
        Topology topology = run.machine.topology;
        if (topology.isRemoved(machine.incarnation)) {
            world.stop(machine, "its data directory is out of date");
        } else if (!machine.isListedIn(topology)) {
            var epochs = new HashMap<NodeId, Long>();
            membersOf(run)
                    .forEach(member -> epochs.put(
                            member.machine.id, member.machine.topology.epoch().value()));
            var uninformed = RejoinRules.uninformed(topology, machine.id, epochs);
            change(run, List.of(new TopologyCommand.RegisterNode(machine.info(), uninformed)));
        }
    }

    private PartitionReport report(Run primary, PartitionId partition) {
        Log log = logOf(primary, partition);
        var peers = new HashMap<NodeId, GroupStatus.Peer>();
        log.members
                .all()
                .forEach(node -> peers.put(node, new GroupStatus.Peer(LogIndex.ZERO, false, false, false, false)));
        for (Run peer : peersOf(primary, partition)) {
            Log copy = logOf(peer, partition);
            boolean isCaughtUp = copy.lastTerm.equals(log.lastTerm) && copy.members.equals(log.members);
            var match = isCaughtUp ? new LogIndex(copy.lastIndex) : LogIndex.ZERO;
            peers.put(peer.machine.id, new GroupStatus.Peer(match, true, copy.lastIndex == 0, isCaughtUp, false));
        }
        peers.remove(primary.machine.id);
        boolean isSettled = primary.leads.get(partition);
        var last = new LogIndex(log.lastIndex);
        var epoch = primary.machine.topology.epoch();
        return new PartitionReport(
                partition,
                primary.machine.id,
                log.term,
                isSettled,
                false,
                isSettled,
                null,
                last,
                last,
                log.members,
                peers,
                epoch);
    }

    private void perform(Run run, ReplicaCommand command) {
        PartitionId partition = command.partition();
        Log log = logOf(run, partition);
        if (log == null || !run.isVoting() || !MoveSteps.allows(run.machine.topology, command)) {
            return;
        }
        if (command instanceof ReplicaCommand.Recover recover) {
            if (log.lastIndex > 0 && !log.members.voters().equals(List.of(recover.primary()))) {
                run.leads.remove(partition);
                log.term = log.term.inNextRecoveryEpoch(log.lastTerm);
                log.members = Membership.ofVoters(recover.primary());
                log.append();
            }
        } else if (run.leads.getOrDefault(partition, false) && log.term.equals(command.term())) {
            if (command instanceof ReplicaCommand.Transfer transfer) {
                transfer(run, transfer);
            } else {
                log.members = changed(log.members, command);
                log.append();
                run.leads.put(partition, false);
            }
        }
    }

    private void transfer(Run run, ReplicaCommand.Transfer transfer) {
        PartitionId partition = transfer.partition();
        if (write(run, partition, true)) {
            for (Run target : new ArrayList<>(peersOf(run, partition))) {
                if (target.machine.id.equals(transfer.target())) {
                    run.leads.remove(partition);
                    stand(target, partition);
                }
            }
        }
    }

    private static Membership changed(Membership members, ReplicaCommand command) {
        if (command instanceof ReplicaCommand.AddLearner add && !members.contains(add.learner())) {
            return members.withLearner(add.learner());
        } else if (command instanceof ReplicaCommand.Promote promote && members.isLearner(promote.learner())) {
            return members.promoted(promote.learner());
        }
        return command instanceof ReplicaCommand.Remove remove ? members.without(remove.member()) : members;
    }
}
