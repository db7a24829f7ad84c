package io.aitta.sim;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.extension.AnnotatedElementContext;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.io.TempDirFactory;

/** Creates a temporary directory in memory if the machine allows that. A simulation gains nothing by waiting for real fsyncs. */
public final class MemoryDirectory implements TempDirFactory {
    private static final Path TMPFS = Path.of("/dev/shm");

    /** RocksDB preallocates its files, and a container has only 64 MiB by default. */
    private static final long MIN_BYTES = 2L << 30;

    @Override
    public Path createTempDirectory(AnnotatedElementContext element, ExtensionContext extension) throws IOException {
        return Files.isWritable(TMPFS) && TMPFS.toFile().getUsableSpace() >= MIN_BYTES
                ? Files.createTempDirectory(TMPFS, "aitta-")
                : Files.createTempDirectory("aitta-");
    }
}
