package io.aitta.testkit;

import java.util.concurrent.CompletableFuture;

/** One run of a {@link TestNode}, from its start to its exit. Thread-safe. */
sealed interface NodeRun permits ForkedRun, InProcessRun {
    /** Completes with the exit status of {@code aitta serve} when the node's ports and its data directory are free. */
    CompletableFuture<Integer> exit();

    /** Begins a graceful shutdown. */
    void requestStop();

    /** Begins a crash. */
    void kill();
}
