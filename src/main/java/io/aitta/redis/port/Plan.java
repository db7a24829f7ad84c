package io.aitta.redis.port;

import io.aitta.api.ApiException;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.port.resp.Errors;
import io.aitta.redis.pubsub.Publisher;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** The result of parsing a command: its {@link Reply}, or the work needed to produce it. */
public sealed interface Plan permits Reply, Plan.Keyed, Plan.Async, Plan.Later, Waiter {
    /**
     * Reads and writes of keys. Fragments in different partitions run concurrently, those in one partition in order.
     *
     * @param then builds the reply, or a plan for further work, from the replies of the fragments. It is not called if a
     *     fragment has failed
     */
    record Keyed(List<Fragment> fragments, Function<List<RedisReply>, Plan> then) implements Plan {
        /** Completes when the messages that the fragments have published are delivered; null if there are none. */
        @Nullable
        CompletionStage<?> delivered(Publisher publisher) {
            for (Fragment fragment : fragments) {
                // Only a script or transaction publishes, and that is one fragment.
                if (fragment.outcome != null && fragment.outcome.getPublishedIn() != 0) {
                    return publisher.delivered(fragment.written.get(0).partition(), fragment.outcome.getPublishedIn());
                }
            }
            return null;
        }

        /** The plan that follows when all fragments are done. Throws the first error of a fragment. */
        public Plan next() {
            return next(false);
        }

        /**
         * A rejection, such as LOADING, tells the client that nothing has happened. So it becomes an unknown outcome if
         * another fragment of the command may have written.
         *
         * @param hasWritten whether an earlier plan of the command may have written
         */
        Plan next(boolean hasWritten) {
            var replies = new ArrayList<RedisReply>(fragments.size());
            for (Fragment fragment : fragments) {

                var failure = fragment.failure();
                if (failure != null && !failure.isOutcomeUnknown() && (hasWritten || mayHaveWritten())) {
                    throw Errors.of(
                            ApiException.outcomeUnknown("a part of it has failed: " + failure.message(), false));
                }
                replies.add(fragment.reply());
            }
            return then.apply(replies);
        }

        boolean mayHaveWritten() {
            return fragments.stream().anyMatch(Fragment::mayHaveWritten);
        }
    }

    /** Any other asynchronous work. {@link Command#exclusive} decides whether other commands may overlap with it. */
    record Async(Supplier<CompletionStage<Reply>> work) implements Plan {}

    /** Asynchronous work that decides how the command continues. Only for {@linkplain Command#exclusive exclusive} commands. */
    record Later(Supplier<CompletionStage<Plan>> work) implements Plan {}
}
