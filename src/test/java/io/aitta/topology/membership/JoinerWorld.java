package io.aitta.topology.membership;

import static io.aitta.topology.membership.TestClusters.addressOf;
import static io.aitta.topology.membership.TestClusters.addressesOf;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Seeds;
import io.aitta.common.PartitionId;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.sim.Links;
import io.aitta.sim.World;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand.BootstrapCluster;
import io.aitta.topology.membership.IncomingCalls.Identity;
import io.aitta.topology.membership.SeedElection.Port;
import io.aitta.topology.reconciler.Reconciler;
import io.aitta.topology.rules.ForcedTopology;
import io.aitta.topology.rules.Topologies;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.stream.Collectors;

/**
 * A cluster in virtual time, with the real {@link Joiner}, {@link IncomingCalls}, failover ({@link FailoverModel}),
 * reconciler and topology rules. Pekko Cluster ({@link PekkoModel}) and Raft ({@link GroupModel}) are models. Messages
 * between two nodes are delayed, but stay in order. Partitions do not split, and no new cluster is bootstrapped.
 */
final class JoinerWorld extends World<Random> {
    static final String FIRST_CLUSTER = "old";

    static final long STEP = 500 * MILLI;

    enum Start {
        NORMAL,
        /** With {@code --force-new-cluster}. */
        FORCING,
        /** With {@code aitta.node.wait-for-other-regions=off}. */
        OVERRIDING
    }

    /** One process of a node. Its clock begins at 1, as that of the real actor does. */
    final class Run {
        final Machine machine;
        final long startedAt = now();
        final boolean isOverridden;
        final Joiner joiner;
        final IncomingCalls calls;
        /** The partitions that it leads, each with whether its last membership or term is committed. */
        final Map<PartitionId, Boolean> leads = new TreeMap<>();
        /** Its unreachable members. */
        final Map<Run, DowningRule.Suspicion> suspicions = new HashMap<>();

        long endedAt = Long.MAX_VALUE;
        String cluster;
        /** The members of its cluster, the oldest first. Members that agree share the list. Empty until it has joined. */
        List<Run> members = List.of();
        /** Whether it is a full member. Only then do its replicas run. */
        boolean isUp;

        boolean isRemoved;
        /** Whether a later process of its node has asked to join. */
        boolean isSuperseded;

        boolean isFenced;
        /** When it last was no member, or reached a full member. */
        long accompaniedAt = now();
        /** The newest topology that an orchestrator has spread to it. A topology on disk is not spread. */
        Topology published = Topology.EMPTY;
        /** Null unless it runs a working orchestrator. */
        Reconciler reconciler;

        long tick = Joiner.TICK;

        /** Until this time, the process handles no events, but its port accepts connections. */
        long pausedUntil;
        /** How much longer than usual Pekko takes to begin or join a cluster. */
        long pekkoDelay;

        final Starvation starvation = new Starvation();
        /** Until this time, Pekko's failure detectors consider the process unreachable, although it runs. */
        long suspectedUntil;

        Run(Machine machine, Start start) {
            this.machine = machine;
            cluster = machine.cluster();
            isOverridden = start == Start.OVERRIDING;
            var seeds = List.copyOf(machines.keySet());
            joiner = TestClusters.joiner(machine.name, machine.topology, seeds, start == Start.FORCING, !isOverridden);
            calls = new IncomingCalls(
                    machine.id,
                    Identity.ADDRESS_AND_ID,
                    cluster,
                    () -> machine.topology,
                    () -> members.size(),
                    time::nanos);
        }

        boolean isAlive() {
            return machine.run == this;
        }

        boolean isVoting() {
            return isUp && !isFenced && machine.successor == null;
        }

        JoinerView situation() {
            var view = members.isEmpty()
                    ? Members.NONE
                    : new Members(
                            true,
                            addresses(members),
                            addresses(suspicions.keySet().stream()
                                    .filter(other -> !pekko.hasLink(this, other))
                                    .toList()),
                            PekkoModel.nodesOf(members),
                            addressOf(members.get(0).machine.name));
            boolean hasLeft = isRemoved || machine.successor != null;
            return new JoinerView(
                    now() - startedAt + 1,
                    machine.topology,
                    view,
                    calls.verdict(),
                    machine.hasData(),
                    hasLeft,
                    Optional.empty());
        }

        private static Set<String> addresses(List<Run> runs) {
            return runs.stream().map(run -> addressOf(run.machine.name)).collect(Collectors.toSet());
        }

        @Override
        public String toString() {
            return (isUp ? "up" : joiner.state()) + (isFenced ? ", fenced" : "") + ", members "
                    + members.stream()
                            .map(member -> member.machine.name + (member.isAlive() ? "" : " (exited)"))
                            .toList();
        }
    }

