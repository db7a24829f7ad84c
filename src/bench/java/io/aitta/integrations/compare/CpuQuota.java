package io.aitta.integrations.compare;

import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * Limits the CPU time of a running process until it is closed, as a container does. So a node can start and warm up at
 * full speed. Needs root, and the {@code cpu} controller of cgroup v1.
 */
record CpuQuota(Process process, Path group) implements Closeable {
    private static final String CONTROLLER = "\\d+:cpu(,cpuacct)?:";

    /** With the default of 100 ms, the nodes would wait for each other's next period instead of using their quotas. */
    private static final int PERIOD_MICROS = 25_000;

    /** The weight of eight threads, so that the process gets its quota on a busy machine too. */
    private static final int SHARES = 8 * 1024;

    /** With less, a node's idle work would take most of its quota. */
    static final int MIN_PERCENT = 10;

    /** The cgroup of this process. Throws if no quota can be set within it. */
    static Path parent() throws IOException {
        return Files.readAllLines(Path.of("/proc/self/cgroup")).stream()
                .filter(line -> line.matches(CONTROLLER + ".*"))
                .map(line -> Path.of("/sys/fs/cgroup/cpu", line.replaceFirst(CONTROLLER, "")))
                .filter(Files::isWritable)
                .findFirst()
                .orElseThrow(() -> new IllegalStateException(
                        "a CPU quota needs root and cgroup v1; with --cpu-quota 0, the CPU time is only counted"));
    }

    /** @param percent of one core */
    static CpuQuota of(Process process, int percent) throws IOException {
        Path group = Files.createDirectory(parent().resolve("aitta-compare-" + process.pid()));
        // After Ctrl-C, this runs when the shutdown hook has killed the process.
        group.toFile().deleteOnExit();
        Files.writeString(group.resolve("cpu.cfs_period_us"), Integer.toString(PERIOD_MICROS));
        Files.writeString(group.resolve("cpu.cfs_quota_us"), Integer.toString(PERIOD_MICROS / 100 * percent));
        Files.writeString(group.resolve("cpu.shares"), Integer.toString(SHARES));
        move(process, group);
        return new CpuQuota(process, group);
    }

    private static void move(Process process, Path group) throws IOException {
        Files.writeString(group.resolve("cgroup.procs"), Long.toString(process.pid()));
    }

    @Override
    public void close() throws IOException {
        if (process.isAlive()) {
            move(process, group.getParent());
        }
        Files.delete(group);
    }
}
