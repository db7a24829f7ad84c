package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.SizeLimits;
import io.aitta.common.SlotMap;
import io.aitta.common.SlotRange;
import io.aitta.kv.Evaluator.Request;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.kv.space.TimeLimit;
import io.aitta.kv.space.WorkMemory;
import io.aitta.kv.turns.TurnMessage;
import io.aitta.kv.turns.TurnSummary;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.Step;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** A table of several partitions in memory, with a coordinator. Every message arrives at once, or never. */
final class MemoryTable {
    static final long NOW_MILLIS = 1_700_000_000_000L;

    final List<MemoryState> partitions = new ArrayList<>();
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

    private final SlotMap slotMap;
    private final Coordinator coordinator;

    MemoryTable(int count) {
        var slots = new HashMap<Integer, SlotRange>();
        for (int id = 0; id < count; id++) {
            slots.put(id, SlotRange.evenPart(id, count));
            partitions.add(new MemoryState());
            partitions.get(id).applied.setSlots(SlotRanges.encode(slots.get(id)));
        }
        slotMap = new SlotMap(slots);
        coordinator = new EvaluatorBuilder(store, store.applied.build())
                .timedBy(new TimeLimit(TimeLimit.DEFAULT_NANOS, () -> nanos))
                .sharing(memory)
                .coordinator(1, () -> slotMap);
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

    /** Runs a turn to its commit, and delivers its write sets to the partitions that are up. */
    Evaluator.Result turn(Request... requests) {
        coordinator.begin(List.of(requests), NOW_MILLIS * 1_000, SizeLimits.BATCH, 4096);
        for (exchange(); !coordinator.isEvaluated(); exchange()) {
            nanos += Coordinator.TICK_NANOS;
        }
        var result = coordinator.finish();
        assertThat(result.bugs()).isEmpty();
        store.write(EffectsCodec.decode(result.entry()));
        turns.add(coordinator.applied());
        // Longer than the coordinator lingers.
        nanos += 50_000_000;
        exchange();
        return result;
    }

    /** Lets time pass, and returns whether the lanes should send again what was set aside. */
    boolean idleFor(long millis) {
        nanos += millis * 1_000_000;
        exchange();
        return coordinator.takeRecovery();
    }

    private void exchange() {
        for (List<TurnMessage> due; !(due = coordinator.proceed(NOW_MILLIS * 1_000)).isEmpty(); ) {
            messages.addAll(due);
            nanos += messageNanos;
            due.forEach(message -> coordinator.onResponse(responseTo(message)));
        }
    }

    private TurnMessage.Response responseTo(TurnMessage message) {
        var partition = partitions.get(message.partition());
        if (down.contains(message.partition())) {
            return new TurnMessage.Failed(message, "its nodes cannot be reached");
        } else if (message instanceof TurnMessage.ReadRows read) {
            var get = GetOperation.newBuilder().setRows(read.rows()).build();
            return new TurnMessage.RowsRead(read, partition.get(get, NOW_MILLIS).getRows());
        }
        var step = (TurnMessage.SendStep) message;
        var outcomes = partition.apply(
                NOW_MILLIS, Operation.newBuilder().setStep(step.step()).build().toByteArray());
        return new TurnMessage.Stepped(step, outcomes.get(0).getStep(), messages.size());
    }

    List<Step> steps() {
        return messages.stream()
                .flatMap(message ->
                        message instanceof TurnMessage.SendStep sent ? Stream.of(sent.step()) : Stream.empty())
                .toList();
    }
}
