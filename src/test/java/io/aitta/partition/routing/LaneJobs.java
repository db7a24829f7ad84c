package io.aitta.partition.routing;

import static io.aitta.partition.routing.LaneWorld.FIRST;

import io.aitta.kv.Commands;
import io.aitta.kv.MemoryPartition;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.Wait;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WritePolicy;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.Effects;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;

/**
 * A job queue in a {@link LaneWorld}. Workers wait in BLPOP on two nodes of their own, time out, and close their connections
 * at any moment. One of these nodes may die. No job may be received twice, and a job may reach no worker only if it was
 * popped while the primary had reason to believe that the dead node was alive.
 */
final class LaneJobs {
    static final String KEY = "jobs{a}";
    static final String MORTAL_NODE = "w2";

    private static final int SLOT = LaneLedger.TAGS.get(0).slot();
    private static final int WORKERS_PER_NODE = 3;

    /** For how long after a node's last message the primary may pop for it. */
    private static final long FRESH_MILLIS = 5;

    /**
     * A job is lost if it was popped, reached no worker, and was not put back.
     *
     * @param lostWithNode those in worlds with enough sessions, where only the dead node can lose jobs
     * @param lostAmidEvictions those in worlds that keep evicting the sessions of lanes
     */
    record Counts(int received, int putBack, int lostWithNode, int lostAmidEvictions) {
        Counts plus(Counts other) {
            return new Counts(
                    received + other.received,
                    putBack + other.putBack,
                    lostWithNode + other.lostWithNode,
                    lostAmidEvictions + other.lostAmidEvictions);
        }
    }

    private final LaneWorld world;
    private final LaneNode mortal;
    private final List<Worker> workers = new ArrayList<>();
    private final Set<String> received = new HashSet<>();

    /** When each job that is not in the list was popped. */
    private final Map<String, Long> poppedMillis = new TreeMap<>();

    private final Map<String, Long> heardMillis = new HashMap<>();
    private List<String> list = List.of();
    private int pushes;
    private int putBack;
    private boolean isStopped;

    LaneJobs(LaneWorld world, LaneNode immortal, LaneNode mortal) {
        this.world = world;
        this.mortal = mortal;
        for (int i = 0; i < WORKERS_PER_NODE; i++) {
            workers.add(new Worker(immortal));
            workers.add(new Worker(mortal));
        }
        workers.forEach(worker -> world.within(50, worker::pop));
    }

    void push(LaneNode node) {
        var push = Write.toKeys(FIRST, SLOT, Commands.write("rpush", KEY, pushes++));
        node.lanes.write(List.of(push), Acknowledgement.QUORUM, node.deadline(), WritePolicy.FAIL_FAST, response -> {});
    }

    void stop() {
        isStopped = true;
        workers.stream()
                .filter(worker -> worker.wait != null)
                .forEach(worker -> worker.wait.cancel(worker.node.deadline()));
    }

    private final class Worker {
        final LaneNode node;
        Wait wait;

        Worker(LaneNode node) {
            this.node = node;
        }

        void pop() {
            if (node.isDead() || isStopped || world.isDropped) {
                return;
            }
            node.maybeCutOff();
            // Whether the connection is closed, and whether it has had its reply.
            boolean[] isClosed = {false};
            boolean[] isAnswered = {false};
            var command = Write.toKeys(FIRST, SLOT, Commands.write("blpop", KEY, 0));
            var current = node.lanes.await(
                    command,
                    node.deadline(),
                    LaneNode.NO_PRECHECK,
                    reply -> world.within(2, () -> {
                        if (!isClosed[0] && !node.isDead()) {
                            isAnswered[0] = true;
                            receive(reply);
                        }
                        world.within(world.pick(List.of(2, 100)), this::pop);
                    }));
            wait = current;
            if (world.happens(0.3)) {
                world.within(500, () -> current.cancel(node.deadline()));
            }
            if (world.happens(0.3)) {
                world.within(world.pick(List.of(10, 300)), () -> {
                    isClosed[0] = !isAnswered[0];
                    if (isClosed[0]) {
                        current.abandon(node.deadline());
                    }
                });
            }
        }

        private void receive(WriteReply reply) {
            if (reply instanceof WriteReply.Done done && done.decode().hasRedis()) {
                String job = Commands.texts(done.decode().getRedis()).get(1);
                world.check(received.add(job), () -> "job " + job + " was received twice");
            }
        }
    }

    /** A primary evaluates a message of the node. */
    void heardFrom(String node) {
        heardMillis.put(node, world.nowMillis());
    }

    void committed(Effects effects, MemoryPartition store) {
        var candidates = new ArrayList<>(list);
        boolean isChanged = false;
        for (var change : effects.getChangesList()) {
            if (change.getKey().toStringUtf8().equals(KEY)) {
                isChanged = true;
                putBack += change.getEvent().equals("lpush") ? 1 : 0;
                if (change.getEvent().endsWith("push")) {
                    candidates.add(change.getFields(0).getValue().toStringUtf8());
                }
            }
        }
        if (isChanged) {
            list = store.list(KEY);
            candidates.forEach(job -> poppedMillis.put(job, effects.getTimestampMillis()));
            list.forEach(poppedMillis::remove);
        }
    }

    /** Called after the quiet phase. */
    Counts check() {
        var lost = new TreeMap<>(poppedMillis);
        lost.keySet().removeAll(received);
        if (world.isDropped) {
            return new Counts(received.size(), putBack, 0, 0);
        }
        world.check(list.isEmpty(), () -> "workers wait, although the jobs " + list + " are queued");
        // A lane whose session was evicted cannot learn the outcome of its batch, and must not repeat it.
        if (world.evictsSessions) {
            return new Counts(received.size(), putBack, 0, lost.size());
        }
        long lastExcused = mortal.isDead() ? heardMillis.getOrDefault(mortal.name, 0L) + FRESH_MILLIS : 0;
        lost.forEach((job, millis) ->
                world.check(millis <= lastExcused, () -> "job " + job + " was popped, and reached no worker"));
        return new Counts(received.size(), putBack, lost.size(), 0);
    }
}
