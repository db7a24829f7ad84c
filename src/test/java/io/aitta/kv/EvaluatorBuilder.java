package io.aitta.kv;

import io.aitta.common.HeapBudget;
import io.aitta.common.SlotMap;
import io.aitta.kv.coordinator.Coordinator;
import io.aitta.kv.coordinator.Reconnaissance;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.space.TimeLimit;
import io.aitta.kv.space.WorkMemory;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.Publication;
import io.aitta.redis.DataCommands;
import java.util.Optional;
import java.util.function.IntFunction;
import java.util.function.Supplier;
import java.util.function.ToIntFunction;

/** Builds an {@link Evaluator} for a test. By default its memory has no limits, and no operation times out. */
public final class EvaluatorBuilder {
    private final RowReader store;
    private final ApplyStateRecord applied;
    private String ownNode = "";
    private long recoveryEpoch;
    private boolean isEssential;
    private TimeLimit timeLimit = new TimeLimit(TimeLimit.DEFAULT_NANOS, () -> 0);
    private SessionTable.Limits sessionLimits = SessionTable.Limits.DEFAULT;
    private HeapBudget heap = new HeapBudget(share -> Long.MAX_VALUE);
    private WorkMemory workMemory = new WorkMemory(Long.MAX_VALUE);
    private RemovalHistory removals = new RemovalHistory(Long.MAX_VALUE);
    private Deferral deferral = Deferral.NEVER;
    private ToIntFunction<Publication> subscribers = message -> 0;
    private IntFunction<Optional<String>> pinRejection = more -> Optional.empty();
    private Supplier<EventOptions> events = () -> EventOptions.NONE;

    public EvaluatorBuilder(RowReader store, ApplyStateRecord applied) {
        this.store = store;
        this.applied = applied;
    }

    public EvaluatorBuilder onNode(String node) {
        ownNode = node;
        return this;
    }

    public EvaluatorBuilder inRecoveryEpoch(long epoch) {
        recoveryEpoch = epoch;
        return this;
    }

    public EvaluatorBuilder essential(boolean essential) {
        isEssential = essential;
        return this;
    }

    public EvaluatorBuilder timedBy(TimeLimit limit) {
        timeLimit = limit;
        return this;
    }

    public EvaluatorBuilder withSessionLimits(SessionTable.Limits limits) {
        sessionLimits = limits;
        return this;
    }

    public EvaluatorBuilder chargedTo(HeapBudget budget) {
        heap = budget;
        return this;
    }

    public EvaluatorBuilder sharing(WorkMemory shared) {
        workMemory = shared;
        return this;
    }

    public EvaluatorBuilder recordingRemovalsIn(RemovalHistory shared) {
        removals = shared;
        return this;
    }

    public EvaluatorBuilder deferring(Deferral coldOperations) {
        deferral = coldOperations;
        return this;
    }

    public EvaluatorBuilder countingSubscribers(ToIntFunction<Publication> counter) {
        subscribers = counter;
        return this;
    }

    public EvaluatorBuilder withEvents(Supplier<EventOptions> options) {
        events = options;
        return this;
    }

    public Evaluator build() {
        return new Evaluator(store, applied, settings());
    }

    /** Builds the evaluator of a table's coordinator instead. */
    public Coordinator coordinator(long term, Supplier<SlotMap> partitions, Reconnaissance reconnaissance) {
        return new Coordinator(store, applied, term, settings(), partitions, reconnaissance);
    }

    private EvaluatorSettings settings() {
        return new EvaluatorSettings(
                DataCommands.TABLE,
                ownNode,
                recoveryEpoch,
                isEssential,
                timeLimit,
                sessionLimits,
                heap,
                workMemory,
                removals,
                deferral,
                subscribers,
                events,
                pinRejection);
    }

    EvaluatorBuilder limitingPins(IntFunction<Optional<String>> rejection) {
        pinRejection = rejection;
        return this;
    }
}
