package io.aitta.redis.lua;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.kenai.jffi.Library;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.text.DecimalFormatSymbols;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * Loads Lua's native library when the first script runs. As with RocksDB's library, the unpacked file is removed right
 * after loading, so a node that is killed leaves nothing behind.
 */
public final class LuaLibrary {
    /** The system property that tells jffi where to unpack its own native library. */
    private static final String JFFI_DIRECTORY = "jffi.extract.dir";

    private static final Path TEMPORARY = Path.of(System.getProperty("java.io.tmpdir"));

    @GuardedBy("LuaLibrary.class")
    private static Path fallback = TEMPORARY;

    @GuardedBy("LuaLibrary.class")
    private static @Nullable Library library;

    private LuaLibrary() {}

    /** Names the directory to use if the temporary directory is read-only, or mounted noexec. */
    public static synchronized void setFallbackDirectory(Path directory) {
        fallback = directory;
    }

    /** @throws IllegalStateException if the library cannot be loaded */
    static synchronized Library get() {
        Throwable failure = null;
        for (var directories = List.of(TEMPORARY, fallback).iterator(); library == null && directories.hasNext(); ) {
            try {
                library = unpackAndLoad(directories.next().toAbsolutePath());
            } catch (IOException | LinkageError cause) {
                failure = cause;
            }
        }
        if (library == null) {
            throw new IllegalStateException(
                    "Lua's library cannot be loaded from " + TEMPORARY + " or " + fallback, failure);
        }
        return library;
    }

    private static Library unpackAndLoad(Path directory) throws IOException {
        String name = System.mapLibraryName(System.getProperty("os.arch").equals("aarch64") ? "lua51arm64" : "lua5164");
        Path file = Files.createTempFile(directory, "aitta-", name);
        try {
            Files.write(file, resource("/" + name));
            // jffi tries only once to load itself, so first prove that libraries can be loaded from here.
            System.load(file.toString());
            System.getProperties().putIfAbsent(JFFI_DIRECTORY, directory.toString());
            return open(file);
        } finally {
            if (!file.toFile().delete()) {
                file.toFile().deleteOnExit();
            }
        }
    }

    /**
     * When jffi loads itself, it formats the name of its library with the default locale. With Arabic digits, for example,
     * no such library exists. So the locale of the JVM is changed for this moment, but only if it has such digits.
     */
    private static Library open(Path file) {
        var locale = Locale.getDefault(Locale.Category.FORMAT);
        boolean hasOtherDigits = DecimalFormatSymbols.getInstance(locale).getZeroDigit() != '0';
        if (hasOtherDigits) {
            Locale.setDefault(Locale.Category.FORMAT, Locale.ROOT);
        }
        try {
            return Library.openLibrary(file.toString(), Library.LAZY | Library.LOCAL);
        } finally {
            if (hasOtherDigits) {
                Locale.setDefault(Locale.Category.FORMAT, locale);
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
