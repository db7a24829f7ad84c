package io.aitta.api.redis;

import io.aitta.api.ApiException;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.proto.record.v1.Outcome;
import java.util.List;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import java.util.function.Supplier;

/** The result of reading a command's arguments: its {@link Reply}, or the work that leads to the reply. */
sealed interface Plan permits Reply, Plan.Keyed, Plan.Alone {
    /**
     * Reads and writes of keys. Steps in different partitions run at the same time, those in one partition in their
     * order.
     *
     * @param then makes the reply, or a plan for further work, from the outcomes; there is one outcome for each step
     */
    record Keyed(List<Step> steps, Function<List<Outcome>, Plan> then) implements Plan {
        /** The plan that follows when all steps are done. Throws the first error of a step. */
        Plan next() {
            for (Step step : steps) {
                if (step.problem != null) {
                    boolean isInPart =
                            !step.problem.isOutcomeUnknown() && steps.stream().anyMatch(Step::mayHaveWritten);
                    throw RedisException.of(
                            isInPart
                                    ? ApiException.outcomeUnknown(
                                            "a part of it has failed: " + step.problem.message(), false)
                                    : step.problem,
                            step.operation);
                }
                requireDone(step, step.outcome);
            }
            return then.apply(steps.stream().map(step -> step.outcome).toList());
        }

        static void requireDone(Step step, Outcome outcome) {
            if (outcome.hasRejected()) {
                throw RedisException.of(ApiException.rejectedByReplica(outcome.getRejected()), step.operation);
            }
        }
    }

    /**
     * Work that must not overlap with other commands. Earlier ones complete before it begins, and later ones wait for
     * it.
     */
    record Alone(Supplier<CompletionStage<Reply>> work) implements Plan {}

    static Plan read(Step step, Function<GetOutcome, Reply> toReply) {
        return new Keyed(
                List.of(step), outcomes -> toReply.apply(outcomes.get(0).getGet()));
    }
}
