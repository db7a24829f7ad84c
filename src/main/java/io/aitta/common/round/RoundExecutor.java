package io.aitta.common.round;

import com.typesafe.config.Config;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.pekko.dispatch.DispatcherPrerequisites;
import org.apache.pekko.dispatch.ExecutorServiceConfigurator;
import org.apache.pekko.dispatch.ExecutorServiceFactory;
import org.apache.pekko.dispatch.MonitorableThreadFactory;
import org.apache.pekko.dispatch.ThreadPoolConfig;

/**
 * A thread pool that works in {@link Round rounds}. A thread runs the waiting tasks in order, and the tasks that these
 * create, until none is left. So a round grows with the load, and a lone task is not delayed. Thread-safe.
 */
public final class RoundExecutor extends ThreadPoolExecutor {
    /** A round starts no more tasks after this long, which bounds the delay of disk writes and outgoing messages. */
    private static final long MAX_ROUND_NANOS = TimeUnit.MILLISECONDS.toNanos(5);

    private final Queue<Runnable> tasks = new ConcurrentLinkedQueue<>();
    /** The number of threads that are in a round, or were asked to start one. */
    private final AtomicInteger working = new AtomicInteger();

    private final Runnable wake = this::wake;

    RoundExecutor(int threads, ThreadFactory factory) {
        // The pool only rejects work after its shutdown. The threads that are still working then run the remaining
        // tasks.
        super(threads, threads, 0, TimeUnit.SECONDS, new LinkedBlockingQueue<>(), factory, new DiscardPolicy());
    }

    /** If the caller is in a round, waking a worker is deferred until the round ends. */
    @Override
    public void execute(Runnable task) {
        if (isShutdown()) {
            throw new RejectedExecutionException("the dispatcher has been shut down");
        }
        tasks.add(task);
        Round.atEnd(wake);
    }

    /** Wakes one more worker, if there is a task for it. */
    private void wake() {
        for (int now = working.get(); now < getCorePoolSize() && !tasks.isEmpty(); now = working.get()) {
            if (working.compareAndSet(now, now + 1)) {
                super.execute(this::work);
                return;
            }
        }
    }

    private void work() {
        try {
            while (!tasks.isEmpty()) {
                Round.run(this::runTasks, tasks::isEmpty);
            }
        } finally {
            working.decrementAndGet();
            // A task may have arrived while all threads counted as working.
            wake();
        }
    }

    private void runTasks() {
        long end = System.nanoTime() + MAX_ROUND_NANOS;
        Runnable task;
        while (System.nanoTime() - end < 0 && (task = tasks.poll()) != null) {
            // This task may be slow, so wake another thread for the next one.
            wake();
            task.run();
        }
    }

    /**
     * Creates the executor of a Pekko dispatcher. The number of threads is the number of processors times the
     * dispatcher's setting {@code threads.factor}, rounded up, within {@code threads.min} and {@code threads.max}.
     */
    public static final class Configurator extends ExecutorServiceConfigurator {
        private final int threads;

        public Configurator(Config config, DispatcherPrerequisites prerequisites) {
            super(config, prerequisites);
            threads = threads(config);
        }

        /** @param config of the dispatcher */
        public static int threads(Config config) {
            return ThreadPoolConfig.scaledPoolSize(
                    config.getInt("threads.min"), config.getDouble("threads.factor"), config.getInt("threads.max"));
        }

        @Override
        public ExecutorServiceFactory createExecutorServiceFactory(String dispatcher, ThreadFactory factory) {
            var named = factory instanceof MonitorableThreadFactory pekko
                    ? pekko.withName(pekko.name() + "-" + dispatcher)
                    : factory;
            return () -> new RoundExecutor(threads, named);
        }
    }
}
