package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.Invariant;
import io.aitta.common.SlotMap;
import io.aitta.common.SlotRange;
import io.aitta.sim.World;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.function.BooleanSupplier;
import java.util.stream.IntStream;

/**
 * A table with a real {@link Coordinator} and a real {@link Evaluator} for each partition, in virtual time. Messages are
 * lost, repeated and delayed. Primaries fail over, and a deposed coordinator keeps running. Partitions go down, split,
 * fill their disks, have cold rows and lagging replicas, and their clocks differ. A Raft group is reduced to a log that
 * commits after a delay; {@code ShellSimulationTest} has real replicas.
 */
final class TurnWorld extends World<Random> {
    static final int KEYS = 6;

    private static final long START_MICROS = 1_700_000_000_000_000L;
    private static final int CLIENTS = 5;

    final TurnBug bug;
    final Map<Integer, TurnPartition> partitions = new TreeMap<>();
    final TurnCoordinator coordinator;
    final TurnRecoveries recoveries = new TurnRecoveries(this);
    final List<TurnHistory.Call> calls = new ArrayList<>();

    /** How often something has happened, so that a test can tell that the simulation gets there. */
    final Map<String, Integer> counts = new TreeMap<>();

    /** The slots in the topology, which is ahead of the partitions during a split. */
    private final Map<Integer, SlotRange> topology = new TreeMap<>();

    /** The topology as the nodes know it, after a delay. */
    SlotMap slotMap;

    /**
     * Whether only one client uses the coordinator, and only to read, and partition 0 is far from the coordinator.
     * A new primary then leaves that partition alone for longer, so a deposed one gets further.
     */
    final boolean isMostlyLocal;

    final TurnReads reads = new TurnReads(this);

    boolean hasFaults = true;
    boolean hasRecoveries;

    private final List<TurnClient> clients =
            IntStream.range(0, CLIENTS).mapToObj(id -> new TurnClient(this, id)).toList();
    private final boolean hasCloseClocks;
    private final double lossRate;
    private final double delayRate;
    private final int faultPauseMillis;

    /** Kept, as a failure is, because a blocked attempt catches what the events during its wait throw. */
    private RuntimeException crash;

    TurnWorld(long seed, TurnBug bug, boolean isVerbose) {
        super(new Random(new SplittableRandom(seed).nextLong()), printedIf(isVerbose));
        this.bug = bug;
        lossRate = pick(List.of(0.0, 0.01, 0.04));
        delayRate = pick(List.of(0.01, 0.05, 0.2));
        faultPauseMillis = pick(List.of(100, 400, 1500));
        isMostlyLocal = seed % 4 == 0;
        hasCloseClocks = seed % 3 == 2;
        int count = 2 + random.nextInt(2);
        for (int id = 0; id < count; id++) {
            topology.put(id, SlotRange.evenPart(id, count));
            partitions.put(id, new TurnPartition(this, id, topology.get(id)));
        }
        slotMap = new SlotMap(topology);
        coordinator = new TurnCoordinator(this);
    }

    /** Runs the clients to their end, and checks what they have seen. */
    Map<String, Integer> run() {
        runClients(isMostlyLocal ? 80 : 30);
        TurnHistory.check(calls, KEYS);
        return counts;
    }

    /** Runs the clients through forced recoveries. The history after the last one must be serializable again. */
    Map<String, Integer> runWithRecoveries() {
        hasRecoveries = true;
        runClients(30);
        // A delayed request would run again, if its write session was lost.
        runUntil(() -> false, 3_000);
        clients.get(0).flush();
        assertThat(runUntil(() -> clients.get(0).isDone() && isAtRest(), 30_000))
                .as("the table can be flushed")
                .isTrue();
        recoveries.checkReports();
        hasRecoveries = false;
        calls.clear();
        hasFaults = true;
        runClients(8);
        TurnHistory.check(calls, KEYS);
        return counts;
    }

