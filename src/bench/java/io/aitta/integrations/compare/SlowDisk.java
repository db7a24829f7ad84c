package io.aitta.integrations.compare;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.stream.IntStream;

/**
 * Simulates a slower disk: the library {@code slow-fsync.c} delays the servers' calls of fsync and fdatasync. A server that
 * bypasses libc, or that syncs in another way, would silently keep the fast disk. So each measurement must be checked.
 */
final class SlowDisk {
    static final Duration DELAY = Duration.ofMillis(1);

    private static final String LIBRARY = "slow-fsync.so";

    private final Servers servers;
    private final Path counts;

    private SlowDisk(Servers servers, Path counts) {
        this.servers = servers;
        this.counts = counts;
    }

    /** Affects the servers that start from now on. Needs the C compiler {@code cc}. */
    static SlowDisk install(Servers servers) throws IOException {
        servers.run(
                List.of(
                        "cc",
                        "-O2",
                        "-shared",
                        "-fPIC",
                        "-DDELAY_NANOS=" + DELAY.toNanos(),
                        "-o",
                        servers.scratch(LIBRARY).toString(),
                        Compare.HOME.resolve("src/bench/resources/slow-fsync.c").toString()),
                Trial.TIMEOUT);
        Path counts = Files.createDirectory(servers.scratch("fsync-counts"));
        // The path is relative to the servers' working directory, because LD_PRELOAD cannot hold a path with a space.
        servers.prefixCommandsWith(List.of("env", "LD_PRELOAD=./" + LIBRARY, "FSYNC_COUNTS=" + counts));
        return new SlowDisk(servers, counts);
    }

    /** By node, the number of calls that have been delayed so far. */
    List<Long> delayedCalls() {
        return servers.usage().processes().stream().map(this::delayedCalls).toList();
    }

    private long delayedCalls(Process server) {
        Path file = counts.resolve(Long.toString(server.pid()));
        try {
            return Files.exists(file)
                    ? ByteBuffer.wrap(Files.readAllBytes(file))
                            .order(ByteOrder.nativeOrder())
                            .getLong()
                    : 0;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Throws unless the {@link #delayedCalls()} of every node have grown. */
    static void checkEveryNodeWasDelayed(List<Long> before, List<Long> after) {
        IntStream.range(0, after.size())
                .filter(node -> after.get(node) <= before.get(node))
                .findFirst()
                .ifPresent(node -> {
                    throw new IllegalStateException("the slow disk has not delayed any fsync of node n" + node);
                });
    }

    /** For a system that fsyncs before it responds. Throws if only its background work has the slow disk. */
    static void checkEveryWriteWasDelayed(long fastestWriteMicros) {
        if (fastestWriteMicros * 1_000 < DELAY.toNanos()) {
            throw new IllegalStateException(
                    "a write took only " + fastestWriteMicros + " µs, so it has not waited for the slow disk");
        }
    }
}
