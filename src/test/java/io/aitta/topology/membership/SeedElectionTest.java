package io.aitta.topology.membership;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Seeds;
import io.aitta.Simulator;
import io.aitta.common.NodeId;
import io.aitta.topology.membership.SeedElection.Announcement;
import io.aitta.topology.membership.SeedElection.Port;
import io.aitta.topology.membership.SeedElection.Step;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

class SeedElectionTest {
    private static final long SECOND = 1_000_000_000L;

    private final World world = new World(new Random(1));

    @Test
    void aNodeWithoutSeedsStartsAClusterAtOnce() {
        assertThat(node("a", "", "").decide(1)).isEqualTo(new Step.Begin());
        assertThat(node("a", "", "", "a").decide(1)).isEqualTo(new Step.Begin());
    }

    @Test
    void firstNodesThatEachNameThemselvesFirstFormOneCluster() {
        world.start(node("a", "", "", "a", "b", "c"));
        world.start(node("b", "", "", "b", "c", "a"));
        world.start(node("c", "", "", "c", "a", "b"));
        world.runFor(5);
        assertThat(world.clusters()).containsExactly(Set.of("a", "b", "c"));
    }

    @Test
    void firstNodesThatNameOnlyTheOthersOrOnlyOneOfThemFormOneCluster() {
        world.start(node("a", "", "", "b", "c"));
        world.start(node("b", "", "", "a"));
        world.start(node("c", "", "", "a"));
        world.runFor(5);
        assertThat(world.clusters()).containsExactly(Set.of("a", "b", "c"));
    }

    @Test
    void aNewNodeAloneWaitsForItsSeedsForever() {
        world.start(node("a", "", "", "a", "b", "c"));
        world.runFor(100);
        assertThat(world.clusters()).isEmpty();
        assertThat(world.steps.get("a"))
                .isEqualTo(new Step.Wait(
                        "a new cluster begins when the nodes listed in --seeds are running; no response yet"
                                + " from b (nothing listens there), c (nothing listens there)"));
    }

    @ParameterizedTest
    @ValueSource(strings = {"a b", "b c", "a c", "c b"})
    void anyMajorityOfAnExistingClusterRestartsItWithoutTheFirstSeed(String present) {
        for (String name : present.split(" ")) {
            world.start(node(name, "x", "a b c", "a", "b", "c"));
        }
        world.runFor(2);
        assertThat(world.clusters()).containsExactly(Set.of(present.split(" ")));
    }

    @Test
    void aNodeThatLostItsDiskDoesNotHinderTheOthersAndJoinsThem() {
        world.start(node("a", "", "", "a", "b", "c"));
        world.start(node("b", "x", "a b c", "a", "b", "c"));
        world.start(node("c", "x", "a b c", "a", "b", "c"));
        world.runFor(5);
        assertThat(world.clusters()).containsExactly(Set.of("a", "b", "c"));
    }

    @Test
    void anEmptyNodeWithoutSeedsWaitsForAStartingNodeThatRemembersACluster() {
        var empty = node("a", "", "");
        empty.receive(node("b", "x", "a b c").announcementFor("a", 1), 1);
        assertThat(empty.decide(2)).isEqualTo(new Step.Wait("node b is about to resume the cluster x"));
    }

    @Test
    void aNewNodeFormsNoSecondClusterWhileTheFirstNodeIsOnlySlow() {
        var b = node("b", "", "", "a", "b", "c");
        b.receive(node("a", "", "", "a", "b", "c").announcementFor("b", 1, "", 1, "a"), 1);
        assertThat(b.decide(2)).isEqualTo(new Step.Join("a"));

        long later = 10 * SECOND;
        b.receive(new Announcement(new NodeId("c"), "c", "", "b", 0, "", later, later), later);
        b.probed("a", Port.OPEN);
        assertThat(b.decide(later)).isEqualTo(new Step.Wait("node a has begun the cluster, but does not respond now"));
        b.probed("a", Port.CLOSED);
        assertThat(b.decide(later)).isEqualTo(new Step.Begin());
    }

    @Test
    void aMinorityFormsAClusterAfterAWhileAndTheOtherNodesJoinIt() {
        world.start(node("b", "x", "a b c", "a", "b", "c"));
        world.runFor(9);
        assertThat(world.clusters()).isEmpty();
        world.runFor(2);
        assertThat(world.clusters()).containsExactly(Set.of("b"));
        world.start(node("a", world.now, "x", "a b c", "a", "b", "c"));
        world.start(node("c", world.now, "x", "a b c", "a", "b", "c"));
        world.runFor(2);
        assertThat(world.clusters()).containsExactly(Set.of("a", "b", "c"));
    }

