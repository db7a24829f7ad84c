package io.aitta.redis.lua;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.foreign.Arena;
import java.lang.foreign.SymbolLookup;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * Loads Lua's native library when the first script runs. As with RocksDB's library, the unpacked file is removed right
 * after loading, so a node that is killed leaves nothing behind.
 */
public final class LuaLibrary {
    private static final Path TEMPORARY = Path.of(System.getProperty("java.io.tmpdir"));

    @GuardedBy("LuaLibrary.class")
    private static Path fallback = TEMPORARY;

    @GuardedBy("LuaLibrary.class")
    private static @Nullable SymbolLookup library;

    private LuaLibrary() {}

    /** Names the directory to use if the temporary directory is read-only, or mounted noexec. */
    public static synchronized void setFallbackDirectory(Path directory) {
        fallback = directory;
    }

    /** @throws IllegalStateException if the library cannot be loaded */
    static synchronized SymbolLookup get() {
        Exception failure = null;
        for (var directories = List.of(TEMPORARY, fallback).iterator(); library == null && directories.hasNext(); ) {
            try {
                library = unpackAndLoad(directories.next().toAbsolutePath());
            } catch (IOException | IllegalArgumentException cause) {
                failure = cause;
            }
        }
        if (library == null) {
            throw new IllegalStateException(
                    "Lua's library cannot be loaded from " + TEMPORARY + " or " + fallback, failure);
        }
        return library;
    }

    private static SymbolLookup unpackAndLoad(Path directory) throws IOException {
        String name = System.mapLibraryName(System.getProperty("os.arch").equals("aarch64") ? "lua51arm64" : "lua5164");
        Path file = Files.createTempFile(directory, "aitta-", name);
        try {
            Files.write(file, resource("/" + name));
            return SymbolLookup.libraryLookup(file, Arena.global());
        } finally {
            if (!file.toFile().delete()) {
                file.toFile().deleteOnExit();
            }
        }
    }

    static byte[] resource(String name) {
        try (var in = LuaLibrary.class.getResourceAsStream(name)) {
            return Objects.requireNonNull(in, name).readAllBytes();
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }
}
