package io.aitta.redis.lua;

import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.List;

/** Owns the callbacks and the native scratch memory of a Lua state. */
final class NativeScope {
    private static final MemorySegment MALLOC = Native.libc("malloc").orElseThrow();
    private static final MemorySegment FREE = Native.libc("free").orElseThrow();

    private final List<Long> callbacks = new ArrayList<>();
    private long scratch;
    private int scratchBytes;

    /** As {@link Callbacks#register}, until this scope is closed. */
    long register(Callbacks.Callback callback, Limits limits) {
        long id = Callbacks.register(callback, limits);
        callbacks.add(id);
        return id;
    }

    /**
     * Returns the address of at least {@code bytes} of native memory, which is valid until the next call of this
     * method.
     */
    long scratch(int bytes) {
        if (bytes >= scratchBytes) {
            long larger = Native.call(MALLOC, bytes + 1024L, 0, 0, 0);
            if (larger == 0) {
                throw new IllegalStateException("out of native memory");
            }
            Native.call(FREE, scratch, 0, 0, 0);
            scratch = larger;
            scratchBytes = bytes + 1024;
        }
        return scratch;
    }

    int scratchBytes() {
        return scratchBytes;
    }

    void close() {
        callbacks.forEach(Callbacks::unregister);
        Native.call(FREE, scratch, 0, 0, 0);
    }
}