    @ParameterizedTest
    @EnumSource(names = {"OPEN", "UNREACHABLE", "UNRESOLVED"})
    void nodesThatCannotHearEachOtherForAWhileFormOneCluster(Port outage) {
        world.outage = outage;
        names(3).forEach(name -> world.start(node(name, "x", "a b c")));
        world.runFor(45);
        world.outage = null;
        world.runFor(5);
        assertThat(world.clusters()).containsExactly(Set.of("a", "b", "c"));
    }

    @Test
    void aMinorityDoesNotWaitForeverForNodesThatMayBeRunning() {
        world.outage = Port.UNREACHABLE;
        world.start(node("b", "x", "a b c"));
        world.runFor(59);
        assertThat(world.steps.get("b").toString()).contains("a (its machine cannot be reached)");
        world.runFor(2);
        assertThat(world.clusters()).containsExactly(Set.of("b"));
    }

    @Test
    void aNodeDoesNotCountItsOwnPauseAsWaiting() {
        names(3).forEach(name -> world.start(node(name, "x", "a b c")));
        world.paused.addAll(names(3));
        world.runFor(100);
        world.paused.clear();
        world.runFor(5);
        assertThat(world.clusters()).containsExactly(Set.of("a", "b", "c"));
    }

    @Test
    void aMajorityJoinsAMinorityThatIsSlowToRespond() {
        world.start(node("c", "x", "a b c"));
        world.runFor(11);
        world.paused.add("c");
        world.start(node("a", world.now, "x", "a b c"));
        world.start(node("b", world.now, "x", "a b c"));
        world.runFor(50);
        world.paused.clear();
        world.runFor(3);
        assertThat(world.clusters()).containsExactly(Set.of("a", "b", "c"));
    }

    @Test
    void aMajorityDoesNotWaitForeverForANodeThatHangs() {
        names(3).forEach(name -> world.start(node(name, "x", "a b c")));
        world.paused.add("a");

        world.runFor(62);

        assertThat(world.clusters()).containsExactly(Set.of("b", "c"));
    }

    @Test
    void aMajorityWaitsForANodeThatStillVotesForItself() {
        var a = node("a", "x", "a b c");
        a.receive(new Announcement(new NodeId("b"), "b", "x", "b", 0, "", 2, 2), 2);
        a.receive(new Announcement(new NodeId("c"), "c", "x", "a", 0, "", 2, 2), 2);
        assertThat(a.decide(3)).isInstanceOf(Step.Wait.class);

        a.receive(new Announcement(new NodeId("b"), "b", "x", "a", 0, "", 4, 2), 4);
        assertThat(a.decide(5)).isEqualTo(new Step.Begin());
    }

    @Test
    void theClusterWithTheLowerAddressContinuesWhenTwoClustersMeet() {
        world.start(node("a", "x", "a", "a", "b"));
        world.start(node("b", "y", "b", "a", "b"));
        world.runFor(3);
        assertThat(world.clusters()).containsExactly(Set.of("a"));
        assertThat(world.steps.get("b"))
                .isInstanceOfSatisfying(
                        Step.Reject.class,
                        reject -> assertThat(reject.message())
                                .contains("node b belongs to cluster y", "are cluster x", "aitta export"));
    }

    @Test
    @Simulator(minSeeds = 400)
    void oneClusterFormsForAnyStartOrderAndDelays() {
        Seeds.each(100, seed -> {
            var random = new Random(seed);
            var world = new World(random);
            int nodes = 2 + random.nextInt(5);
            var names = names(nodes);
            String cluster = random.nextBoolean() ? "x" : "";
            // At least a majority starts, in any order, within three seconds.
            int least = nodes / 2 + 1;
            var starting = new ArrayList<>(names);
            Collections.shuffle(starting, random);
            starting.subList(least + random.nextInt(nodes - least + 1), nodes).clear();
            for (String name : starting) {
                var seeds = new ArrayList<>(names);
                Collections.shuffle(seeds, random);
                world.runForMillis(random.nextInt(1_000));
                world.start(node(name, world.now, cluster, String.join(" ", names), seeds.toArray(String[]::new)));
            }
            world.runFor(20);
            assertThat(world.clusters()).containsExactly(new TreeSet<>(starting));
        });
    }

    @Test
    void aMinorityLeavesForABootstrappedClusterALargerOneOrALowerAddress() {
        assertThat(SeedElection.isBetter(member("x", 2, "b"), "x", 1, "a")).isTrue();
        assertThat(SeedElection.isBetter(member("x", 1, "a"), "x", 1, "b")).isTrue();
        assertThat(SeedElection.isBetter(member("x", 1, "b"), "x", 1, "a")).isFalse();
        assertThat(SeedElection.isBetter(member("x", 1, "b"), "", 2, "a")).isTrue();
        assertThat(SeedElection.isBetter(member("", 3, "a"), "x", 1, "b")).isFalse();
        assertThat(SeedElection.isBetter(member("y", 3, "a"), "x", 1, "b")).isFalse();
        assertThat(SeedElection.isBetter(member("x", 0, ""), "x", 1, "b")).isFalse();
    }

