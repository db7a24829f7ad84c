package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.SizeLimits;
import io.aitta.common.SlotMap;
import io.aitta.common.SlotRange;
import io.aitta.kv.Evaluator.Request;
import io.aitta.kv.coordinator.Coordinator;
import io.aitta.kv.coordinator.Reconnaissance;
import io.aitta.kv.coordinator.RowSource;
import io.aitta.kv.coordinator.TurnMessage;
import io.aitta.kv.coordinator.TurnSummary;
import io.aitta.kv.coordinator.WaitingAttempt;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.kv.space.TimeLimit;
import io.aitta.kv.space.WorkMemory;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.LockRequest;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.IntPredicate;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** A table of several partitions in memory, with a coordinator. Every message arrives at once, or never. */
public final class MemoryTable implements RowSource {
    static final long NOW_MILLIS = 1_700_000_000_000L;

    final List<MemoryState> partitions;
    final MemoryState store = new MemoryState();

    /** The partitions that do not respond. */
    final Set<Integer> down = new HashSet<>();

    /** All messages so far, and the statistics of all turns. */
    final List<TurnMessage> messages = new ArrayList<>();

    final List<TurnSummary> turns = new ArrayList<>();
    final WorkMemory memory = new WorkMemory(1 << 20);

    long nanos;

    /** How long each message takes. */
    long messageNanos;

    /** How far the coordinator's clock advances whenever it is read. */
    long tickNanos;

    /** The partitions with a replica on the coordinator's node. */
    IntPredicate local = partition -> false;

    /** Runs before each read of a waiting attempt. */
    Runnable onWaitingRead = () -> {};

    final Coordinator coordinator;
    private final SlotMap slotMap;
    private final long nowMillis;

    MemoryTable(int count) {
        this(count, TimeLimit.DEFAULT_NANOS);
    }

    MemoryTable(int count, long limitNanos) {
        this(
                IntStream.range(0, count)
                        .mapToObj(id -> partition(SlotRange.evenPart(id, count)))
                        .toList(),
                NOW_MILLIS,
                limitNanos);
    }

    private MemoryTable(List<MemoryState> partitions, long nowMillis, long limitNanos) {
        this.partitions = partitions;
        this.nowMillis = nowMillis;
        var slots = new HashMap<Integer, SlotRange>();
        partitions.forEach(partition -> slots.put(slots.size(), SlotRanges.of(partition.applied)));
        slotMap = new SlotMap(slots);
        long lastTerm = partitions.stream()
                .mapToLong(partition -> partition.applied.getLocks().getTurn().getTerm())
                .max()
                .orElseThrow();
        coordinator = new EvaluatorBuilder(store, store.applied.build())
                .timedBy(new TimeLimit(limitNanos, () -> nanos += tickNanos))
                .sharing(memory)
                .coordinator(
                        lastTerm + 1,
                        () -> slotMap,
                        new Reconnaissance(
                                Reconnaissance.TRIES,
                                id -> local.test(id) ? Optional.of(partitions.get(id)) : Optional.empty()));
    }

    private static MemoryState partition(SlotRange slots) {
        var partition = new MemoryState();
        partition.applied.setSlots(SlotRanges.encode(slots));
        return partition;
    }

    /** Runs an operation at a new coordinator of these partitions, and returns when they have applied the write sets. */
    public static Outcome runOnce(List<MemoryState> partitions, long nowMillis, byte[] operation) {
        return new MemoryTable(partitions, nowMillis, TimeLimit.DEFAULT_NANOS).run(operation);
    }

    /** The same partitions with a new coordinator. */
    MemoryTable withLimit(long limitNanos) {
        return new MemoryTable(partitions, nowMillis, limitNanos);
    }

    /** A key in the given partition. Different names give different keys. */
    String keyIn(int partition, String name) {
        return IntStream.iterate(0, number -> number + 1)
                .mapToObj(number -> name + "-" + number)
                .filter(key -> slotMap.partitionOf(key.getBytes(StandardCharsets.UTF_8)) == partition)
                .findFirst()
                .orElseThrow();
    }

