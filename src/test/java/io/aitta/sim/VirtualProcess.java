package io.aitta.sim;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigFactory;
import io.aitta.common.round.Round;
import java.io.IOException;
import java.net.URL;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Enumeration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.AbstractExecutorService;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.jar.JarFile;
import org.apache.pekko.actor.AbstractScheduler;
import org.apache.pekko.actor.ActorSystem;
import org.apache.pekko.actor.Cancellable;
import org.apache.pekko.dispatch.DispatcherPrerequisites;
import org.apache.pekko.dispatch.ExecutorServiceConfigurator;
import org.apache.pekko.dispatch.ExecutorServiceFactory;
import org.apache.pekko.event.LoggingAdapter;
import scala.concurrent.ExecutionContext;
import scala.concurrent.duration.FiniteDuration;

/**
 * A process with an ActorSystem that has no threads and no clock of its own. The test's thread runs its tasks one at a
 * time, in an order that depends on a seed, at times of {@link VirtualTime}. The process can be paused, and killed at
 * any time.
 */
public final class VirtualProcess implements Executor {
    private static final String ID = "aitta-virtual-process";
    private static final List<String> DISPATCHERS = List.of(
            "pekko.actor.default-dispatcher",
            "pekko.actor.internal-dispatcher",
            "pekko.actor.default-blocking-io-dispatcher",
            "pekko.persistence.dispatchers.default-plugin-dispatcher",
            "pekko.persistence.dispatchers.default-replay-dispatcher",
            "pekko.persistence.dispatchers.default-stream-dispatcher",
            "aitta.replica-dispatcher",
            "aitta.bulk-dispatcher");
    /**
     * All processes by id. Pekko creates executors and schedulers from a Config only, so the Config contains the id.
     */
    private static final Map<String, VirtualProcess> ALL = new ConcurrentHashMap<>();

    private static final AtomicLong LAST = new AtomicLong();
    /** The next task is chosen from this many of the oldest ones, because real threads are roughly fair. */
    private static final int CANDIDATES = 4;

    /** Pekko compares its versions by parsing the manifest of every JAR, which is four fifths of the cost of a start. */
    private static final ClassLoader WITHOUT_MANIFESTS = new ClassLoader(VirtualProcess.class.getClassLoader()) {
        @Override
        public Enumeration<URL> getResources(String name) throws IOException {
            return name.equals(JarFile.MANIFEST_NAME) ? Collections.emptyEnumeration() : super.getResources(name);
        }
    };

    private final String id = "p" + LAST.incrementAndGet();
    private final VirtualTime time;
    private final Random random;
    private final List<Runnable> work = new ArrayList<>();
    private boolean isPaused;
    private boolean isEnded;

    public VirtualProcess(VirtualTime time, Random random) {
        this.time = time;
        this.random = random;
        ALL.put(id, this);
    }

    /** Starts an ActorSystem without remoting. */
    public ActorSystem start(String name, Config config) {
        var own = new HashMap<String, Object>();
        for (String dispatcher : DISPATCHERS) {
            own.put(dispatcher + ".type", "Dispatcher");
            own.put(dispatcher + ".executor", Threads.class.getName());
            own.put(dispatcher + ".throughput", 1 + random.nextInt(8));
            own.put(dispatcher + "." + ID, id);
        }
        own.put(ID, id);
        own.put("pekko.scheduler.implementation", Timers.class.getName());
        own.put("pekko.actor.provider", "local");
        // Pekko would wait for the start of any other logger.
        own.put("pekko.loggers", List.of("org.apache.pekko.event.Logging$StandardOutLogger"));
        own.put("pekko.library-extensions", List.of());
        own.put("pekko.use-slf4j", "off");
        own.put("pekko.stdout-loglevel", "OFF");
        own.put("pekko.logging-filter", "org.apache.pekko.event.DefaultLoggingFilter");
        return ActorSystem.create(name, ConfigFactory.parseMap(own).withFallback(config), WITHOUT_MANIFESTS);
    }

