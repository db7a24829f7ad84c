package io.aitta.api.admin;

import static org.assertj.core.api.Assertions.catchThrowable;

import io.aitta.api.ApiException;
import io.aitta.api.Call;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/** Calls services directly, without gRPC, and waits for their results. */
final class Responses {
    private Responses() {}

    static Call soon() {
        return withinMillis(20_000);
    }

    static Call withinMillis(long millis) {
        return Call.ofOtherPort(System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(millis))
                .by(Call.UNRESTRICTED);
    }

    static <T> T done(CompletionStage<T> response) {
        return response.toCompletableFuture().orTimeout(20, TimeUnit.SECONDS).join();
    }

    /** Returns the reason why a call is rejected. The call may throw, or its stage may fail. */
    static ApiException rejection(Supplier<CompletionStage<?>> call) {
        Throwable failure = catchThrowable(() -> done(call.get()));
        return (ApiException) (failure instanceof CompletionException ? failure.getCause() : failure);
    }
}
