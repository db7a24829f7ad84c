package io.aitta.seedsearch;

import com.google.common.base.Throwables;
import com.google.common.util.concurrent.Uninterruptibles;
import io.aitta.Seeds;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.lang.management.ManagementFactory;
import java.lang.reflect.Method;
import java.nio.charset.Charset;
import java.time.Duration;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.Stream;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.launcher.Launcher;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;
import org.junit.platform.launcher.listeners.SummaryGeneratingListener;

/** The program of a {@link Worker}'s JVM. It reads one line for each batch, and responds with one line after the test's output. */
final class WorkerMain {
    static final String RESPONSE = "end-of-batch ";

    /** Most batches take seconds of CPU time, and the largest minimum a few minutes. Elapsed time would be no measure on a busy machine. */
    private static final Duration MAX_CPU_TIME = Duration.ofMinutes(30);

    /** A test that could run gets CPU time while the watchdog, which has the same priority, wakes up this often. */
    private static final int MAX_IDLE_TICKS = 600;

    private static final int MESSAGE_LINES = 40;
    private static final int STACK_FRAMES = 20;

    private final Launcher launcher = LauncherFactory.create();
    private final ExecutorService executor = Executors.newSingleThreadExecutor();
    private final Thread testThread =
            CompletableFuture.supplyAsync(Thread::currentThread, executor).join();
    private Duration reportedCpuTime = Duration.ZERO;

    public static void main(String[] arguments) {
        // Ctrl-C reaches the whole process group. If this JVM exited before the search noticed, its batch would count
        // as failed.
        Runtime.getRuntime()
                .addShutdownHook(new Thread(() -> Uninterruptibles.sleepUninterruptibly(Duration.ofSeconds(30))));
        try (var requests = new BufferedReader(new InputStreamReader(System.in, Charset.defaultCharset()))) {
            var worker = new WorkerMain();
            for (String request; (request = requests.readLine()) != null; ) {
                worker.respond(worker.run(request));
            }
        } catch (Throwable broken) {
            broken.printStackTrace();
        } finally {
            Runtime.getRuntime().halt(1);
        }
    }

    static String request(Batch batch) {
        var method = batch.simulator().method();
        return method.getDeclaringClass().getName() + " " + method.getName() + " " + batch.firstSeed() + " "
                + batch.count();
    }

    /** Returns the failure of the batch, if any. */
    private Optional<Throwable> run(String request) throws ClassNotFoundException, InterruptedException {
        String[] words = request.split(" ");
        var method = SimulatorMethod.of(
                        Class.forName(words[0], false, getClass().getClassLoader()))
                .stream()
                .map(SimulatorMethod::method)
                .filter(candidate -> candidate.getName().equals(words[1]))
                .findFirst()
                .orElseThrow();
        System.setProperty(Seeds.FIRST, words[2]);
        System.setProperty(Seeds.COUNT, words[3]);
        return watch(executor.submit(() -> runTest(method)));
    }

    private Optional<Throwable> runTest(Method method) {
        var listener = new SummaryGeneratingListener();
        launcher.execute(
                LauncherDiscoveryRequestBuilder.request()
                        .selectors(DiscoverySelectors.selectMethod(method.getDeclaringClass(), method))
                        .build(),
                listener);
        var summary = listener.getSummary();
        if (summary.getTotalFailureCount() == 0 && summary.getTestsSucceededCount() == 0) {
            return Optional.of(new AssertionError("the simulator was skipped, or is not a test"));
        }
        return summary.getFailures().stream().findFirst().map(failure -> failure.getException());
    }

    /** Waits until the test ends, or is found to hang. */
    private Optional<Throwable> watch(Future<Optional<Throwable>> test) throws InterruptedException {
        long lastNanos = 0;
        int idleTicks = 0;
        while (idleTicks < MAX_IDLE_TICKS && cpuTimeOfBatch().compareTo(MAX_CPU_TIME) < 0) {
            try {
                return test.get(1, TimeUnit.SECONDS);
            } catch (ExecutionException broken) {
                return Optional.of(broken);
            } catch (TimeoutException stillRunning) {
                long nanos = ManagementFactory.getThreadMXBean().getThreadCpuTime(testThread.getId());
                idleTicks = nanos == lastNanos ? idleTicks + 1 : 0;
                lastNanos = nanos;
            }
        }
        var hang = new AssertionError(
                "the simulator hangs, after " + cpuTimeOfBatch().toSeconds() + " s of CPU time");
        hang.setStackTrace(testThread.getStackTrace());
        return Optional.of(hang);
    }

    private Duration cpuTimeOfBatch() {
        return ProcessHandle.current().info().totalCpuDuration().orElseThrow().minus(reportedCpuTime);
    }

    private void respond(Optional<Throwable> failure) {
        failure.ifPresent(WorkerMain::print);
        var cpuTime = cpuTimeOfBatch();
        reportedCpuTime = reportedCpuTime.plus(cpuTime);
        String seed = failure.orElse(null) instanceof Seeds.Failure ofSeed ? " " + ofSeed.seed() : "";
        System.out.println("\n" + RESPONSE + failure.isEmpty() + " " + cpuTime + seed);
    }

    static Batch.Result parseResponse(String line, String output) {
        String[] words = line.substring(RESPONSE.length()).split(" ");
        var seed = words.length > 2 ? OptionalLong.of(Long.parseLong(words[2])) : OptionalLong.empty();
        return new Batch.Result(Boolean.parseBoolean(words[0]), seed, Duration.parse(words[1]), output);
    }

    /** Prints enough to tell failures apart. Repeating the seed gives the whole trace. */
    private static void print(Throwable failure) {
        var cause = failure instanceof Seeds.Failure ? failure.getCause() : failure;
        cause.toString().lines().limit(MESSAGE_LINES).forEach(line -> System.out.printf("%.500s%n", line));
        Stream.of(Throwables.getRootCause(failure).getStackTrace())
                .limit(STACK_FRAMES)
                .forEach(frame -> System.out.println("  at " + frame));
    }
}