    /** Runs a Redis command at the coordinator. */
    Outcome run(Object... arguments) {
        return run(Commands.write(arguments));
    }

    Outcome run(byte[] operation) {
        return store.parse(
                Outcome.parser(),
                turn(new Request(null, List.of(operation))).outcomes().get(0));
    }

    /** The outcomes of one turn, in which each operation has a connection of its own. */
    List<Outcome> runAll(List<byte[]> operations) {
        var tags = IntStream.range(0, operations.size()).mapToObj(number -> Deferral.tag(number, true));
        return turn(new Request(null, operations, tags.toList())).outcomes().stream()
                .map(outcome -> store.parse(Outcome.parser(), outcome))
                .toList();
    }

    /** @param atMillis the coordinator's time */
    void evaluate(long atMillis, Request... requests) {
        coordinator.begin(List.of(requests), atMillis * 1_000, SizeLimits.BATCH, 4096);
        for (exchange(); !coordinator.isEvaluated(); exchange()) {
            nanos += Coordinator.TICK_NANOS;
        }
    }

    /** Runs a turn to its commit, and delivers its write sets to the partitions that are up. */
    Evaluator.Result turn(Request... requests) {
        evaluate(nowMillis, requests);
        var result = coordinator.finish();
        assertThat(result.bugs()).isEmpty();
        store.write(EffectsCodec.decode(result.entry()));
        turns.add(coordinator.applied());
        // So that the turns are not steady.
        nanos += 50_000_000;
        exchange();
        return result;
    }

    /** Begins a turn, and returns its first waiting attempt, which has not run yet. */
    WaitingAttempt untilWaitingAttempt(byte[] operation) {
        var launched = new ArrayList<WaitingAttempt>();
        coordinator.begin(List.of(new Request(null, List.of(operation))), nowMillis * 1_000, SizeLimits.BATCH, 1);
        exchange(launched::add);
        return launched.get(0);
    }

    /** Lets time pass, and returns whether the lanes should send again what was set aside. */
    boolean idleFor(long millis) {
        nanos += millis * 1_000_000;
        exchange();
        return coordinator.takeRecovery();
    }

    private void exchange() {
        exchange(attempt -> attempt.run(this));
    }

    private void exchange(Consumer<WaitingAttempt> launcher) {
        for (List<TurnMessage> due; !(due = coordinator.proceed(launcher)).isEmpty(); ) {
            messages.addAll(due);
            nanos += messageNanos;
            due.forEach(message -> coordinator.onResponse(responseTo(message)));
        }
    }

    @Override
    public TurnMessage.Response read(TurnMessage.ReadRows read, long timeoutNanos) {
        onWaitingRead.run();
        if (!local.test(read.partition())) {
            messages.add(read);
            nanos += Math.min(messageNanos, timeoutNanos);
            if (messageNanos > timeoutNanos) {
                return new TurnMessage.Failed(read, "no response");
            }
        }
        return responseTo(read);
    }

    @Override
    public boolean isLocal(int partition, long index) {
        return local.test(partition);
    }

    private TurnMessage.Response responseTo(TurnMessage message) {
        var partition = partitions.get(message.partition());
        if (down.contains(message.partition())) {
            return new TurnMessage.Failed(message, "its nodes cannot be reached");
        } else if (message instanceof TurnMessage.ReadRows read) {
            var get = GetOperation.newBuilder().setRows(read.rows()).build();
            return new TurnMessage.RowsRead(read, partition.get(get, nowMillis).getRows());
        }
        var lock = (TurnMessage.SendLockRequest) message;
        var outcomes = partition.apply(
                nowMillis,
                Operation.newBuilder().setLock(lock.lockRequest()).build().toByteArray());
        return new TurnMessage.LockResponse(lock, outcomes.get(0).getLock(), messages.size());
    }

    List<LockRequest> lockRequests() {
        return messages.stream()
                .flatMap(message -> message instanceof TurnMessage.SendLockRequest sent
                        ? Stream.of(sent.lockRequest())
                        : Stream.empty())
                .toList();
    }
}