    private static Announcement member(String cluster, int members, String first) {
        return new Announcement(new NodeId("z"), "z", cluster, "z", members, first, 1, 0);
    }

    private static List<String> names(int count) {
        return List.of("a", "b", "c", "d", "e", "f").subList(0, count);
    }

    /** For simplicity, the node's id is its address. */
    @Test
    void aCallerIsAskedOnlyByANodeWithoutOtherSeeds() {
        var caller = Optional.of("old");

        assertThat(node("a", "", "").contactsWith(caller)).containsExactly("old");
        assertThat(node("a", "", "", "a").contactsWith(caller)).containsExactly("old");
        assertThat(node("a", "", "", "a", "b").contactsWith(caller)).containsExactly("b");
    }

    private static SeedElection node(String name, String cluster, String nodes, String... seeds) {
        return node(name, 1, cluster, nodes, seeds);
    }

    private static SeedElection node(String name, long now, String cluster, String nodes, String... seeds) {
        var known = cluster.isEmpty() ? List.<String>of() : List.of(nodes.split(" "));
        return new SeedElection(
                new NodeId(name),
                name,
                cluster,
                known.stream().map(NodeId::new).collect(Collectors.toSet()),
                Arrays.asList(seeds),
                known,
                60 * SECOND,
                now);
    }

    /**
     * Nodes that ask each other twice a second. Messages are delayed, but those from one node to another stay in order.
     */
    private static final class World {
        private record Message(String to, Announcement announcement, boolean request, long at) {}

        private final Random random;
        private final Map<String, SeedElection> nodes = new LinkedHashMap<>();
        private final Map<String, String> joined = new LinkedHashMap<>();
        private final Map<String, Step> steps = new LinkedHashMap<>();
        private final Map<String, Long> arrivals = new LinkedHashMap<>();
        private final Map<String, String> votes = new LinkedHashMap<>();
        private final List<Message> wire = new ArrayList<>();
        private long now = 1;
        /** If not null, no message arrives, and every probe has this result. */
        private Port outage;
        /** Nodes that neither act nor receive, but whose ports stay open. */
        private final Set<String> paused = new TreeSet<>();

        World(Random random) {
            this.random = random;
        }

        void start(SeedElection node) {
            String name = node.announcementFor("", now).address();
            nodes.put(name, node);
            votes.put(name, "");
        }

        void runFor(int seconds) {
            runForMillis(seconds * 1_000);
        }

        void runForMillis(int millis) {
            for (long end = now + millis * SECOND / 1_000; now < end; now += SECOND / 100) {
                deliver();
                for (var name : nodes.keySet()) {
                    act(name);
                }
            }
        }

        private void deliver() {
            var due = wire.stream()
                    .filter(message -> message.at() <= now && !paused.contains(message.to()))
                    .toList();
            wire.removeAll(due);
            for (var message : due) {
                var node = nodes.get(message.to());
                if (node != null && outage == null) {
                    node.receive(message.announcement(), now);
                    if (message.request()) {
                        say(message.to(), message.announcement().address(), false);
                    }
                }
            }
        }

        private void act(String name) {
            var node = nodes.get(name);
            if (paused.contains(name) || joined.containsKey(name) || steps.get(name) instanceof Step.Reject) {
                return;
            }
            for (String other : node.silent(now)) {
                node.probed(other, outage != null ? outage : nodes.containsKey(other) ? Port.OPEN : Port.CLOSED);
            }
            var step = node.decide(now);
            steps.put(name, step);
            if (step instanceof Step.Begin) {
                joined.put(name, name);
            } else if (step instanceof Step.Join join) {
                joined.put(name, joined.get(join.address()));
            } else if (now / (SECOND / 100) % 50 == 0
                    || !votes.put(name, node.vote()).equals(node.vote())) {
                node.contacts().forEach(other -> say(name, other, true));
            }
        }

        private void say(String from, String to, boolean request) {
            var node = nodes.get(from);
            String first = joined.get(from);
            var announcement = first == null
                    ? node.announcementFor(to, now)
                    : node.announcementFor(
                            to,
                            now,
                            node.announcementFor(to, now).cluster(),
                            members(first).size(),
                            first);
            long at = Math.max(arrivals.getOrDefault(from + to, 0L), now + (1 + random.nextInt(400)) * SECOND / 1_000);
            arrivals.put(from + to, at);
            wire.add(new Message(to, announcement, request, at));
        }

        private Set<String> members(String first) {
            return joined.keySet().stream()
                    .filter(name -> joined.get(name).equals(first))
                    .collect(Collectors.toCollection(TreeSet::new));
        }

        List<Set<String>> clusters() {
            return joined.values().stream().distinct().map(this::members).toList();
        }
    }
}