    /** Whether there is something to do now. */
    public boolean isReady() {
        return !isPaused && !isEnded && !work.isEmpty();
    }

    /** Runs one task, as a round. */
    public void work() {
        Round.run(work.remove(random.nextInt(Math.min(CANDIDATES, work.size()))));
    }

    public void pause() {
        isPaused = true;
    }

    public void resume() {
        isPaused = false;
    }

    public boolean isPaused() {
        return isPaused;
    }

    /** Kills the process: it never does anything again. */
    public void kill() {
        isEnded = true;
        work.clear();
        ALL.remove(id);
    }

    public boolean isEnded() {
        return isEnded;
    }

    /** Returns an executor whose tasks run in their order, among the other tasks of the process. */
    public Executor newThread() {
        var queue = new ArrayDeque<Runnable>();
        return task -> {
            queue.add(task);
            execute(() -> queue.remove().run());
        };
    }

    @Override
    public void execute(Runnable task) {
        if (!isEnded) {
            work.add(task);
        }
    }

    /** The executor that Pekko uses as its thread pool. */
    public static final class Threads extends ExecutorServiceConfigurator {
        private final VirtualProcess process;

        public Threads(Config config, DispatcherPrerequisites prerequisites) {
            super(config, prerequisites);
            process = ALL.get(config.getString(ID));
        }

        @Override
        public ExecutorServiceFactory createExecutorServiceFactory(String dispatcher, ThreadFactory threads) {
            return () -> new Work(process);
        }
    }

    private static final class Work extends AbstractExecutorService {
        private final VirtualProcess process;
        private boolean isShutdown;

        Work(VirtualProcess process) {
            this.process = process;
        }

        @Override
        public void execute(Runnable task) {
            process.execute(task);
        }

        @Override
        public void shutdown() {
            isShutdown = true;
        }

        @Override
        public List<Runnable> shutdownNow() {
            isShutdown = true;
            return List.of();
        }

        @Override
        public boolean isShutdown() {
            return isShutdown;
        }

        @Override
        public boolean isTerminated() {
            return isShutdown;
        }

        @Override
        public boolean awaitTermination(long timeout, TimeUnit unit) {
            return isShutdown;
        }
    }

    /** A scheduler for Pekko that uses the virtual time. */
    public static final class Timers extends AbstractScheduler {
        private static final double MAX_A_SECOND = 1_000_000;

        private final VirtualProcess process;

        public Timers(Config config, LoggingAdapter log, ThreadFactory threads) {
            process = ALL.get(config.getString(ID));
        }

        @Override
        public Cancellable scheduleOnce(FiniteDuration delay, Runnable action, ExecutionContext executor) {
            return new Timer(process.time.after(delay.toNanos(), () -> executor.execute(action)));
        }

        @Override
        public Cancellable schedule(
                FiniteDuration initialDelay, FiniteDuration interval, Runnable action, ExecutionContext executor) {
            var timer = new Timer(null);
            repeat(timer, initialDelay.toNanos(), interval.toNanos(), () -> executor.execute(action));
            return timer;
        }

        private void repeat(Timer timer, long delayNanos, long intervalNanos, Runnable action) {
            timer.event = process.time.after(delayNanos, () -> {
                if (!process.isEnded) {
                    action.run();
                    repeat(timer, intervalNanos, intervalNanos, action);
                }
            });
        }

        @Override
        public double maxFrequency() {
            return MAX_A_SECOND;
        }
    }

    private static final class Timer implements Cancellable {
        private VirtualTime.Event event;
        private boolean isCancelled;

        Timer(VirtualTime.Event event) {
            this.event = event;
        }

        @Override
        public boolean cancel() {
            isCancelled |= event.cancel();
            return isCancelled;
        }

        @Override
        public boolean isCancelled() {
            return isCancelled;
        }
    }
}
