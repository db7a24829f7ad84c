package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.SizeLimits;
import io.aitta.common.SlotMap;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.kv.space.TimeLimit;
import io.aitta.kv.turns.TurnMessage;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import java.util.HashMap;
import java.util.List;

/** Runs an operation at a new coordinator of some partitions in memory, for the simulators of other packages. */
public final class OneTurn {
    private final List<MemoryState> partitions;
    private final long nowMillis;
    private final MemoryState store = new MemoryState();
    private final Coordinator coordinator;
    private long nanos;

    private OneTurn(List<MemoryState> partitions, long nowMillis) {
        this.partitions = partitions;
        this.nowMillis = nowMillis;
        var slots = new HashMap<Integer, SlotRange>();
        partitions.forEach(partition -> slots.put(slots.size(), SlotRanges.of(partition.applied)));
        long lastTerm = partitions.stream()
                .mapToLong(partition -> partition.applied.getLocks().getTurn().getTerm())
                .max()
                .orElseThrow();
        coordinator = new EvaluatorBuilder(store, store.applied.build())
                .timedBy(new TimeLimit(TimeLimit.DEFAULT_NANOS, () -> nanos))
                .coordinator(lastTerm + 1, () -> new SlotMap(slots));
    }

    /** Returns when the partitions have applied the write sets. */
    public static Outcome run(List<MemoryState> partitions, long nowMillis, byte[] operation) {
        return new OneTurn(partitions, nowMillis).run(operation);
    }

    private Outcome run(byte[] operation) {
        var request = new Evaluator.Request(null, List.of(operation));
        coordinator.begin(List.of(request), nowMillis * 1_000, SizeLimits.BATCH, 1);
        while (!coordinator.isEvaluated()) {
            exchange();
        }
        var result = coordinator.finish();
        assertThat(result.bugs()).isEmpty();
        store.write(EffectsCodec.decode(result.entry()));
        coordinator.applied();
        exchange();
        return store.parse(Outcome.parser(), result.outcomes().get(0));
    }

    private void exchange() {
        nanos += Coordinator.TICK_NANOS;
        for (List<TurnMessage> due; !(due = coordinator.proceed(nowMillis * 1_000)).isEmpty(); ) {
            due.forEach(message -> coordinator.onResponse(responseTo(message)));
        }
    }

    private TurnMessage.Response responseTo(TurnMessage message) {
        var partition = partitions.get(message.partition());
        if (message instanceof TurnMessage.ReadRows read) {
            var get = GetOperation.newBuilder().setRows(read.rows()).build();
            return new TurnMessage.RowsRead(read, partition.get(get, nowMillis).getRows());
        }
        var step = (TurnMessage.SendStep) message;
        var operation = Operation.newBuilder().setStep(step.step()).build();
        return new TurnMessage.Stepped(
                step, partition.apply(nowMillis, operation.toByteArray()).get(0).getStep(), 1);
    }
}
