package io.aitta.integrations.compare;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/**
 * Limits the memory of a server as a container does, by a memory cgroup. The limit includes the page cache of the files
 * that the server reads and writes, so the machine's other memory does not help it. Linux only.
 *
 * @param prefix the words of a command that runs its arguments within the limit, under its own process id
 * @param group the directory to delete at the end; null if systemd manages the cgroup
 */
record MemoryLimit(List<String> prefix, Path group) implements AutoCloseable {
    private static final String V1_CONTROLLER = ":memory:";

    /** With cgroup v1, this creates a cgroup within that of this process, which needs root. With v2, systemd does. */
    static MemoryLimit of(long bytes) throws IOException {
        for (String line : Files.readAllLines(Path.of("/proc/self/cgroup"))) {
            int at = line.indexOf(V1_CONTROLLER);
            if (at >= 0) {
                Path parent = Path.of("/sys/fs/cgroup/memory", line.substring(at + V1_CONTROLLER.length()));
                return inV1(parent, bytes);
            }
        }
        String manager = System.getProperty("user.name").equals("root") ? "--system" : "--user";
        return new MemoryLimit(
                List.of("systemd-run", manager, "--quiet", "--scope", "-pMemoryMax=" + bytes, "-pMemorySwapMax=0"),
                null);
    }

    private static MemoryLimit inV1(Path parent, long bytes) throws IOException {
        if (!Files.isWritable(parent)) {
            throw new IllegalStateException("cannot create a memory cgroup in " + parent + "; run this as root");
        }
        Path group = Files.createDirectory(
                parent.resolve("aitta-compare-" + ProcessHandle.current().pid()));
        Files.writeString(group.resolve("memory.limit_in_bytes"), Long.toString(bytes));
        Files.writeString(group.resolve("memory.swappiness"), "0");
        String members = group.resolve("cgroup.procs").toString();
        return new MemoryLimit(List.of("sh", "-c", "echo $$ > \"$0\" && exec \"$@\"", members), group);
    }

    /** Call it after the server has exited. */
    @Override
    public void close() throws IOException {
        if (group != null) {
            Files.delete(group);
        }
    }
}
