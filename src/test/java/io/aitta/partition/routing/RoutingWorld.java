package io.aitta.partition.routing;

import static io.aitta.partition.routing.LaneWorld.FIRST;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SizeLimits;
import io.aitta.common.SlotRange;
import io.aitta.kv.Commands;
import io.aitta.kv.Deferral;
import io.aitta.kv.Evaluator;
import io.aitta.kv.MemoryPartition;
import io.aitta.kv.Operations;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WritePolicy;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.partition.replica.resources.ReplicaCounters;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RedisRequest;
import io.aitta.proto.record.v1.Split;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.redis.DataCommands;
import io.aitta.sim.World;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.TestSplits;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.function.Consumer;
import java.util.stream.IntStream;

/**
 * A node's real lanes route blind writes to real evaluators, while the table splits, the node's topology lags, and
 * messages are lost or late. The coordinator is modeled as a partition that owns all slots: this world checks where and
 * in which order writes arrive, and not how a turn commits them.
 */
final class RoutingWorld extends World<Random> implements TablePlacements {
    enum Bug {
        NONE,
        /** A partition evaluates a connection's next write although it has rejected an earlier one as misrouted. */
        MISROUTED_WRITE_IS_OVERTAKEN,
        /** The lanes do not know which writes belong to one gRPC stream. */
        STREAM_IS_UNKNOWN,
        /** The writes of a Redis pipeline go to their own partitions. */
        PIPELINE_IS_DIVIDED,
        /** The coordinator does not recognize a batch that is sent again. */
        COORDINATOR_FORGETS_BATCHES
    }

    private static final List<String> KEYS = List.of("a", "b", "c", "d", "e", "f");
    private static final long TROUBLE_MILLIS = 1_500;
    private static final long TIMEOUT_NANOS = 60_000 * MILLI;

    /** A write, which stores its id in its keys. A write must follow the earlier ones that share one of its sequences. */
    private static final class Item {
        final int id;
        final List<String> sequences;
        int appliedCount;
        int responses;

        Item(int id, List<String> sequences) {
            this.id = id;
            this.sequences = sequences;
        }
    }

    private final Bug planted;
    private final Lanes lanes;
    private final Map<Integer, MemoryPartition> stores = new HashMap<>();
    private final Map<MemoryPartition, Evaluator> evaluators = new HashMap<>();
    private final List<Item> items = new ArrayList<>();
    private final Map<String, Integer> newestOfSequence = new HashMap<>();
    private final List<String> violations = new ArrayList<>();

    private List<PartitionInfo> topology = List.of(PartitionInfo.bootstrapped(FIRST, List.of(new NodeId("n1"))));
    private List<PartitionInfo> knownTopology = topology;
    private boolean isSweepScheduled;

    /** The number of writes that the coordinator has applied. */
    int coordinated;

    RoutingWorld(long seed, Bug planted) {
        super(new Random(new Random(seed).nextLong()), null);
        this.planted = planted;
        long roundTripNanos = seed % 2 == 0 ? 0 : 20 * MILLI;
        lanes = new Lanes(
                new NodeId("n1"),
                DataCommands.TABLE,
                new NodeClock(this::nowMillis, time::nanos),
                this,
                this::send,
                partition -> roundTripNanos,
                new ReplicaCounters(),
                this::sweepSoon,
                bug -> violations.add(bug.toString()));
        stores.put(0, new MemoryPartition(1024, 8 << 20));
        stores.put(PartitionId.COORDINATOR, new MemoryPartition(1024, 8 << 20));
    }

    RoutingWorld run() {
        within(300, this::split);
        for (int splits = random.nextInt(5); splits > 0; splits--) {
            within(TROUBLE_MILLIS, this::split);
        }
        for (int calls = 0; calls < 150; calls++) {
            within(TROUBLE_MILLIS, random.nextInt(4) == 0 ? this::pipeline : this::streamWrite);
        }
        time.pass(TIMEOUT_NANOS / 2);
        assertThat(violations).isEmpty();
        assertThat(items).allMatch(item -> item.responses == 1 && item.appliedCount == 1, "applied and answered once");
        return this;
    }

