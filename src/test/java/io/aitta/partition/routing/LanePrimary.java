package io.aitta.partition.routing;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.common.HeapShare;
import io.aitta.common.PartitionId;
import io.aitta.common.SizeLimits;
import io.aitta.kv.Commands;
import io.aitta.kv.Deferral;
import io.aitta.kv.Evaluator;
import io.aitta.kv.MemoryPartition;
import io.aitta.kv.Operations;
import io.aitta.kv.OwnEntries;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.partition.routing.LaneLedger.Item;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.record.v1.Split;
import io.aitta.proto.record.v1.Wait;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.redis.DataCommands;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.IntStream;

/** A partition of a {@link LaneWorld}: a real evaluator, and a model of its replica and its log. */
final class LanePrimary {
    private static final Rejection DEPOSED = new Rejection(ErrorReason.NO_PRIMARY, "deposed");
    private static final byte[] CANCELED =
            Outcome.newBuilder().setCanceled(true).build().toByteArray();

    private record Received(String node, Lanes.Attempt attempt, Consumer<List<WriteReply>> respond) {}

    private record Poll(String node, Received received) {}

    private record Evaluated(Received received, List<byte[]> outcomes) {}

    /**
     * @param mayBeFull whether it had so little room that waiters may have to wait for the next one
     * @param isAsking whether a lane was asked for a sign of life before or after it was evaluated
     * @param forgotten the nodes whose waiters were forgotten after it was evaluated
     */
    private record Entry(
            byte[] data, List<Evaluated> batches, boolean mayBeFull, boolean isAsking, List<String> forgotten) {}

    private final LaneWorld world;
    private final PartitionId id;
    private final MemoryPartition store;
    private final List<Received> queue = new ArrayList<>();
    private final Map<ByteString, Poll> polls = new LinkedHashMap<>();
    private final ArrayDeque<Entry> uncommitted = new ArrayDeque<>();

    /** The node of each lane that has had waiters, except the lanes of {@link LaneJobs}. */
    private final Map<ByteString, String> lanes = new LinkedHashMap<>();

    /** The waiters that the evaluator must know, as of the committed entries, by their lanes and numbers. */
    private final Map<List<Object>, Item> registered = new LinkedHashMap<>();

    private final Set<SessionStamp> committedStamps = new HashSet<>();

    /** For each session, the last batch that a planted bug takes for complete. */
    private final Map<ByteString, Long> wronglyComplete = new HashMap<>();

    private Evaluator evaluator;
    private boolean isTimerActive;

    LanePrimary(LaneWorld world, PartitionId id, MemoryPartition store) {
        this.world = world;
        this.id = id;
        this.store = store;
        this.evaluator = newEvaluator();
    }

    private Evaluator newEvaluator() {
        return store.evaluator()
                .onNode(world.planted == LaneBug.POPS_FOR_SILENT_NODE ? LaneJobs.MORTAL_NODE : "n1")
                .deferring(world.hasSlowDisks ? new SlowDisk() : Deferral.NEVER)
                .chargedTo(world.heap)
                .build();
    }

    /** Any operation may miss the caches, however often its rows were loaded, and also after it has written. */
    private final class SlowDisk implements Deferral {
        @Override
        public <T> T withoutWaiting(Supplier<T> evaluation) {
            T outcome = evaluation.get();
            if (world.random.nextInt(4) == 0) {
                throw new RowReader.NotCached();
            }
            return outcome;
        }

        @Override
        public BooleanSupplier prefetch(byte[] operation) {
            return () -> true;
        }
    }

    /** As {@code ColdWrites.prefetchDeferred}. */
    private void prefetchDeferred(Evaluated batch) {
        IntStream.range(0, batch.outcomes.size())
                .filter(i -> Deferral.isDeferred(batch.outcomes.get(i)))
                .map(i -> Deferral.connectionOf(batch.received.attempt.tags().get(i)))
                .distinct()
                .forEach(connection -> world.within(
                        world.isQuiet ? 5 : world.pick(List.of(2, 5, 100)),
                        () -> world.tellLoaded(batch.received.node, id, connection)));
    }

    /** It ignores deadlines, so an attempt may be arbitrarily late. */
    void take(String node, Lanes.Attempt attempt, Consumer<List<WriteReply>> respond) {
        queue.add(new Received(node, attempt, respond));
        world.within(3, this::evaluate);
    }

