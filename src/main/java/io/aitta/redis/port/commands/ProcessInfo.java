package io.aitta.redis.port.commands;

import io.aitta.platform.metrics.ProcessResources;
import java.util.LinkedHashMap;
import java.util.Locale;
import java.util.Map;

/** The memory and CPU time of this process, as lines of INFO. Systems other than Linux report only the heap. */
final class ProcessInfo {
    private ProcessInfo() {}

    static Map<String, Object> memory() {
        var lines = new LinkedHashMap<String, Object>();
        var resident = ProcessResources.resident();
        if (resident.isPresent()) {
            putSize(lines, "used_memory", resident.get().bytes());
            putSize(lines, "used_memory_rss", resident.get().bytes());
            putSize(lines, "used_memory_peak", resident.get().peakBytes());
        } else {
            putSize(
                    lines,
                    "used_memory",
                    Runtime.getRuntime().totalMemory() - Runtime.getRuntime().freeMemory());
        }
        putSize(lines, "total_system_memory", ProcessResources.memoryLimitBytes());
        return lines;
    }

    private static void putSize(Map<String, Object> lines, String name, long bytes) {
        boolean isLarge = bytes >= 1 << 30;
        double units = (double) bytes / (isLarge ? 1 << 30 : 1 << 20);
        lines.put(name, bytes);
        lines.put(name + "_human", String.format(Locale.ROOT, "%.2f%s", units, isLarge ? "G" : "M"));
    }

    static Map<String, Object> cpu() {
        return ProcessResources.cpuTime()
                .map(time -> Map.<String, Object>of(
                        "used_cpu_user", time.userSeconds(), "used_cpu_sys", time.systemSeconds()))
                .orElse(Map.of());
    }
}
