package io.aitta.storage.rocksdb;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.SlotRange;
import io.aitta.kv.Evaluator;
import io.aitta.kv.EvaluatorBuilder;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.kv.rows.SlotRanges;
import java.util.List;

/** Makes log entries for a store, as its primary would, but without a limit on their size. */
public final class Entries {

    private Entries() {}

    /** Evaluates operations as the store's next entry, without applying it. */
    public static Evaluator.Result evaluate(ReplicaStore store, long nowMillis, List<byte[]> operations) {
        var result = new EvaluatorBuilder(store.rows(), store.applyState())
                .build()
                .evaluate(operations, nowMillis, Long.MAX_VALUE);
        assertThat(result.bugs()).isEmpty();
        assertThat(result.outcomes()).hasSameSizeAs(operations);
        return result;
    }

    /** Evaluates operations and applies them as the next entry, in term 1. Returns their outcomes. */
    public static List<byte[]> apply(ReplicaStore store, long nowMillis, List<byte[]> operations) {
        var result = evaluate(store, nowMillis, operations);
        store.apply(store.applyState().getAppliedIndex() + 1, 1, result.entry());
        return result.outcomes();
    }

    /** Applies a split as the next entry, in term 1. */
    public static void split(ReplicaStore parent, int child, SlotRange slots) {
        var state = parent.applyState();
        var effects = EffectsCodec.decode(
                evaluate(parent, state.getTimestampMillis(), List.of()).entry())
                .toBuilder();
        effects.getSplitBuilder().setChild(child).setSlots(SlotRanges.encode(slots));
        parent.apply(state.getAppliedIndex() + 1, 1, EffectsCodec.encode(effects));
    }
}