    private void evaluate() {
        if (queue.isEmpty()) {
            return;
        }
        queue.forEach(received -> world.jobs.heardFrom(received.node));
        boolean wasAsking = evaluator.hasAskedLane();
        queue.removeIf(this::park);
        if (queue.isEmpty() && !evaluator.hasNews()) {
            return;
        }
        boolean hasFewBytes = world.happens(0.1);
        boolean hasFewOperations = world.happens(0.2);
        var result = evaluator.evaluate(
                queue.stream().map(received -> requestOf(received.attempt)).toList(),
                world.nowMillis(),
                hasFewBytes ? world.random.nextInt(400) : SizeLimits.BATCH,
                hasFewOperations ? 1 + world.random.nextInt(3) : Integer.MAX_VALUE);
        world.check(result.bugs().isEmpty(), () -> result.bugs().toString());
        var entry = new Entry(
                result.entry(),
                new ArrayList<>(),
                hasFewBytes || hasFewOperations,
                wasAsking || evaluator.hasAskedLane(),
                new ArrayList<>());
        startTimerIfAsking();
        for (var outcomes : result.responses()) {
            var batch = new Evaluated(queue.remove(0), outcomes);
            entry.batches.add(batch);
            prefetchDeferred(batch);
            if (isWronglyComplete(batch)) {
                var stamp = batch.received.attempt.stamp();
                wronglyComplete.put(stamp.getClientId(), stamp.getSequence());
            }
            if (batch.received.attempt.fast() && outcomes.stream().noneMatch(Operations::isRejection)) {
                batch.received.respond.accept(Collections.nCopies(outcomes.size(), new WriteReply.Ordered(1)));
            }
        }
        result.deliveries()
                .forEach((lane, outcome) ->
                        entry.batches.add(new Evaluated(polls.remove(lane).received, List.of(outcome))));
        uncommitted.add(entry);
        world.within(world.isQuiet ? 2 : world.pick(List.of(2, 2, 40)), () -> {
            while (uncommitted.stream().anyMatch(other -> other == entry)) {
                commit(true);
            }
        });
        world.within(3, this::evaluate);
    }

    /** As {@code PartitionProposer.checkAskedLanes}. */
    private void startTimerIfAsking() {
        if (isTimerActive || !evaluator.hasAskedLane() || world.planted == LaneBug.ASK_NEVER_TIMES_OUT) {
            return;
        }
        isTimerActive = true;
        world.time.after(100 * LaneWorld.MILLI, () -> {
            isTimerActive = false;
            evaluator.countSilence(100);
            lanes.forEach((lane, node) -> {
                if (!evaluator.hasLane(lane)) {
                    noteForgotten(node);
                }
            });
            if (evaluator.hasNews()) {
                take("", new Lanes.Attempt(id, null, false, List.of(Operations.removeExpired(1)), 0), replies -> {});
            }
            startTimerIfAsking();
        });
    }

    private boolean park(Received received) {
        var poll = Operations.pollOf(received.attempt.operations().get(0), DataCommands.TABLE);
        poll.ifPresent(it -> {
            evaluator.poll(it, world.nowMillis());
            polls.put(it.getLane(), new Poll(it.getNode(), received));
        });
        return poll.isPresent();
    }

    private boolean isWronglyComplete(Evaluated batch) {
        var attempt = batch.received.attempt;
        return attempt.stamp() != null
                && !isRejectedAsWhole(batch)
                && switch (world.planted) {
                    case CUT_BATCH_COUNTS_AS_COMPLETE ->
                        batch.outcomes.size() < attempt.operations().size();
                    case DEFERRED_BATCH_COUNTS_AS_COMPLETE ->
                        batch.outcomes.stream().anyMatch(Deferral::isDeferred);
                    case MISROUTED_BATCH_COUNTS_AS_COMPLETE ->
                        batch.outcomes.stream().anyMatch(outcome -> new WriteReply.Done(outcome, 0).isMisrouted());
                    default -> false;
                };
    }

    private static boolean isRejectedAsWhole(Evaluated batch) {
        return Operations.kindOf(batch.outcomes.get(0)) == Outcome.KindCase.BATCH_REJECTED;
    }

    private boolean ignoresConditionOf(SessionStamp stamp) {
        return stamp.getAcknowledgedBelow() < stamp.getSequence()
                && (world.planted == LaneBug.CONDITION_IS_IGNORED
                        || wronglyComplete.getOrDefault(stamp.getClientId(), 0L) == stamp.getSequence() - 1);
    }

