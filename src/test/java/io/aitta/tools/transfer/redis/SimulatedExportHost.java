package io.aitta.tools.transfer.redis;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.function.BooleanSupplier;

/** The machine of an exporter. Its time passes only while the exporter sleeps, and its disk can be full. */
final class SimulatedExportHost implements RedisExporter.Host {
    /** The clock oversleeps, so that {@code --finish} needs few idle passes. */
    private static final Duration MIN_SLEEP = Duration.ofMillis(600);

    private final Runnable onSleep;
    private final BooleanSupplier isDiskFull;
    private long now;

    SimulatedExportHost(Runnable onSleep, BooleanSupplier isDiskFull) {
        this.isDiskFull = isDiskFull;
        this.onSleep = onSleep;
    }

    @Override
    public long nanos() {
        return now;
    }

    @Override
    public void sleep(Duration time) {
        now += Math.max(time.toNanos(), MIN_SLEEP.toNanos());
        onSleep.run();
    }

    @Override
    public FileChannel temporaryFile() throws IOException {
        if (!isDiskFull.getAsBoolean()) {
            return RedisExporter.Host.super.temporaryFile();
        }
        // Only Linux has a file whose writes fail in this way. Elsewhere, the creation of the file fails.
        Path full = Path.of("/dev/full");
        if (!Files.exists(full)) {
            throw new IOException("No space left on device");
        }
        return FileChannel.open(full, StandardOpenOption.READ, StandardOpenOption.WRITE);
    }
}
