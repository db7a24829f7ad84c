package io.aitta.platform.config;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.common.Exceptions;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.stream.Collectors;
import org.rocksdb.NativeLibraryLoader;
import org.rocksdb.RocksDB;
import org.rocksdb.util.Environment;

/**
 * Loads RocksDB's native library. By default, RocksDB unpacks it into a file of 15 MB in the temporary directory, and
 * removes the file when the process exits. So every node that is killed leaves a file behind. If programs may not run
 * from that directory (noexec), loading fails. This class removes the file as soon as the library is loaded, if the
 * system allows that, otherwise when the process exits.
 */
public final class RocksDbLibrary {
    @GuardedBy("RocksDbLibrary.class")
    private static boolean loaded;

    private RocksDbLibrary() {}

    /** Unpacks the library into the temporary directory, for programs that may not write anywhere else. */
    public static void load() {
        load(temporary());
    }

    /**
     * Must be called before any RocksDB class is used. Idempotent; thread-safe.
     *
     * @param directory where the library is unpacked; if it cannot be loaded from there, the temporary directory is
     *     tried
     * @throws ResourceUnavailableException if it can be loaded from neither, or if there is none for this platform
     */
    public static synchronized void load(Path directory) {
        if (loaded) {
            return;
        }
        Platform.requireSupported(System.getProperty("os.name"), System.getProperty("os.arch"));
        var failures = new LinkedHashMap<Path, Throwable>();
        for (Path place : new LinkedHashSet<>(List.of(directory, temporary()))) {
            try {
                unpackAndLoad(place);
                loaded = true;
                return;
            } catch (IOException | LinkageError failure) {
                failures.put(place, failure);
            } catch (RuntimeException failure) {
                // RocksDB has no exception class of its own for a library that is not in its jar.
                requireSupportedPlatform(failure);
                throw failure;
            }
        }
        throw new ResourceUnavailableException(
                "RocksDB's library cannot be loaded from "
                        + failures.entrySet().stream()
                                .map(failed -> failed.getKey() + " (" + reason(failed.getValue()) + ")")
                                .collect(Collectors.joining(" or from "))
                        + "; it needs a directory that can be written to and from which programs may run: a file system"
                        + " that is not mounted noexec",
                failures.get(directory));
    }

    private static void requireSupportedPlatform(RuntimeException failure) {
        String library = Environment.getJniLibraryFileName("rocksdb");
        if (NativeLibraryLoader.class.getResource("/" + library) == null) {
            throw new ResourceUnavailableException(
                    "this platform (" + System.getProperty("os.name") + (Environment.isMuslLibc() ? " with musl" : "")
                            + " on " + System.getProperty("os.arch") + ") is not supported: RocksDB's library "
                            + library + " is not included. Aitta's distribution needs Linux with glibc on x86-64 or"
                            + " arm64. Elsewhere, run the image, or build Aitta from source for development",
                    failure);
        }
    }

    /** The failure message, without the library path that the JVM prepends twice. */
    private static String reason(Throwable failure) {
        String message = Exceptions.messageOf(failure);
        return message.substring(message.lastIndexOf(": ") + 1).strip();
    }

    private static Path temporary() {
        return Path.of(System.getProperty("java.io.tmpdir"));
    }

    private static void unpackAndLoad(Path place) throws IOException {
        Path directory = Files.createTempDirectory(place, "aitta-rocksdb-");
        try {
            NativeLibraryLoader.getInstance().loadLibrary(directory.toString());
            RocksDB.loadLibrary();
        } finally {
            removeIfPossible(directory);
        }
    }

    private static void removeIfPossible(Path directory) throws IOException {
        try (var files = Files.newDirectoryStream(directory)) {
            for (Path file : files) {
                if (!file.toFile().delete()) {
                    // This OS cannot delete files that are in use.
                    directory.toFile().deleteOnExit();
                    file.toFile().deleteOnExit();
                    return;
                }
            }
        }
        Files.delete(directory);
    }
}