    private Evaluator.Request requestOf(Lanes.Attempt attempt) {
        var stamp = attempt.stamp();
        var operations = attempt.operations();
        if (stamp != null && (world.planted == LaneBug.RESEND_OVERTAKES || ignoresConditionOf(stamp))) {
            stamp = stamp.toBuilder().clearAcknowledgedBelow().build();
        } else if (world.planted == LaneBug.WAITER_LOSES_PLACE) {
            operations = operations.stream().map(LanePrimary::withoutPlace).toList();
        } else if (world.planted == LaneBug.HELD_ELEMENT_IS_TAKEN) {
            operations = operations.stream().map(LanePrimary::withShortTimeout).toList();
        } else if (world.planted == LaneBug.PUT_BACK_IS_DROPPED) {
            operations = operations.stream()
                    .map(operation -> decode(operation).hasPutBack() ? Commands.write("lpop", "none{a}") : operation)
                    .toList();
        } else if (world.planted == LaneBug.PUT_BACK_IS_REPEATED
                // Without its stamp, a conditional batch would also lose its condition, which is another bug.
                && stamp != null
                && stamp.getAcknowledgedBelow() == stamp.getSequence()
                && operations.stream().allMatch(operation -> decode(operation).hasPutBack())) {
            stamp = null;
        }
        var tags = attempt.tags();
        if (world.planted == LaneBug.DEFERRED_WRITE_IS_OVERTAKEN) {
            tags = IntStream.range(0, tags.size())
                    .mapToObj(i ->
                            Deferral.tag(i, Deferral.mayDefer(attempt.tags().get(i))))
                    .toList();
        }
        return new Evaluator.Request(stamp, operations, tags);
    }

    /** A command with a short timeout does not queue behind older waiters. */
    private static byte[] withShortTimeout(byte[] encoded) {
        var operation = decode(encoded).toBuilder();
        if (operation.hasWait()) {
            var command = operation.getRedisBuilder().getCommandsBuilder(0);
            command.setArguments(command.getArgumentsCount() - 1, ByteString.copyFromUtf8("0.1"));
        }
        return operation.build().toByteArray();
    }

    private static byte[] withoutPlace(byte[] encoded) {
        var operation = decode(encoded).toBuilder();
        if (operation.hasWait()) {
            operation.getWaitBuilder().clearSince();
        }
        return operation.build().toByteArray();
    }

    // ---- the log ------------------------------------------------------------------------------------------------

    private void commit(boolean responds) {
        var entry = uncommitted.remove();
        OwnEntries.checkEqualsDecoded(evaluator, entry.data);
        var effects = store.apply(entry.data);
        evaluator.applied();
        var waitedBefore = new ArrayList<>(registered.values());
        entry.batches.forEach(this::followWaiters);
        var served = world.ledger.committed(effects, store.slots());
        registered.values().removeIf(Item::isApplied);
        world.ledger.checkOldestFirst(served, waitedBefore, registered.values(), entry.isAsking);
        world.jobs.committed(effects, store);
        if (!entry.mayBeFull && !entry.isAsking) {
            registered.values().forEach(world.ledger::checkHasNothingToTake);
        }
        entry.forgotten.forEach(this::unregister);
        for (var batch : entry.batches) {
            batch.received.respond.accept(responds ? repliesTo(batch) : List.of(new WriteReply.Unknown("deposed")));
        }
    }

    private void followWaiters(Evaluated batch) {
        var attempt = batch.received.attempt;
        boolean isFirst = attempt.stamp() != null
                && batch.received.node.startsWith("n")
                && !isRejectedAsWhole(batch)
                && committedStamps.add(
                        attempt.stamp().toBuilder().clearAcknowledgedBelow().build());
        for (int i = 0; isFirst && i < attempt.operations().size(); i++) {
            var operation = decode(attempt.operations().get(i));
            if (operation.hasCancel()) {
                // Even if it did not fit into the entry.
                registered.remove(identityOf(operation.getCancel()));
            } else if (i < batch.outcomes.size() && isWaiting(batch.outcomes.get(i))) {
                lanes.put(operation.getWait().getLane(), batch.received.node);
                if (!world.hasTinyMailboxes) {
                    registered.put(identityOf(operation.getWait()), world.ledger.registered(operation, store.index()));
                }
            }
        }
    }

    private static List<Object> identityOf(Wait wait) {
        return List.of(wait.getLane(), wait.getWaiter());
    }

    private static boolean isWaiting(byte[] outcome) {
        return Operations.kindOf(outcome) == Outcome.KindCase.WAITING;
    }