    final Map<String, Machine> machines = new TreeMap<>();
    final JoinerBug bug;
    final PekkoModel pekko = new PekkoModel(this);
    final GroupModel groups = new GroupModel(this);
    final FencePromise promise = new FencePromise();

    private final Links<Machine> links = new Links<>(time);

    /** How long a thread waits for a CPU, on all machines. A message passes ten threads. */
    long cpuDelay;

    private int clusters;

    /** The machines have bootstrapped a cluster, with {@code _meta} on the first three, and are down. */
    JoinerWorld(Random random, List<Machine> all, JoinerBug bug) {
        super(random, printedIf(Seeds.isRepeating()));
        this.bug = bug;
        var table =
                CreateTableRequest.newBuilder().setName("t").setPartitions(3).build();
        var meta = all.stream().limit(3).map(machine -> machine.id).toList();
        var nodes = all.stream().map(Machine::info).toList();
        var topology = Topologies.after(Topology.EMPTY, new BootstrapCluster(FIRST_CLUSTER, nodes, meta, 3, table, 3));
        for (Machine machine : all) {
            machines.put(machine.name, machine);
            machine.store(topology);
        }
    }

    void runFor(long nanos) {
        time.pass(nanos);
    }

    List<Run> runs() {
        var runs = new ArrayList<Run>();
        for (Machine machine : machines.values()) {
            if (machine.run != null) {
                runs.add(machine.run);
            }
        }
        return runs;
    }

    String newClusterId() {
        return "new-" + ++clusters;
    }

    // ---- what an operator or a fault does -----------------------------------------------------------------------

    void start(Machine machine, Start start) {
        if (machine.run != null) {
            return;
        }
        if (machine.successor != null) {
            machine.logs.remove(PartitionId.META);
            machine.store(machine.successor);
            machine.successor = null;
        }
        trace("%s starts: %s", machine, start);
        var run = new Run(machine, start);
        machine.run = run;
        machine.stoppedBecause = "";
        after(MILLI, run, () -> tick(run));
        after(delay(), run, () -> step(run));
    }

    void kill(Machine machine) {
        if (machine.run != null) {
            trace("%s exits", machine);
            machine.run.endedAt = now();
            machine.run = null;
        }
    }

    void stop(Machine machine, String why) {
        kill(machine);
        trace("  because of %s", why);
        machine.stoppedBecause = why;
    }

    void restart(Machine machine) {
        kill(machine);
        time.after(delay(), () -> start(machine, Start.NORMAL));
    }

    void wipe(Machine machine) {
        kill(machine);
        trace("%s is wiped", machine);
        machine.topology = Topology.EMPTY;
        machine.successor = null;
        machine.logs.clear();
        machine.incarnation = machine.name + "-at-" + now();
    }

    void cut(List<Machine> some) {
        trace("cut off: %s", some.stream().map(machine -> machine.name).toList());
        links.cutOff(some);
    }

    /** As {@code FailoverAgent.adopt}. */
    boolean adopt(Run run, Topology successor) {
        Machine machine = run.machine;
        if (machine.successor == null
                && new Succession(successor).admits(machine.id, machine.incarnation, machine.cluster())) {
            replace(machine, successor);
            after(2_000 * MILLI, run, () -> restart(machine));
        }
        return machine.successor != null;
    }

    /** Makes the node's next process start in another cluster. */
    void replace(Machine machine, Topology successor) {
        trace("%s adopts %s", machine, successor);
        promise.replaced(machine, now());
        machine.successor = successor;
    }

    /** The cluster that these nodes would force from their disks. */
    Topology forcedFrom(List<Machine> survivors) {
        Topology last = survivors.stream()
                .map(machine -> machine.topology)
                .max(Comparator.comparing(Topology::epoch))
                .orElseThrow();
        var ends = survivors.stream().collect(Collectors.toMap(machine -> machine.id, machine -> machine.ends(false)));
        var contacts = Set.copyOf(addressesOf(List.copyOf(machines.keySet())));
        return ForcedTopology.of(new ForcedTopology.Survivors(last, new TreeMap<>(ends), contacts), newClusterId(), 0)
                .topology();
    }

    // ---- the joiner's actions -----------------------------------------------------------------------------------

    private void tick(Run run) {
        carryOut(run, run.joiner.tick(run.situation()));
        after(run.tick, run, () -> tick(run));
    }

    private void carryOut(Run run, List<JoinerAction> actions) {
        actions.forEach(decided -> bug.performed(decided, run).forEach(action -> carryOut(run, action)));
        if (!run.isFenced && !run.joiner.state().isFinal()) {
            promise.unfenced(run);
        }
    }

