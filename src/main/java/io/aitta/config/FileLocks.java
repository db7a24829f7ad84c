package io.aitta.config;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.channels.OverlappingFileLockException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.function.Function;

/**
 * Locks files, so that only one process uses a directory. The operating system releases the locks of a process that
 * ends.
 */
public final class FileLocks {
    private FileLocks() {}

    /**
     * Locks a file, and creates it if it does not exist.
     *
     * @param inUse the error if the file is locked already; it is told whether this process itself has locked it
     * @return closing it releases the lock
     */
    public static FileChannel lock(Path file, Function<Boolean, RuntimeException> inUse) throws IOException {
        var channel =
                FileChannel.open(file, StandardOpenOption.CREATE, StandardOpenOption.READ, StandardOpenOption.WRITE);
        boolean byThisProcess = false;
        try {
            if (channel.tryLock() != null) {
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
