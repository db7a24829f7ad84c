package io.aitta.partition.replica;

import com.google.common.base.Throwables;
import io.aitta.sim.VirtualProcess;
import java.util.concurrent.CompletableFuture;

/** Runs a waiting attempt as an event of a {@link ShellWorld}. While the attempt blocks, the rest of the world goes on. */
record SimulatedAttemptThreads(ShellWorld world, VirtualProcess process) implements AttemptThreads {
    private static final long POLL_NANOS = 100_000;

    @Override
    public void execute(Runnable attempt) {
        world.time.after(POLL_NANOS, () -> {
            if (!process.isEnded()) {

                attempt.run();
            }
        });
    }

    @Override
    public <T> T await(CompletableFuture<T> response, long timeoutNanos, T timedOut) {
        long endNanos = world.time.nanos() + timeoutNanos;
        while (!response.isDone() && !process.isEnded() && world.time.nanos() < endNanos) {
            try {
                world.until(world.time.nanos() + POLL_NANOS);
            } catch (RuntimeException | AssertionError ofOtherTask) {
                // The attempt would treat the exception as its own, and hide it if its coordinator has stopped.
                throw world.failed(Throwables.getStackTraceAsString(ofOtherTask));
            }
        }
        return process.isEnded() ? timedOut : response.getNow(timedOut);
    }
}
