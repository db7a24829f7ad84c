package io.aitta.multijvm;

import io.aitta.Seeds;
import io.aitta.platform.config.Directories;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.TestExecutionExceptionHandler;

/**
 * A JUnit extension for tests with real nodes. It creates clusters and chooses the random seed. After the test, it
 * stops all nodes and removes their data, even if the test failed. In that case it also prints the last lines of
 * the nodes' logs; the whole logs are in {@code target/multijvm}.
 */
final class Stage implements BeforeEachCallback, AfterEachCallback, TestExecutionExceptionHandler {
    /** Repeat a test with {@code -Daitta.multijvm.seed=N}. Everything that depends on timing will still differ. */
    private static final String SEED = "aitta.multijvm.seed";

    private final List<Cluster> clusters = new ArrayList<>();
    private String name;
    private Path data;
    private Random random;
    private long begin;
    private ExtensionContext test;
    private SharedClusters sharedClusters;
    /** The plan of the shared cluster that the test uses; null if it uses none. */
    private Cluster.Plan sharedPlan;

    Cluster cluster(Cluster.Plan plan) {
        var cluster = new Cluster(plan, data, Path.of("target", "multijvm", name));
        clusters.add(cluster);
        return cluster;
    }

    /**
     * A running cluster that tests share, one test at a time, each with its own table. After a test that
     * fails, the next test gets a new cluster.
     */
    Cluster shared(Cluster.Plan plan) {
        sharedPlan = plan;
        sharedClusters = SharedClusters.of(test, plan);
        try {
            return sharedClusters.take(plan);
        } catch (RuntimeException | AssertionError broken) {
            sharedClusters.discard(plan);
            throw broken;
        }
    }

    /** Creates a table in the shared cluster for this test only. Each node is primary of one partition. */
    String ownTable() {
        return sharedClusters.ownTable(sharedPlan);
    }

    Random random() {
        return random;
    }

    /** Prints a line to the output of the tests. */
    void say(String format, Object... arguments) {
        System.out.printf("%s [%.1f s] %s%n", name, seconds(), String.format(format, arguments));
    }

    private double seconds() {
        return (System.nanoTime() - begin) / 1e9;
    }

    @Override
    public void beforeEach(ExtensionContext context) throws IOException {
        begin = System.nanoTime();
        test = context;
        sharedPlan = null;
        name = context.getRequiredTestClass().getSimpleName() + "."
                + context.getRequiredTestMethod().getName();
        data = Files.createTempDirectory("aitta-multijvm-");
        Directories.delete(Path.of("target", "multijvm", name));
        long seed = Long.getLong(SEED, Seeds.first());
        random = new Random(seed);
        say("begins with -D%s=%d", SEED, seed);
    }

    @Override
    public void handleTestExecutionException(ExtensionContext context, Throwable failure) throws Throwable {
        say("failed: %s", failure);
        clusters.forEach(cluster -> System.out.println(cluster.logTails()));
        if (sharedPlan != null) {
            sharedClusters.discard(sharedPlan);
        }
        throw failure;
    }

    @Override
    public void afterEach(ExtensionContext context) throws IOException {
        try {
            for (var cluster : clusters) {
                cluster.close();
            }
        } finally {
            clusters.clear();
            Directories.delete(data);
        }
        say("is over");
    }
}
