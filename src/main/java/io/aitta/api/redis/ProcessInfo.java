package io.aitta.api.redis;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.math.BigDecimal;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.Locale;
import java.util.Map;
import java.util.regex.Pattern;

/**
 * The memory and CPU time of this process, as lines of INFO. The JVM knows neither RocksDB's memory nor the system's
 * share of the CPU time, so they come from Linux. Other systems report only the heap.
 */
final class ProcessUsage {
    private static final Path STATUS = Path.of("/proc/self/status");
    private static final Path STAT = Path.of("/proc/self/stat");
    private static final Pattern RESIDENT = Pattern.compile("VmHWM:\\s*(\\d+) kB\\s+VmRSS:\\s*(\\d+) kB");

    /** The position of utime among the fields after the program's name: see proc(5). The next one is stime. */
    private static final int USER_TIME = 11;

    private ProcessUsage() {}

    static Map<String, Object> memory() {
        var lines = new LinkedHashMap<String, Object>();
        var resident = RESIDENT.matcher(read(STATUS));
        if (resident.find()) {
            long bytes = Long.parseLong(resident.group(2)) << 10;
            putSize(lines, "used_memory", bytes);
            putSize(lines, "used_memory_rss", bytes);
            putSize(lines, "used_memory_peak", Long.parseLong(resident.group(1)) << 10);
        } else {
            putSize(
                    lines,
                    "used_memory",
                    Runtime.getRuntime().totalMemory() - Runtime.getRuntime().freeMemory());
        }
        return lines;
    }

    private static void putSize(Map<String, Object> lines, String name, long bytes) {
        boolean isLarge = bytes >= 1 << 30;
        double units = (double) bytes / (isLarge ? 1 << 30 : 1 << 20);
        lines.put(name, bytes);
        lines.put(name + "_human", String.format(Locale.ROOT, "%.2f%s", units, isLarge ? "G" : "M"));
    }

    static Map<String, Object> cpu() {
        String stat = read(STAT);
        if (stat.isEmpty()) {
            return Map.of();
        }
        var fields = stat.substring(stat.lastIndexOf(')') + 2).split(" ");
        return Map.of("used_cpu_user", seconds(fields[USER_TIME]), "used_cpu_sys", seconds(fields[USER_TIME + 1]));
    }

    /** Linux reports 100 ticks per second, whatever the frequency of its timer is. */
    private static BigDecimal seconds(String ticks) {
        return BigDecimal.valueOf(Long.parseLong(ticks), 2);
    }

    private static String read(Path file) {
        try {
            return Files.isReadable(file) ? Files.readString(file, StandardCharsets.ISO_8859_1) : "";
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }
}
