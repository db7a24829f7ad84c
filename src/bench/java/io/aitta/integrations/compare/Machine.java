package io.aitta.integrations.compare;

import com.sun.management.OperatingSystemMXBean;
import io.aitta.tools.cli.text.Text;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;

/** Describes the machine for a report. */
final class Machine {
    private static final int FSYNCS = 101;

    private Machine() {}

    /** @param directory on the disk that the servers use */
    static String describe(Path directory) throws IOException {
        var system = ManagementFactory.getPlatformMXBean(OperatingSystemMXBean.class);
        return Report.format(
                "%s (%s), %.0f GiB, %s, %s with %.2f ms for an fsync.",
                Text.count(system.getAvailableProcessors(), "core"),
                cpuModel().orElse(system.getArch()),
                system.getTotalMemorySize() / (double) (1 << 30),
                system.getName(),
                Files.getFileStore(directory).type(),
                medianFsyncNanos(directory) / 1e6);
    }

    private static Optional<String> cpuModel() throws IOException {
        Path info = Path.of("/proc/cpuinfo");
        List<String> lines = Files.exists(info) ? Files.readAllLines(info) : List.of();
        return lines.stream()
                .filter(line -> line.startsWith("model name"))
                .findFirst()
                .map(line -> line.replaceAll("^[^:]*:|\\((R|TM)\\)", "").strip());
    }

    private static long medianFsyncNanos(Path directory) throws IOException {
        var nanos = new long[FSYNCS];
        Path path = Files.createTempFile(directory, "fsync-", null);
        try (var file = FileChannel.open(path, StandardOpenOption.WRITE, StandardOpenOption.DELETE_ON_CLOSE)) {
            for (int i = 0; i < FSYNCS; i++) {
                file.write(ByteBuffer.allocate(4096));
                long begin = System.nanoTime();
                file.force(false);
                nanos[i] = System.nanoTime() - begin;
            }
        }
        Arrays.sort(nanos);
        return nanos[FSYNCS / 2];
    }
}
