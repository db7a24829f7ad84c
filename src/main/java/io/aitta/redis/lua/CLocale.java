package io.aitta.redis.lua;

import com.kenai.jffi.Library;

/**
 * Switches one thread to the C locale. Lua formats, parses and compares with the C library, and the JVM sets that
 * library's locale from the environment. The locale of the process belongs to the application, and stays as it is.
 */
final class CLocale {
    /** The mask of POSIX's six locale categories, which are the lowest six bits in glibc, musl and macOS. */
    private static final int ALL_CATEGORIES = 0x3f;

    /** The address of the C function {@code uselocale}; 0 on Windows, which has no such function. */
    private static final long USELOCALE = Library.getDefault().getSymbolAddress("uselocale");

    private static final long LOCALE = USELOCALE == 0 ? 0 : create();

    private CLocale() {}

    private static long create() {
        long name = LuaApi.MEMORY.allocateMemory(2, true);
        LuaApi.MEMORY.putByte(name, (byte) 'C');
        long locale = LuaApi.invoke(Library.getDefault().getSymbolAddress("newlocale"), ALL_CATEGORIES, name, 0, 0);
        LuaApi.MEMORY.freeMemory(name);
        if (locale == 0) {
            throw new IllegalStateException("the C locale cannot be created");
        }
        return locale;
    }

    /** Switches the current thread to the C locale, and returns its previous locale for {@link #restore}. */
    static long enter() {
        return use(LOCALE);
    }

    static void restore(long previous) {
        use(previous);
    }

    private static long use(long locale) {
        return USELOCALE == 0 ? 0 : LuaApi.invoke(USELOCALE, locale, 0, 0, 0);
    }
}
