package io.aitta.tools.cli.command;

import io.aitta.client.AittaException.OutcomeUnknown;
import io.aitta.client.AittaException.Unavailable;
import io.aitta.tools.cli.text.Durations;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * The loop of all commands that wait for the cluster or follow it. It keeps polling while the cluster is unreachable,
 * and fails after a minute without a response. Ctrl-C stops it.
 */
public final class Polling {
    /** The default polling interval. */
    public static final Duration INTERVAL = Duration.ofMillis(300);

    private static final Duration MAX_UNREACHABLE = Duration.ofMinutes(1);

    /**
     * The result of one poll.
     *
     * @param value the result; null while the work is not done
     * @param pending what is left to do, in a few words
     */
    public record Status<T>(@Nullable T value, String pending) {
        public static <T> Status<T> done(T value) {
            return new Status<>(value, "");
        }

        public static <T> Status<T> pending(String what) {
            return new Status<>(null, what);
        }

        public boolean isDone() {
            return value != null;
        }
    }

    /** The result of polling. If the last status is not done, the wait has timed out or Ctrl-C has interrupted it. */
    public record Result<T>(Status<T> last, boolean interrupted) {}

    private Polling() {}

    /**
     * Polls until the work is done, and returns its result.
     *
     * @param timeout the longest time to wait; empty for no limit
     * @throws CommandException after the timeout or at Ctrl-C
     */
    public static <T> T await(Optional<Duration> timeout, Supplier<Status<T>> poll) {
        Result<T> result = poll(timeout, INTERVAL, poll);
        T value = result.last().value();
        if (value != null) {
            return value;
        }
        String continues = ", but the work continues: " + result.last().pending();
        throw result.interrupted()
                ? new CommandException(ExitStatus.INTERRUPTED, "no longer waiting" + continues)
                : CommandException.notFound("not done within " + Durations.format(timeout.orElseThrow()) + continues);
    }

    /** Like {@link #await}, but does not treat a timeout or Ctrl-C as an error. */
    @SuppressWarnings("try")
    public static <T> Result<T> poll(Optional<Duration> timeout, Duration interval, Supplier<Status<T>> poll) {
        var stop = new CountDownLatch(1);
        try (var interrupts = InterruptHandler.onCtrlC(stop::countDown)) {
            return poll(timeout, interval, poll, stop);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt(); // the prompt checks this flag
            return new Result<>(Status.pending("interrupted"), true);
        }
    }

    private static <T> Result<T> poll(
            Optional<Duration> timeout, Duration interval, Supplier<Status<T>> poll, CountDownLatch stop)
            throws InterruptedException {
        long startNanos = System.nanoTime();
        long respondedNanos = startNanos;
        while (true) {
            Status<T> status;
            try {
                status = poll.get();
                respondedNanos = System.nanoTime();
            } catch (Unavailable e) {
                if (System.nanoTime() - respondedNanos > MAX_UNREACHABLE.toNanos()) {
                    throw e;
                }
                status = Status.pending(CommandException.describe(e));
            } catch (OutcomeUnknown e) {
                if (Thread.interrupted()) {
                    throw new InterruptedException();
                }
                throw e;
            }
            Duration left = timeout.map(limit -> limit.minusNanos(System.nanoTime() - startNanos))
                    .orElse(interval);
            if (status.isDone() || left.isNegative()) {
                return new Result<>(status, false);
            }
            if (stop.await(Math.min(interval.toMillis(), left.toMillis() + 1), TimeUnit.MILLISECONDS)) {
                return new Result<>(status, true);
            }
        }
    }
}
