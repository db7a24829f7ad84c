package io.aitta.common.round;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.Seeds;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executors;
import java.util.concurrent.Phaser;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

@Timeout(60)
class RoundExecutorTest {
    private RoundExecutor executor;

    private void start(int threads) {
        start(threads, 0);
    }

    private void start(int threads, int detached) {
        executor = new RoundExecutor(threads, detached, Executors.defaultThreadFactory());
    }

    @AfterEach
    void stop() throws InterruptedException {
        executor.shutdown();
        assertThat(executor.awaitTermination(20, TimeUnit.SECONDS)).isTrue();
    }

    @Test
    void tasksFromARoundWakeNoThreadBeforeItsEndAndRunInTheirOrder() throws InterruptedException {
        start(1);
        List<Integer> order = new CopyOnWriteArrayList<>();
        var done = new CountDownLatch(1);
        Round.run(() -> {
            IntStream.range(0, 3).forEach(i -> executor.execute(() -> order.add(i)));
            executor.execute(done::countDown);
            assertThat(executor.getPoolSize()).as("threads that were started").isZero();
        });
        done.await();
        assertThat(order).containsExactly(0, 1, 2);
    }

    @Test
    void aRoundEndsAlthoughThereIsAlwaysAnotherTask() throws Exception {
        start(1);
        var ended = new CompletableFuture<Void>();
        executor.execute(() -> {
            Round.atEnd(() -> ended.complete(null));
            repeatUntil(ended);
        });
        ended.get();
    }

    private void repeatUntil(CompletableFuture<?> ended) {
        if (!ended.isDone()) {
            executor.execute(() -> repeatUntil(ended));
        }
    }

    @Test
    void anotherThreadTakesOverTheTasksBehindABlockedTask() throws Exception {
        start(2);
        var second = new CompletableFuture<Void>();
        Round.run(() -> {
            executor.execute(second::join);
            executor.execute(() -> second.complete(null));
        });
        second.get();
    }