    // ---- clients ------------------------------------------------------------------------------------------------

    private void pipeline() {
        var sequence = List.of("pipeline " + items.size());
        var policy = planted == Bug.PIPELINE_IS_DIVIDED ? WritePolicy.FAIL_FAST : WritePolicy.KEEP_TRYING;
        var writes = new ArrayList<Write>();
        for (int left = 1 + random.nextInt(5); left > 0; left--) {
            writes.add(write(someKeys(), sequence));
        }
        call(writes, policy);
    }

    private void streamWrite() {
        // Far from the numbers of calls, so that a stream never shares its number with a pipeline.
        int stream = (1 << 29) + random.nextInt(2);
        var keys = someKeys();
        boolean hasRange = random.nextInt(8) == 0;
        var sequences =
                (hasRange ? KEYS : keys).stream().map(key -> stream + " " + key).toList();
        var write = hasRange ? writeWithRange(keys.get(0), sequences) : write(keys, sequences);
        call(List.of(write.from(planted == Bug.STREAM_IS_UNKNOWN ? 0 : stream)), WritePolicy.FAIL_FAST);
    }

    private List<String> someKeys() {
        return random.nextInt(3) == 0 ? List.of(pick(KEYS), pick(KEYS)) : List.of(pick(KEYS));
    }

    /** An MSET of the keys, or a script that declares the one key and also reads any other. */
    private Write write(List<String> keys, List<String> sequences) {
        var item = new Item(items.size(), sequences);
        items.add(item);
        String first = keys.get(0);
        String last = keys.get(keys.size() - 1);
        RedisRequest request;
        if (keys.size() == 1 && random.nextInt(4) == 0) {
            var call = Commands.script(
                    "redis.call('set', KEYS[1], ARGV[1]) return redis.call('exists', '" + pick(KEYS) + "')");
            var arguments = Commands.command("evalsha", call.getScript().getSha(), 1, first, item.id);
            request = Commands.request(
                    arguments.toBuilder().setScript(call.getScript()).build());
        } else {
            request = Commands.request(
                    first.equals(last)
                            ? Commands.command("set", first, item.id)
                            : Commands.command("mset", first, item.id, last, "second"));
        }
        int one = slotOf(first);
        int other = slotOf(last);
        var slots = new SlotRange(Math.min(one, other), Math.max(one, other));
        return Write.toKeys(FIRST, slots, Commands.write(request)).withScriptsOf(request);
    }

    /** A transaction that counts all keys, and so must keep its place among the writes to any of them. */
    private Write writeWithRange(String key, List<String> sequences) {
        var item = new Item(items.size(), sequences);
        items.add(item);
        var request = TransactionRequest.newBuilder();
        request.addThenOperationsBuilder().getCountBuilder();
        request.addThenOperationsBuilder()
                .getSetBuilder()
                .setKey(ByteString.copyFromUtf8(key))
                .setValue(ByteString.copyFromUtf8(Integer.toString(item.id)));
        return Write.toKeys(FIRST, SlotRange.ALL, Operations.transaction(request.build(), null));
    }

    private static int slotOf(String key) {
        return KeyHash.slotOf(key.getBytes(StandardCharsets.UTF_8));
    }

    private void call(List<Write> writes, WritePolicy policy) {
        int firstId = items.size() - writes.size();
        lanes.write(writes, Acknowledgement.QUORUM, time.nanos() + TIMEOUT_NANOS, policy, response -> {
            var item = items.get(firstId + response.position());
            item.responses++;
            if (!(response.reply() instanceof WriteReply.Done done
                    && (done.is(Outcome.KindCase.REDIS) || done.is(Outcome.KindCase.TRANSACTION)))) {
                violations.add("write " + item.id + " was told " + LaneLedger.describe(response.reply()));
            }
        });
    }

