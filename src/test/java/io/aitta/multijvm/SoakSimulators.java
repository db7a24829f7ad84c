package io.aitta.multijvm;

import com.google.common.util.concurrent.Uninterruptibles;
import io.aitta.seedsearch.SeedSearch;
import io.aitta.seedsearch.SimulatorMethod;
import io.aitta.seedsearch.Worker;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Random;
import java.util.concurrent.TimeUnit;

/** Runs a {@link SeedSearch} during a {@link Soak}. It pauses after each batch, so that it takes only its share of the time. */
final class SoakSimulators implements AutoCloseable {
    private final SeedSearch search;
    private final Worker worker;
    private final int percent;
    private final SoakLog log;
    private final Thread thread = new Thread(this::run, "simulators");

    /** @param percent their share of one core's time; 0 for none */
    SoakSimulators(Path directory, int percent, long seed, SoakLog log) {
        var random = new Random(seed);
        // Shuffled, so that short runs do not all omit the same ones.
        var simulators = new ArrayList<>(SimulatorMethod.discover());
        Collections.shuffle(simulators, random);
        this.search = new SeedSearch(simulators, 1 + random.nextInt(1_000_000_000), cpuTime -> false, System.out);
        this.worker = new Worker(directory.resolve("simulators"), false);
        this.percent = percent;
        this.log = log;
    }

    void start() {
        if (percent > 0) {
            thread.start();
        }
    }

    private void run() {
        long begin = System.nanoTime();
        try {
            while (search.runNextBatch(worker)) {
                TimeUnit.NANOSECONDS.sleep(search.cpuTime().toNanos() * 100 / percent - (System.nanoTime() - begin));
            }
        } catch (InterruptedException over) {
            // The soak test has ended during a pause.
        } catch (IOException | RuntimeException failure) {
            log.fail("the simulators cannot be run: " + failure);
        }
        search.printTable();
        search.failures().forEach(command -> log.fail("a simulator; repeat it with: " + command));
    }

    /** Aborts the simulator that is running. */
    @Override
    public void close() {
        worker.close();
        thread.interrupt();
        Uninterruptibles.joinUninterruptibly(thread);
    }
}
