package io.aitta.integrations.compare;

import io.aitta.Await;
import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.function.LongSupplier;
import java.util.stream.Stream;

/** What running processes use together, according to Linux's {@code /proc}. */
record Usage(List<Process> processes) {
    /** The unit of CPU times in {@code /proc}, on all common architectures. */
    private static final Duration TICK = Duration.ofMillis(10);

    /** Includes the children that have exited, because Redis forks to rewrite its log. */
    Duration cpuTime() {
        return TICK.multipliedBy(
                directories().mapToLong(process -> ticks(process, 0, 4)).sum());
    }

    /** Of the processes that this program has started, and that have exited. */
    static Duration cpuTimeOfExitedChildren() {
        return TICK.multipliedBy(ticks(Path.of("/proc/self"), 2, 2));
    }

    /** The proportional set size (PSS): resident memory, in which shared pages count once. Excludes the page cache. */
    long memoryBytes() {
        return directories()
                .flatMap(process -> read(process.resolve("smaps_rollup")).lines())
                .filter(line -> line.startsWith("Pss:"))
                .mapToLong(line -> Long.parseLong(line.replaceAll("\\D", "")) << 10)
                .sum();
    }

    /** Returns a cheap meter of the nanoseconds of CPU time of the threads that have this name now. They must not exit. */
    LongSupplier cpuNanosOfThreads(String name) {
        List<Path> threads = directories()
                .flatMap(process -> Stream.of(process.resolve("task").toFile().listFiles()))
                .map(File::toPath)
                .filter(thread -> hasName(thread, name))
                .toList();
        return () -> TICK.toNanos()
                * threads.stream().mapToLong(thread -> ticks(thread, 0, 2)).sum();
    }

    private static boolean hasName(Path thread, String name) {
        try {
            return Files.readString(thread.resolve("comm")).startsWith(name);
        } catch (IOException exited) {
            return false;
        }
    }

    /** Waits until the processes have finished their background work, but no longer than the limit. */
    void settle(Duration limit) {
        Duration sample = Duration.ofMillis(500);
        Await.isSo(limit, () -> {
            Duration before = cpuTime();
            Await.pass(sample);
            return cpuTime().minus(before).compareTo(sample.dividedBy(4)) < 0;
        });
    }

    private Stream<Path> directories() {
        return processes.stream().map(process -> Path.of("/proc/" + process.pid()));
    }

    /** Sums some of the fields utime, stime, cutime and cstime; see proc_pid_stat(5). */
    private static long ticks(Path directory, int first, int fields) {
        String stat = read(directory.resolve("stat"));
        return Stream.of(stat.substring(stat.lastIndexOf(')')).split(" "))
                .skip(12 + first)
                .limit(fields)
                .mapToLong(Long::parseLong)
                .sum();
    }

    private static String read(Path file) {
        try {
            return Files.readString(file);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