    private void runClients(int requests) {
        clients.forEach(client -> client.start(requests));
        // The bugs of reads have scenarios of their own, and the search for the other bugs needs no such reads.
        reads.start(bug == TurnBug.NONE ? 3 * requests : 0);
        repeat(() -> random.nextInt(2 * faultPauseMillis) * MILLI, () -> hasFaults, this::injectFault);
        BooleanSupplier areDone = () -> clients.stream().allMatch(TurnClient::isDone);
        runUntil(areDone, 12_000);
        hasFaults = false;
        assertThat(runUntil(areDone, 120_000))
                .as("all transactions end once the faults stop")
                .isTrue();
        abandonTurn();
        assertThat(runUntil(this::isAtRest, 30_000))
                .as("all locks and write sets are gone")
                .isTrue();
        clients.get(0).readAllKeys();
        assertThat(runUntil(areDone, 30_000)).as("all keys can be read").isTrue();
    }

    /** Leaves locks behind that no later transaction is going to release. */
    private void abandonTurn() {
        byte[] read = Commands.write("exists", TurnCommands.key(0), TurnCommands.key(1));
        coordinator.write(new Evaluator.Request(null, List.of(read)), (outcomes, index) -> {});
        coordinator.failOver();
        runUntil(() -> false, 10);
    }

    private boolean isAtRest() {
        return coordinator.isAtRest() && partitions.values().stream().allMatch(TurnPartition::isAtRest);
    }

    /** An event may call this too. It then stands for a thread that blocks while the world goes on. */
    boolean runUntil(BooleanSupplier condition, long maxMillis) {
        long endNanos = time.nanos() + maxMillis * MILLI;
        while (!condition.getAsBoolean() && time.nanos() < endNanos) {
            try {
                time.resume();
            } catch (Invariant.Broken | AssertionError broken) {
                failed(new AssertionError(broken.getMessage(), broken));
            } catch (RuntimeException bug) {
                crash = bug;
            }
            if (crash != null) {
                throw crash;
            }
            throwIfFailed();
        }
        return condition.getAsBoolean();
    }

    // ---- faults -------------------------------------------------------------------------------------------------

    private void injectFault() {
        var partition = pick(List.copyOf(partitions.values()));
        switch (random.nextInt(isMostlyLocal ? 4 : 10)) {
            case 0, 1, 2 -> coordinator.failOver();
            case 3, 4, 5 -> partition.failOver(random.nextInt(100) * MILLI);
            case 6 -> partition.failOver(random.nextInt(chance(0.05) ? 14_000 : 600) * MILLI);
            case 7 -> partition.fillDisk(random.nextInt(200) * MILLI);
            default -> split(partition);
        }
    }

    private void split(TurnPartition parent) {
        var slots = topology.get(parent.id);
        if (topology.size() < 7 && parent.slots().equals(slots) && slots.lastBucket() > slots.firstBucket()) {
            int child = topology.size();
            int middle = (slots.firstBucket() + slots.lastBucket()) / 2;
            topology.put(parent.id, SlotRange.ofBuckets(slots.firstBucket(), middle));
            topology.put(child, SlotRange.ofBuckets(middle + 1, slots.lastBucket()));
            after(delayNanos(), () -> slotMap = new SlotMap(topology));
            var departing = topology.get(child);
            after(delayNanos(), () -> parent.split(child, departing));
        }
    }

    // ---- the network and the clocks -----------------------------------------------------------------------------

    void after(long delayNanos, Runnable action) {
        time.after(delayNanos, action);
    }

    /** Delivers a message never, once or twice. */
    void send(Runnable delivery) {
        if (!(hasFaults && chance(lossRate))) {
            after(delayNanos(), delivery);
        }
        if (hasFaults && chance(0.03)) {
            after(random.nextInt(500) * MILLI, delivery);
        }
    }

    long delayNanos() {
        return 1 + random.nextLong(hasFaults && chance(delayRate) ? 250 * MILLI : MILLI);
    }

    long wallMicros(long skewMillis) {
        return START_MICROS + time.nanos() / 1_000 + skewMillis * 1_000;
    }

    long randomSkewMillis() {
        // Only between close clocks can a turn end without a log entry.
        return random.nextInt(hasCloseClocks ? 15 : 200);
    }

    void count(String what) {
        counts.merge(what, 1, Integer::sum);
        trace(() -> what);
    }
}
