package io.aitta.partition.routing;

import io.aitta.common.HeapBudget;
import io.aitta.common.HeapShare;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.kv.MemoryPartition;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.proto.record.v1.Split;
import io.aitta.sim.World;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.TestSplits;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Random;
import java.util.TreeMap;
import java.util.stream.Stream;

/**
 * One table with the real lanes of three nodes and real evaluators, in virtual time and on one thread. Everything between
 * them is a hostile model. The same seed gives the same run. After the trouble comes a quiet phase, in which all must work.
 */
final class LaneWorld extends World<Random> {
    static final PartitionId FIRST = new PartitionId("t", 1, 0);

    private static final long TROUBLE_MILLIS = 4_000;

    /** Longer than a lost attempt or poll holds up its lane. */
    private static final long RECOVERY_MILLIS = 7_000;

    final LaneBug planted;

    /** Then waiters are often told to try again, and so lose their place. */
    final boolean hasTinyMailboxes;

    /** Then the partitions keep fewer sessions than there are lanes. */
    final boolean evictsSessions;

    /** That of all primaries. In half of the worlds, they unload their sessions and mailboxes whenever they can. */
    final HeapBudget heap;

    /** Then the nodes have several connections, and the primaries defer some of their operations. */
    final boolean hasSlowDisks;

    /** The least time that a message takes until the quiet phase. Unless it is 0, the lanes send conditional batches. */
    final long distanceNanos;

    final LaneLedger ledger = new LaneLedger(this);

    /** Those that exist, by id. A child is missing until its parent has split. */
    final Map<Integer, LanePrimary> primaries = new TreeMap<>();

    List<PartitionInfo> topology = List.of(PartitionInfo.bootstrapped(FIRST, List.of(new NodeId("n1"))));
    boolean isQuiet;
    boolean isDropped;
    long attempts;

    /** Whether lanes sometimes get a response that breaks their invariants, so that they must be replaced. */
    boolean breaksLanes;

    /** Whether the nodes have several connections, one with writes so large that the queues often exceed a batch. */
    boolean isFlooded;

    LaneJobs jobs;

    private final List<LaneNode> nodes = new ArrayList<>();
    private final List<LaneNode> workerNodes = new ArrayList<>();
    private final Map<Integer, Queue<Split>> dueSplits = new HashMap<>();

    /** Scales the probabilities of all faults. */
    private final double hostility;

    LaneWorld(long seed, LaneBug planted, boolean isTraced) {
        // The first numbers of neighboring seeds are alike.
        super(new Random(new Random(seed).nextLong()), printedIf(isTraced));
        this.planted = planted;
        this.hostility = pick(List.of(0.2, 1.0, 1.0, 2.5));
        this.hasTinyMailboxes = random.nextInt(4) == 0;
        this.evictsSessions = random.nextInt(3) == 0 || hasTinyMailboxes;
        this.hasSlowDisks = seed % 3 == 0;
        this.distanceNanos = (seed / 2 % 2 == 0 ? 0 : pick(List.of(6, 20))) * MILLI;
        this.heap = new HeapBudget(share -> share == HeapShare.SESSIONS && seed % 2 == 0 ? 0 : Long.MAX_VALUE);
    }

