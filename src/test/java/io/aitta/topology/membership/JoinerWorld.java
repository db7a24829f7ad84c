package io.aitta.topology.membership;

import static io.aitta.topology.membership.TestClusters.addressOf;
import static io.aitta.topology.membership.TestClusters.addressesOf;
import static io.aitta.topology.membership.TestClusters.idsOf;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.topology.Topology;
import io.aitta.topology.membership.IncomingCalls.Identity;
import io.aitta.topology.membership.SeedElection.Port;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.PriorityQueue;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.function.Predicate;

/**
 * Nodes with the real {@link Joiner} and {@link IncomingCalls}, in virtual time. The rest is a simple model. Messages
 * between two nodes are delayed, but stay in order. A member is removed as soon as its process exits, and never while
 * it is only cut off. Members that reach each other share their topology, and a majority of them registers new data
 * directories. There are no replicas, and no new cluster is bootstrapped.
 */
final class JoinerWorld {
    static final long MILLI = 1_000_000;

    private record Event(long at, long number, Runnable action) {}

    /** A node's data directory, and its process if it has one. */
    static final class Machine {
        final String name;
        String incarnation = "first";
        Topology topology;
        /** Null while the node is down. */
        Run run;
        /** Why the joiner has stopped the last process; empty if it has not. */
        String stoppedBecause = "";

        Machine(String name, Topology topology) {
            this.name = name;
            this.topology = topology;
        }
    }

    /** One process of a node. Its clock begins at 1, as that of the real actor does. */
    final class Run {
        final Machine machine;
        final long startedAt = now;
        final Joiner joiner;
        final IncomingCalls calls;
        /** The members of its cluster, the oldest first. All members share the list. Empty until it has joined. */
        List<Run> members = List.of();

        long tick = Joiner.TICK;

        Run(Machine machine, boolean isToForce) {
            this.machine = machine;
            joiner = TestClusters.joiner(machine.name, machine.topology, seeds, isToForce);
            calls = new IncomingCalls(
                    new NodeId(machine.name),
                    Identity.ADDRESS_AND_ID,
                    machine.topology.clusterId(),
                    () -> machine.topology,
                    () -> members.size(),
                    () -> now);
        }

        Situation situation() {
            var names = members.stream().map(member -> member.machine.name).toList();
            var cut = names.stream().filter(name -> !areLinked(machine.name, name));
            var view = names.isEmpty()
                    ? Members.NONE
                    : new Members(
                            true,
                            Set.copyOf(addressesOf(names)),
                            Set.copyOf(addressesOf(cut.toList())),
                            Set.copyOf(idsOf(names)),
                            addressOf(names.get(0)));
            return new Situation(now - startedAt + 1, machine.topology, view, calls.verdict(), hasData(machine), false);
        }
    }

    final Map<String, Machine> machines = new TreeMap<>();
    /** The nodes that are cut off from all other nodes, but reach each other. */
    final Set<String> cutOff = new HashSet<>();
    /** A planted bug: the actions that nodes fail to carry out. */
    Predicate<JoinerAction> isIgnored = action -> false;

    private final Random random;
    private final List<String> seeds;
    private final PriorityQueue<Event> events =
            new PriorityQueue<>(Comparator.comparingLong(Event::at).thenComparingLong(Event::number));
    private final Map<String, Long> lastArrivals = new HashMap<>();
    private long now;
    private long scheduled;

    /** All nodes of the topology have it on their disks, and are down. */
    JoinerWorld(Random random, Topology topology, List<String> seeds) {
        this.random = random;
        this.seeds = seeds;
        topology.nodes().stream()
                .map(node -> node.id().value())
                .forEach(name -> machines.put(name, new Machine(name, topology)));
    }

    void runFor(long nanos) {
        long end = now + nanos;
        while (!events.isEmpty() && events.peek().at() <= end) {
            var event = events.remove();
            now = event.at();
            event.action().run();
        }
        now = end;
    }

    // ---- what an operator or a fault does -----------------------------------------------------------------------

    void start(Machine machine, boolean isToForce) {
        if (machine.run == null) {
            var run = new Run(machine, isToForce);
            machine.run = run;
            machine.stoppedBecause = "";
            after(MILLI, run, () -> tick(run));
            after(400 * MILLI, run, () -> gossipAndInvite(run));
        }
    }

    void kill(Machine machine) {
        if (machine.run != null && !machine.run.members.isEmpty()) {
            machine.run.members.remove(machine.run);
        }
        machine.run = null;
    }

    void wipe(Machine machine) {
        kill(machine);
        machine.topology = Topology.EMPTY;
        machine.incarnation = "made-at-" + now;
    }

    /** Restarts a node with another topology on its disk. */
    void restartWith(Machine machine, Topology topology) {
        kill(machine);
        machine.topology = topology;
        after(delay(), () -> start(machine, false));
    }

    static boolean hasData(Machine machine) {
        return machine.topology
                .node(new NodeId(machine.name))
                .filter(node -> node.incarnation().equals(machine.incarnation))
                .isPresent();
    }

    // ---- the joiner's actions -----------------------------------------------------------------------------------

    private void tick(Run run) {
        carryOut(run, run.joiner.tick(run.situation()));
        after(run.tick, run, () -> tick(run));
    }

    private void carryOut(Run run, List<JoinerAction> actions) {
        actions.stream().filter(isIgnored.negate()).forEach(action -> carryOut(run, action));
    }