    private List<WriteReply> repliesTo(Evaluated batch) {
        var operations = batch.received.attempt.operations();
        var outcomes = new ArrayList<>(batch.outcomes);
        int last = outcomes.size() - 1;
        boolean isCutShort = outcomes.size() < operations.size() && last > 0;
        if (world.planted == LaneBug.PREFIX_TOO_SHORT && isCutShort) {
            outcomes.remove(last);
        } else if (world.planted == LaneBug.PREFIX_TOO_LONG && isCutShort) {
            outcomes.add(outcomes.get(last));
        } else if (world.planted == LaneBug.TIMEOUT_CROSSES_POP
                && isWaiting(outcomes.get(0))
                && decode(operations.get(0)).hasCancel()) {
            outcomes.set(0, CANCELED);
        }
        return outcomes.stream()
                .<WriteReply>map(outcome -> new WriteReply.Done(outcome, store.index()))
                .toList();
    }

    /** Another primary takes over, with some of the uncommitted entries. */
    void failOver() {
        world.trace(() -> id + " fails over");
        for (int kept = world.random.nextInt(uncommitted.size() + 1); kept > 0; kept--) {
            commit(world.random.nextBoolean());
        }
        for (var entry : uncommitted) {
            world.ledger.lost(EffectsCodec.decode(entry.data));
            WriteReply reply = world.random.nextBoolean() ? DEPOSED : new WriteReply.Unknown("deposed");
            entry.batches.forEach(batch -> batch.received.respond.accept(List.of(reply)));
        }
        uncommitted.clear();
        if (world.planted == LaneBug.WAITER_SERVED_TWICE) {
            store.loseMailboxes();
        }
        replaceEvaluator();
    }

    private void replaceEvaluator() {
        evaluator.close();
        evaluator = newEvaluator();
        registered.clear();
        endPolls(poll -> true);
    }

    private void endPolls(Predicate<Poll> which) {
        polls.values().stream().filter(which).forEach(poll -> poll.received.respond.accept(List.of(DEPOSED)));
        polls.values().removeIf(which);
    }

    void forgetWaitersOf(String node) {
        world.trace(() -> id + " forgets the waiters of " + node);
        evaluator.forgetWaitersOf(node);
        endPolls(poll -> poll.node.equals(node));
        noteForgotten(node);
    }

    private void noteForgotten(String node) {
        if (uncommitted.isEmpty()) {
            unregister(node);
        } else {
            uncommitted.getLast().forgotten.add(node);
        }
    }

    private void unregister(String node) {
        registered.values().removeIf(waiter -> waiter.call.node.equals(node));
    }

    void splitIfDue() {
        for (Split split; (split = world.dueSplitsOf(id.partition()).poll()) != null; ) {
            while (!uncommitted.isEmpty()) {
                commit(true);
            }
            store.apply(evaluator.split(split));
            replaceEvaluator();
            var child = new LanePrimary(
                    world, id.sibling(split.getChild()), store.child(SlotRanges.decode(split.getSlots())));
            world.trace(() -> id + " splits off " + child.id);
            world.primaries.put(split.getChild(), child);
            child.splitIfDue();
        }
    }

    void checkAtRest() {
        world.check(registered.isEmpty(), () -> id + " still has the waiters " + registered.values());
        world.check(world.heap.usedBytes(HeapShare.WAITERS) == 0, () -> "waiters that are gone are still charged");
        checkMailboxesAreEmpty();
        world.ledger.checkLists(store);
    }

    void checkMailboxesAreEmpty() {
        world.check(
                world.isDropped || lanes.keySet().stream().allMatch(lane -> store.deliveriesFor(lane) == 0),
                () -> id + " keeps deliveries that were never acknowledged");
    }

    private static Operation decode(byte[] operation) {
        try {
            return Operation.parseFrom(operation);
        } catch (InvalidProtocolBufferException e) {
            throw new AssertionError(e);
        }
    }

    private static String describe(SessionStamp stamp) {
        boolean isConditional = stamp.getAcknowledgedBelow() < stamp.getSequence();
        return stamp.getSequence() + (isConditional ? " (conditional)" : "");
    }

    static String describe(Lanes.Attempt attempt) {
        return "to " + attempt.partition() + ", sequence "
                + (attempt.stamp() == null ? "none" : describe(attempt.stamp())) + ": "
                + attempt.operations().stream()
                        .map(LanePrimary::decode)
                        .toList()
                        .toString()
                        .replaceAll("\\s+", " ");
    }
}