    // ---- the network and the partitions -------------------------------------------------------------------------

    private void send(Lanes.Attempt attempt, Consumer<List<WriteReply>> then) {
        List<WriteReply> unknown = List.of(new WriteReply.Unknown("the connection was lost"));
        switch (time.nanos() < TROUBLE_MILLIS * MILLI ? random.nextInt(20) : -1) {
            case 0 -> within(10, () -> then.accept(unknown));
            case 1 -> {
                within(10, () -> then.accept(unknown));
                within(50, () -> evaluate(attempt));
            }
            case 2 -> within(10, () -> then.accept(List.of(new Rejection(ErrorReason.NO_PRIMARY, "an election"))));
            default ->
                within(10, () -> {
                    var replies = evaluate(attempt);
                    within(10, () -> then.accept(replies));
                });
        }
    }

    private List<WriteReply> evaluate(Lanes.Attempt attempt) {
        boolean isCoordinator = attempt.partition().isCoordinator();
        var store = stores.get(attempt.partition().partition());
        var stamp = isCoordinator && planted == Bug.COORDINATOR_FORGETS_BATCHES ? null : attempt.stamp();
        var tags = planted == Bug.MISROUTED_WRITE_IS_OVERTAKEN
                ? IntStream.range(0, attempt.tags().size())
                        .mapToObj(i -> Deferral.tag(i, false))
                        .toList()
                : attempt.tags();
        var result = evaluatorOf(store)
                .evaluate(
                        List.of(new Evaluator.Request(stamp, attempt.operations(), tags)),
                        nowMillis(),
                        SizeLimits.BATCH,
                        random.nextInt(10) == 0 ? 1 + random.nextInt(3) : Integer.MAX_VALUE);
        for (var change : store.apply(result.entry()).getChangesList()) {
            String value = change.getValue().toStringUtf8();
            if (!value.equals("second")) {
                onApplied(items.get(Integer.parseInt(value)));
                coordinated += isCoordinator ? 1 : 0;
            }
        }
        evaluatorOf(store).applied();
        return result.responses().get(0).stream()
                .<WriteReply>map(outcome -> new WriteReply.Done(outcome, store.index()))
                .toList();
    }

    private Evaluator evaluatorOf(MemoryPartition store) {
        return evaluators.computeIfAbsent(store, absent -> store.evaluator().build());
    }

    private void onApplied(Item item) {
        item.appliedCount++;
        for (String sequence : item.sequences) {
            int newest = newestOfSequence.merge(sequence, item.id, Math::max);
            if (newest != item.id) {
                violations.add("write " + newest + " overtook write " + item.id + " in " + sequence);
            }
        }
    }

    /** The partition splits, and the node learns of that later. */
    private void split() {
        int parent = random.nextInt(topology.size());
        topology = TestSplits.halve(topology, parent);
        int child = topology.size() - 1;
        var departed = topology.get(child).slots();
        var store = stores.get(parent);
        store.apply(evaluatorOf(store)
                .split(Split.newBuilder()
                        .setChild(child)
                        .setSlots(SlotRanges.encode(departed))
                        .build()));
        evaluators.remove(store).close();
        stores.put(child, store.child(departed));
        within(random.nextBoolean() ? 5 : 200, () -> knownTopology = topology);
    }

    private void sweepSoon() {
        if (!isSweepScheduled) {
            isSweepScheduled = true;
            time.after(50 * MILLI, () -> {
                isSweepScheduled = false;
                lanes.sweep();
            });
        }
    }

    // ---- the topology -------------------------------------------------------------------------------------------

    @Override
    public List<PartitionInfo> siblingsOf(PartitionId partition) {
        return knownTopology;
    }

    @Override
    public boolean hasCoordinator(PartitionId partition) {
        return knownTopology.size() > 1;
    }

    @Override
    public boolean isGone(PartitionId partition) {
        return false;
    }
}
