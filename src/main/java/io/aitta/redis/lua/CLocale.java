package io.aitta.redis.lua;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import org.jspecify.annotations.Nullable;

/**
 * Switches one thread to the C locale. Lua formats, parses and compares with the C library, and the JVM sets that
 * library's locale from the environment. The locale of the process belongs to the application, and stays as it is.
 */
final class CLocale {
    /** The mask of POSIX's six locale categories, which are the lowest six bits in glibc, musl and macOS. */
    private static final int ALL_CATEGORIES = 0x3f;

    /** Null on Windows, which has no such function. */
    private static final @Nullable MemorySegment USELOCALE =
            Native.libc("uselocale").orElse(null);

    private static final long LOCALE = USELOCALE == null ? 0 : create();

    private CLocale() {}

    private static long create() {
        try (var arena = Arena.ofConfined()) {
            long name = arena.allocateFrom("C").address();
            long locale = Native.call(Native.libc("newlocale").orElseThrow(), ALL_CATEGORIES, name, 0, 0);
            if (locale == 0) {
                throw new IllegalStateException("the C locale cannot be created");
            }
            return locale;
        }
    }

    /** Switches the current thread to the C locale, and returns its previous locale for {@link #restore}. */
    static long enter() {
        return use(LOCALE);
    }

    static void restore(long previous) {
        use(previous);
    }

    private static long use(long locale) {
        return USELOCALE == null ? 0 : Native.call(USELOCALE, locale, 0, 0, 0);
    }
}
