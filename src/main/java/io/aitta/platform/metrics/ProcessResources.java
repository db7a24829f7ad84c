package io.aitta.platform.metrics;

import com.sun.management.OperatingSystemMXBean;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.management.ManagementFactory;
import java.lang.management.ThreadMXBean;
import java.math.BigDecimal;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.regex.Pattern;

/**
 * The memory and CPU time of this process. The JVM knows neither RocksDB's memory nor the system's share of the CPU
 * time, so they come from Linux, and are unknown on other systems. Thread-safe.
 */
public final class ProcessResources {
    private static final Path STATUS = Path.of("/proc/self/status");
    private static final Path STAT = Path.of("/proc/self/stat");
    private static final Pattern RESIDENT = Pattern.compile("VmHWM:\\s*(\\d+) kB\\s+VmRSS:\\s*(\\d+) kB");

    /** The position of utime among the fields after the program's name: see proc(5). The next one is stime. */
    private static final int USER_TIME = 11;

    /** The resident set size (RSS): the heap, RocksDB, Lua and the JVM itself, as far as they are in RAM. */
    public record Resident(long bytes, long peakBytes) {}

    public record CpuTime(BigDecimal userSeconds, BigDecimal systemSeconds) {}

    /** Looking this up costs more than reading a thread's CPU time. */
    private static final ThreadMXBean THREADS = ManagementFactory.getThreadMXBean();

    private ProcessResources() {}

    public static Optional<Resident> resident() {
        var found = RESIDENT.matcher(read(STATUS));
        return found.find()
                ? Optional.of(new Resident(Long.parseLong(found.group(2)) << 10, Long.parseLong(found.group(1)) << 10))
                : Optional.empty();
    }

    /** The resident set size in bytes; 0 if it is unknown. */
    public static long residentBytes() {
        return resident().map(Resident::bytes).orElse(0L);
    }

    /** The memory limit of the container, or else the machine's memory; 0 if it is unknown. */
    public static long memoryLimitBytes() {
        return ManagementFactory.getOperatingSystemMXBean() instanceof OperatingSystemMXBean system
                ? system.getTotalMemorySize()
                : 0;
    }

    /** The cores that this process may use; a fraction under a container's CPU quota. */
    public static double cores() {
        return ControlGroups.OWN.cores(Runtime.getRuntime().availableProcessors());
    }

    /** The CPU time of all threads so far; 0 if it is unknown. */
    public static long cpuNanos() {
        return ManagementFactory.getOperatingSystemMXBean() instanceof OperatingSystemMXBean system
                ? Math.max(0, system.getProcessCpuTime())
                : 0;
    }

    /** The CPU time of the calling thread; a constant if the JVM does not measure it. */
    public static long threadCpuNanos() {
        return THREADS.getCurrentThreadCpuTime();
    }

    public static Optional<CpuTime> cpuTime() {
        String stat = read(STAT);
        if (stat.isEmpty()) {
            return Optional.empty();
        }
        var fields = stat.substring(stat.lastIndexOf(')') + 2).split(" ");
        return Optional.of(new CpuTime(seconds(fields[USER_TIME]), seconds(fields[USER_TIME + 1])));
    }

    /** Converts clock ticks to seconds. Linux reports 100 ticks per second, whatever the frequency of its timer is. */
    private static BigDecimal seconds(String ticks) {
        return BigDecimal.valueOf(Long.parseLong(ticks), 2);
    }

    /** The text of a file of the kernel; empty if this system has no such file. */
    static String read(Path file) {
        try {
            return Files.isReadable(file) ? Files.readString(file, StandardCharsets.ISO_8859_1) : "";
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }
}
