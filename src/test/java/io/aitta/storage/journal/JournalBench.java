package io.aitta.storage.journal;

import com.sun.management.OperatingSystemMXBean;
import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Random;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * Measures how many synced writes per second the journal can take. Each replica writes its next row when the last one
 * is acknowledged. Arguments: the number of replicas, the bytes of a row, the seconds, and segments or h2. Not a test;
 * run it by hand.
 */
final class JournalBench {
    public static void main(String[] args) throws Exception {
        int replicas = Integer.parseInt(args[0]);
        byte[] payload = new byte[Integer.parseInt(args[1])];
        new Random(1).nextBytes(payload);
        long seconds = Long.parseLong(args[2]);
        Path directory = Files.createTempDirectory("aitta-journal-bench");
        try (Journal journal = Rig.open(Rig.config(args[3], directory))) {
            for (int round = 0; round < 2; round++) {
                AtomicInteger rows = new AtomicInteger();
                CountDownLatch done = new CountDownLatch(replicas);
                long start = System.nanoTime();
                long cpuBefore = cpuNanos();
                for (int i = 0; i < replicas; i++) {
                    String id = "replica-" + i + "-" + round;
                    next(journal, id, 1, payload, rows, done, start + seconds * 1_000_000_000L);
                }
                done.await();
                double took = (System.nanoTime() - start) / 1e9;
                System.out.printf(
                        "%d replicas, %d bytes: %.0f rows/s, %.2f ms to a response, %.1f us of CPU time for a row%n",
                        replicas,
                        payload.length,
                        rows.get() / took,
                        took * 1000 * replicas / rows.get(),
                        (cpuNanos() - cpuBefore) / 1e3 / rows.get());
            }
        }
    }

    private static long cpuNanos() {
        return ManagementFactory.getPlatformMXBean(OperatingSystemMXBean.class).getProcessCpuTime();
    }

    private static void next(
            Journal journal, String id, long n, byte[] payload, AtomicInteger rows, CountDownLatch done, long until) {
        if (n % 500 == 0) {
            journal.binlogs().purge(id, n - 400);
        }
        Rig.write(journal, id, n, payload).thenRun(() -> {
            rows.incrementAndGet();
            if (System.nanoTime() < until) {
                next(journal, id, n + 1, payload, rows, done, until);
            } else {
                done.countDown();
            }
        });
    }
}