    private void carryOut(Run run, JoinerAction action) {
        if (action instanceof JoinerAction.Greet greet) {
            send(run, greet.address(), to -> carryOut(to, to.joiner.greeted(greet.greeting(), to.situation())));
        } else if (action instanceof JoinerAction.OfferSuccessor offer) {
            send(run, offer.address(), to -> {
                if (to.joiner.mayAdopt() && adopt(to, offer.topology())) {
                    to.joiner.adopted();
                }
            });
        } else if (action instanceof JoinerAction.SetFence fence) {
            run.isFenced = fence.why().isPresent();
            trace("%s: %.120s", run.machine.name, fence.why().orElse("the fence is lifted"));
        } else if (action instanceof JoinerAction.Probe probe) {
            after(delay(), run, () -> probe(run, probe.address()));
        } else if (action instanceof JoinerAction.Begin) {
            after(delay() + run.pekkoDelay, run, () -> pekko.begin(run));
        } else if (action instanceof JoinerAction.Join join) {
            after(run.pekkoDelay, run, () -> send(run, join.address(), member -> pekko.admit(member, run)));
        } else if (action instanceof JoinerAction.SlowDown) {
            run.tick = Joiner.TICK_AS_MEMBER;
        } else if (action instanceof JoinerAction.Exit exit) {
            // The process still responds for a while.
            after(delay(), run, () -> exit(run.machine, exit));
        }
    }

    private void exit(Machine machine, JoinerAction.Exit exit) {
        if (exit instanceof JoinerAction.Stop) {
            stop(machine, exit.toString());
            return;
        }
        restart(machine);
        trace("  because of %s", exit);
        if (exit instanceof JoinerAction.RestartToForget) {
            machine.topology = Topology.EMPTY;
        } else if (exit instanceof JoinerAction.RestartToForce && machine.successor == null) {
            replace(machine, forcedFrom(List.of(machine)));
        }
    }

    private void probe(Run run, String address) {
        var target = at(address);
        var port = !areLinked(run.machine, target) ? Port.UNREACHABLE : target.run == null ? Port.CLOSED : Port.OPEN;
        carryOut(run, run.joiner.probed(address, port, false, run.situation()));
    }

    // ---- the rest of the node -----------------------------------------------------------------------------------

    private void step(Run run) {
        after(STEP, run, () -> step(run));
        // A node observes its delay twice in a step.
        run.starvation.observe(cpuDelay);
        run.starvation.observe(cpuDelay);
        if (run.members.isEmpty()) {
            run.accompaniedAt = now();
            return;
        }
        pekko.step(run);
        var reached = pekko.reachedBy(run);
        if (random.nextInt(4) > 0) {
            reached.forEach(member -> publish(run, member.published));
        }
        invite(run, reached);
        groups.step(run);
        groups.orchestrate(run);
    }

    /** As {@code TopologyGossip}. */
    void publish(Run run, Topology topology) {
        if (topology.epoch().isNewerThan(run.published.epoch())) {
            run.published = topology;
        }
        if (topology.epoch().isNewerThan(run.machine.topology.epoch())) {
            assertThat(run.cluster).as("the cluster of %s", run.machine).isIn("", topology.clusterId());
            run.cluster = topology.clusterId();
            run.machine.store(topology);
        }
    }

    private void invite(Run run, List<Run> reached) {
        var topology = run.machine.topology;
        var present = PekkoModel.nodesOf(reached);
        boolean hasMajority = 2 * reached.size() > topology.nodes().size();
        for (var node : topology.nodes()) {
            if (node.hasAddress() && !present.contains(node.id())) {
                var invitation = new IncomingCalls.Invitation(
                        node.id(), run.machine.id, addressOf(run.machine.name), topology.clusterId(), hasMajority);
                send(run, node.message().getClusterEndpoint(), to -> to.calls.invited(invitation));
            }
        }
    }

    // ---- the network and the clock ------------------------------------------------------------------------------

    private Machine at(String address) {
        return machines.get(address.substring(0, address.indexOf(':')));
    }

    boolean areLinked(Machine one, Machine other) {
        return !links.isCut(one, other);
    }

    boolean reaches(Run run, Run other) {
        return other.isAlive() && areLinked(run.machine, other.machine);
    }

    /** The message is for the process that has the address now, and is lost if there is none or it is cut off. */
    void send(Run from, String address, Consumer<Run> delivery) {
        var to = at(address).run;
        if (to != null && areLinked(from.machine, to.machine)) {
            links.sendInOrder(
                    from.machine, to.machine, delay() + 10 * cpuDelay, () -> handle(to, () -> delivery.accept(to)));
        }
    }

    private long delay() {
        return (1 + random.nextInt(200)) * MILLI;
    }

    void after(long nanos, Run run, Runnable ifStillRunning) {
        time.after(nanos, () -> handle(run, ifStillRunning));
    }

    private void handle(Run run, Runnable event) {
        if (now() < run.pausedUntil) {
            after(run.pausedUntil - now(), run, event);
        } else if (run.isAlive()) {
            event.run();
        }
    }
}