    /** @throws AssertionError telling what went wrong */
    LaneJobs.Counts run() {
        var store = new MemoryPartition(evictsSessions ? pick(List.of(2, 5)) : 1024, hasTinyMailboxes ? 1 : 8 << 20);
        primaries.put(0, new LanePrimary(this, FIRST, store));
        for (int i = 1; i <= 3; i++) {
            nodes.add(new LaneNode(this, "n" + i));
        }
        workerNodes.addAll(List.of(new LaneNode(this, "w1"), new LaneNode(this, LaneJobs.MORTAL_NODE)));
        jobs = new LaneJobs(this, workerNodes.get(0), workerNodes.get(1));
        if (planted == LaneBug.ASK_NEVER_TIMES_OUT) {
            // After an earlier death, a failover would make the primary forget the node, and so hide the bug.
            time.after((TROUBLE_MILLIS - 300) * MILLI, workerNodes.get(1)::die);
        } else if (random.nextBoolean()) {
            within(TROUBLE_MILLIS, workerNodes.get(1)::die);
        }
        for (int splits = random.nextInt(5); splits > 0; splits--) {
            within(TROUBLE_MILLIS, this::split);
        }
        if (random.nextInt(10) == 0) {
            within(TROUBLE_MILLIS, this::drop);
        }
        for (long at = 0; at < TROUBLE_MILLIS; at += 1 + random.nextInt(20)) {
            time.after(at * MILLI, this::act);
        }
        pass(TROUBLE_MILLIS);
        isQuiet = true;
        pass(RECOVERY_MILLIS);
        ledger.checkNobodyWaitsInVain();
        primaries.values().forEach(LanePrimary::checkMailboxesAreEmpty);
        var counts = jobs.check();
        jobs.stop();

        nodes.forEach(LaneNode::writeToEverySlot);
        pass(500);
        ledger.checkNobodyWaitsInVain();
        nodes.forEach(LaneNode::cancelAll);
        pass(500);
        long attemptsBefore = attempts;
        pass(4_000);
        check(attempts == attemptsBefore, () -> "the lanes do not fall silent");
        ledger.checkResponses();
        if (workerNodes.get(1).isDead()) {
            // Unless a job has reached its waiters, only the failure detector tells the primaries of the death.
            primaries.values().forEach(primary -> primary.forgetWaitersOf(LaneJobs.MORTAL_NODE));
        }
        if (!isDropped) {
            primaries.values().forEach(LanePrimary::checkAtRest);
        }
        pass(0);
        return counts;
    }

    boolean hasSeveralConnections() {
        return hasSlowDisks || isFlooded;
    }

    /** The workers' lanes are spared, because a job is lost if the lane that puts it back is replaced. */
    boolean breaksLaneOf(LaneNode node) {
        return breaksLanes && nodes.contains(node);
    }

    /** Tells a node's lane, unless the notice is lost. */
    void tellLoaded(String node, PartitionId partition, int connection) {
        if (!happens(0.05)) {
            Stream.concat(nodes.stream(), workerNodes.stream())
                    .filter(other -> other.name.equals(node) && !other.isDead())
                    .forEach(other -> other.lanes.onNotice(partition, connection));
        }
    }

    private void act() {
        pick(nodes).act();
        if (random.nextInt(4) == 0) {
            jobs.push(pick(nodes));
        }
        var primary = pick(List.copyOf(primaries.values()));
        if (happens(0.03)) {
            primary.failOver();
        }
        if (happens(0.02)) {
            primary.forgetWaitersOf(pick(nodes).name);
        }
    }

    /** The topology changes first. The parent and each node follow in their own time. */
    private void split() {
        int parent = random.nextInt(topology.size());
        topology = TestSplits.halve(topology, parent);
        int child = topology.size() - 1;
        dueSplitsOf(parent)
                .add(Split.newBuilder()
                        .setChild(child)
                        .setSlots(SlotRanges.encode(topology.get(child).slots()))
                        .build());
        within(pick(List.of(5, 500)), () -> List.copyOf(primaries.values()).forEach(LanePrimary::splitIfDue));
        nodes.forEach(node -> within(pick(List.of(5, 1_000)), node::learn));
        workerNodes.forEach(node -> within(1_000, node::learn));
    }

    Queue<Split> dueSplitsOf(int partition) {
        return dueSplits.computeIfAbsent(partition, absent -> new ArrayDeque<>());
    }

    private void drop() {
        trace(() -> "the table is dropped");
        isDropped = true;
        nodes.forEach(node -> within(500, node::learn));
        workerNodes.forEach(node -> within(500, node::learn));
    }

    private void pass(long millis) {
        time.pass(millis * MILLI);
        throwIfFailed();
    }

    /** From then on, everything must succeed. */
    long recoveredNanos() {
        return (TROUBLE_MILLIS + RECOVERY_MILLIS) * MILLI;
    }

    /** Whether a fault happens. */
    boolean happens(double probability) {
        return !isQuiet && chance(probability * hostility);
    }
}
