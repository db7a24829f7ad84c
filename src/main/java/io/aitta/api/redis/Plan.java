package io.aitta.api.redis;

import io.aitta.api.pubsub.Publisher;
import io.aitta.api.redis.resp.Errors;
import io.aitta.proto.v1.RedisReply;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** The result of parsing a command: its {@link Reply}, or the work needed to produce it. */
public sealed interface Plan permits Reply, Plan.Keyed, Plan.Async, Plan.Later, Waiter {
    /**
     * Reads and writes of keys. Steps in different partitions run concurrently, those in one partition in order.
     *
     * @param then builds the reply, or a plan for further work, from the replies of the steps. It is not called if a
     *     step has failed
     */
    record Keyed(List<Step> steps, Function<List<RedisReply>, Plan> then) implements Plan {
        /** Completes when the messages that the steps have published are delivered; null if there are none. */
        @Nullable
        CompletionStage<?> delivered(Publisher publisher) {
            for (Step step : steps) {
                // Only a script or transaction publishes, and that is one step.
                if (step.outcome != null && step.outcome.getPublishedIn() != 0) {
                    return publisher.delivered(step.written.get(0).partition(), step.outcome.getPublishedIn());
                }
            }
            return null;
        }

        /** The plan that follows when all steps are done. Throws the first error of a step. */
        public Plan next() {
            var replies = new ArrayList<RedisReply>(steps.size());
            for (Step step : steps) {

                var error = step.errorAmong(steps);
                if (error != null) {
                    throw Errors.of(error);
                }
                replies.add(step.reply());
            }
            return then.apply(replies);
        }
    }

    /** Any other asynchronous work. {@link Command#exclusive} decides whether other commands may overlap with it. */
    record Async(Supplier<CompletionStage<Reply>> work) implements Plan {}

    /** Asynchronous work that decides how the command continues. Only for {@linkplain Command#exclusive exclusive} commands. */
    record Later(Supplier<CompletionStage<Plan>> work) implements Plan {}
}