    @Test
    void slowTasksAreDetachedUpToTheBound() throws Exception {
        start(1, 3);
        var begun = new Semaphore(0);
        var gates = Stream.generate(CompletableFuture<Void>::new).limit(5).toList();
        try {
            gates.forEach(gate -> executor.execute(() -> {
                begun.release();
                gate.join();
            }));
            assertThat(begun.tryAcquire(4, 20, TimeUnit.SECONDS)).isTrue();
            assertThat(begun.tryAcquire(100, TimeUnit.MILLISECONDS)).isFalse();
            gates.get(0).complete(null);
            assertThat(begun.tryAcquire(20, TimeUnit.SECONDS)).isTrue();
        } finally {
            gates.forEach(gate -> gate.complete(null));
        }
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 1})
    void aSlowTaskDoesNotHoldBackTheActionsOfItsRound(int detached) throws Exception {
        start(1, detached);
        var earlier = new CompletableFuture<Void>();
        var later = new CompletableFuture<Void>();
        var done = new CompletableFuture<Boolean>();
        Round.run(() -> {
            executor.execute(() -> Round.atEnd(() -> earlier.complete(null)));
            executor.execute(() -> {
                earlier.join();
                Round.atEnd(() -> later.complete(null));
                done.complete(later.join() == null);
            });
        });
        assertThat(done.get()).isTrue();
    }

    /** Tasks end at about the time when they would be detached. A miscounted worker would show as a lost place. */
    @Test
    void everyTaskAndActionRunsOnceWhileWorkersAreDetached() throws InterruptedException {
        start(2, 8);
        var done = new Semaphore(0);
        var random = new Random(Seeds.first());
        for (int i = 0; i < 400; i++) {
            long nanos = random.nextLong(8_000_000);
            executor.execute(() -> {
                Round.atEnd(() -> done.release());
                LockSupport.parkNanos(nanos);
                Round.atEnd(() -> done.release());
            });
        }
        done.acquire(800);
        var allAtOnce = new Phaser(10);
        for (int i = 0; i < 10; i++) {
            executor.execute(allAtOnce::arriveAndAwaitAdvance);
        }
        allAtOnce.awaitAdvanceInterruptibly(0);
        assertThat(done.availablePermits()).isZero();
    }

    /** A handoff that records which of its methods is called. */
    private record Probe(CompletableFuture<Boolean> ranHere, Runnable work) implements Handoff {
        Probe(Runnable work) {
            this(new CompletableFuture<>(), work);
        }

        @Override
        public void run() {
            ranHere.complete(false);
        }

        @Override
        public void runHere() {
            ranHere.complete(true);
            work.run();
        }
    }

    /** Tries again if the monitor has taken the round's task for a slow one, as on a busy machine. */
    private void runOnWorkerAsHandoff(Runnable work) throws Exception {
        for (int i = 0; i < 100; i++) {
            var probe = new Probe(work);
            executor.execute(() -> Round.atEnd(probe));
            if (probe.ranHere().get()) {
                return;
            }
        }
        throw new AssertionError("no worker has performed the handoff itself");
    }

    @Test
    void aWorkerWithoutTasksPerformsItsHandoffAndTheTasksThatResult() throws Exception {
        start(1);
        var isSameThread = new CompletableFuture<Boolean>();
        runOnWorkerAsHandoff(() -> {
            var thread = Thread.currentThread();
            executor.execute(() -> isSameThread.complete(thread == Thread.currentThread()));
        });
        assertThat(isSameThread.get()).isTrue();
    }

    @Test
    void aHandoffThatBlocksHoldsUpNoTask() throws Exception {
        start(1);
        var gate = new CompletableFuture<Void>();
        runOnWorkerAsHandoff(gate::join);
        executor.execute(() -> gate.complete(null));
        gate.get();
    }

    @Test
    void aWorkerThatIsBusyOrSlowWakesTheOtherThread() throws Exception {
        start(1);
        var ofSlowTask = new Probe(() -> {});
        executor.execute(() -> {
            Round.atEnd(ofSlowTask);
            ofSlowTask.ranHere().join();
        });
        assertThat(ofSlowTask.ranHere().get()).isFalse();

        var ofBusyWorker = new Probe(() -> {});
        executor.execute(() -> {
            Round.atEnd(ofBusyWorker);
            repeatUntil(ofBusyWorker.ranHere());
        });
        assertThat(ofBusyWorker.ranHere().get()).isFalse();
    }

    @Test
    void theTasksBehindATaskThatThrowsStillRun() throws InterruptedException {
        start(1);
        var done = new CountDownLatch(1);
        Round.run(() -> {
            executor.execute(() -> {
                throw new IllegalStateException("a task fails, as the test wants it");
            });
            executor.execute(done::countDown);
        });
        done.await();
    }

    /** Each task arrives at about the time when the thread that ran the one before goes to sleep. */
    @ParameterizedTest
    @ValueSource(ints = {1, 4})
    void noWakeUpIsLost(int threads) {
        start(threads);
        var done = new Semaphore(0);
        for (int i = 0; i < 5_000; i++) {
            executor.execute(done::release);
            while (!done.tryAcquire()) {
                assertThat(Thread.interrupted()).as("task %d was never run", i).isFalse();
                Thread.yield();
            }
        }
    }

    @Test
    void afterTheShutdownWaitingTasksRunAndNewOnesAreRejected() throws InterruptedException {
        start(1);
        var gate = new CompletableFuture<Void>();
        var done = new CountDownLatch(1);
        executor.execute(gate::join);
        executor.execute(done::countDown);
        executor.shutdown();
        assertThatThrownBy(() -> executor.execute(() -> {})).isInstanceOf(RejectedExecutionException.class);
        gate.complete(null);
        done.await();
    }
}