    private void carryOut(Run run, JoinerAction action) {
        if (action instanceof JoinerAction.Greet greet) {
            send(run, greet.address(), to -> carryOut(to, to.joiner.greeted(greet.greeting(), to.situation())));
        } else if (action instanceof JoinerAction.OfferSuccessor offer) {
            send(run, offer.address(), to -> adopt(to, offer.topology()));
        } else if (action instanceof JoinerAction.Probe probe) {
            after(delay(), run, () -> probe(run, probe.address()));
        } else if (action instanceof JoinerAction.Begin) {
            after(delay(), run, () -> begin(run));
        } else if (action instanceof JoinerAction.Join join) {
            send(run, join.address(), member -> admit(member, run));
        } else if (action instanceof JoinerAction.SlowDown) {
            run.tick = Joiner.TICK_AS_MEMBER;
        } else if (action instanceof JoinerAction.Exit exit) {
            // The process still responds for a while.
            after(delay(), run, () -> exit(run.machine, exit));
        }
    }

    private void exit(Machine machine, JoinerAction.Exit exit) {
        if (exit instanceof JoinerAction.RestartToMerge) {
            restartWith(machine, machine.topology);
        } else if (exit instanceof JoinerAction.RestartToForget) {
            restartWith(machine, Topology.EMPTY);
        } else if (exit instanceof JoinerAction.RestartToForce) {
            restartWith(machine, TestClusters.successorOf(machine.topology, List.of(machine.name)));
        } else {
            kill(machine);
            machine.stoppedBecause = exit.toString();
        }
    }

    private void adopt(Run run, Topology successor) {
        var machine = run.machine;
        if (run.joiner.mayAdopt()
                && new Succession(successor)
                        .admits(new NodeId(machine.name), machine.incarnation, machine.topology.clusterId())) {
            run.joiner.adopted();
            after(delay(), run, () -> restartWith(machine, successor));
        }
    }

    private void probe(Run run, String address) {
        var target = at(address);
        var port = !areLinked(run.machine.name, target.name)
                ? Port.UNREACHABLE
                : target.run == null ? Port.CLOSED : Port.OPEN;
        carryOut(run, run.joiner.probed(address, port, false, run.situation()));
    }

    // ---- the model of Pekko and of the rest of the node ---------------------------------------------------------

    private static void begin(Run run) {
        if (run.members.isEmpty()) {
            run.members = new ArrayList<>(List.of(run));
        }
    }

    private static void admit(Run member, Run run) {
        if (run.machine.run == run && run.members.isEmpty() && !member.members.isEmpty()) {
            String own = run.machine.topology.clusterId();
            // The member may have restarted since it responded.
            if (own.isEmpty() || own.equals(member.machine.topology.clusterId())) {
                member.members.add(run);
                run.members = member.members;
            }
        }
    }

    private void gossipAndInvite(Run run) {
        var machine = run.machine;
        var reached = run.members.stream()
                .map(member -> member.machine)
                .filter(other -> areLinked(machine.name, other.name))
                .toList();
        reached.forEach(other -> offer(machine, other.topology));
        var topology = machine.topology;
        long withData = reached.stream()
                .filter(other -> other.topology.equals(topology) && hasData(other))
                .count();
        boolean hasMajority = 2 * withData > topology.nodes().size();
        if (hasMajority && !hasData(machine)) {
            var next = topology.toBuilder()
                    .put(TestClusters.node(machine.name, machine.incarnation))
                    .build();
            reached.forEach(other -> offer(other, next));
        }
        for (var node : topology.nodes()) {
            var absent = machines.get(node.id().value());
            if (absent != machine && !reached.contains(absent)) {
                var invitation = new IncomingCalls.Invitation(
                        node.id(),
                        new NodeId(machine.name),
                        addressOf(machine.name),
                        topology.clusterId(),
                        hasMajority);
                send(run, addressOf(absent.name), to -> to.calls.invited(invitation));
            }
        }
        after(400 * MILLI, run, () -> gossipAndInvite(run));
    }

    private static void offer(Machine machine, Topology topology) {
        var own = machine.topology;
        if (topology.epoch().isNewerThan(own.epoch())) {
            assertThat(own.clusterId()).as("the cluster of %s", machine.name).isIn("", topology.clusterId());
            machine.topology = topology;
        }
    }

    // ---- the network and the clock ------------------------------------------------------------------------------

    private Machine at(String address) {
        return machines.get(address.substring(0, address.indexOf(':')));
    }

    private boolean areLinked(String one, String other) {
        return cutOff.contains(one) == cutOff.contains(other);
    }

    /** The message is for the process that has the address now, and is lost if there is none or it is cut off. */
    private void send(Run from, String address, Consumer<Run> delivery) {
        var to = at(address).run;
        if (to != null && areLinked(from.machine.name, to.machine.name)) {
            long at = lastArrivals.merge(from.machine.name + " " + address, now + delay(), Math::max);
            after(at - now, to, () -> delivery.accept(to));
        }
    }

    private long delay() {
        return (1 + random.nextInt(200)) * MILLI;
    }

    private void after(long nanos, Run run, Runnable ifStillRunning) {
        after(nanos, () -> {
            if (run.machine.run == run) {
                ifStillRunning.run();
            }
        });
    }

    private void after(long nanos, Runnable action) {
        events.add(new Event(now + nanos, scheduled++, action));
    }
}
