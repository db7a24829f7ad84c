package io.aitta.storage.journal;

import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import scala.concurrent.Future;
import scala.concurrent.Promise;

/** Converts futures of the journal to the Scala futures that the plugin needs. */
final class Futures {
    private Futures() {}

    static <T> Future<T> toScala(CompletionStage<T> stage) {
        return toScala(stage, Function.identity());
    }

    /**
     * @param result maps the value of the stage. It must be quick, because it runs on the journal's thread. Callbacks
     *     of the returned future run on other threads
     */
    static <A, B> Future<B> toScala(CompletionStage<A> stage, Function<A, B> result) {
        Promise<B> promise = Promise.apply();
        stage.thenApply(result).whenComplete((value, failure) -> {
            if (failure == null) {
                promise.success(value);
            } else {
                promise.failure(failure instanceof CompletionException ? failure.getCause() : failure);
            }
        });
        return promise.future();
    }
}
