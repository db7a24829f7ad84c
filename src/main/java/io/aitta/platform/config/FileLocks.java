package io.aitta.platform.config;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.channels.OverlappingFileLockException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Function;

/**
 * Locks files, so that only one process uses a directory. The operating system releases the locks of a process that
 * exits.
 */
public final class FileLocks {
    /**
     * The locks of this process, by real path. They are tracked here, because opening a locked file a second time to
     * test its lock would lose that lock: closing any descriptor of a file releases all POSIX locks that the process
     * has on it.
     */
    @GuardedBy("FileLocks.class")
    private static final Map<Path, FileChannel> HELD = new HashMap<>();

    private FileLocks() {}

    /**
     * Locks a file, and creates it if it does not exist.
     *
     * @param inUse creates the error if the file is already locked; its argument is whether this process holds the lock
     * @return the open file; closing it releases the lock
     */
    public static synchronized FileChannel lock(Path file, Function<Boolean, RuntimeException> inUse)
            throws IOException {
        HELD.values().removeIf(channel -> !channel.isOpen());
        if (Files.exists(file) && HELD.containsKey(file.toRealPath())) {
            throw inUse.apply(true);
        }
        var channel =
                FileChannel.open(file, StandardOpenOption.CREATE, StandardOpenOption.READ, StandardOpenOption.WRITE);
        boolean byThisProcess = false;
        try {
            if (channel.tryLock() != null) {
                HELD.put(file.toRealPath(), channel);
                return channel;
            }
        } catch (OverlappingFileLockException e) {
            byThisProcess = true;
        } catch (IOException e) {
            channel.close();
            throw e;
        }
        channel.close();
        throw inUse.apply(byThisProcess);
    }
}
