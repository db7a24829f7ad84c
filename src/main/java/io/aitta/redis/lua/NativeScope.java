package io.aitta.redis.lua;

import com.kenai.jffi.Closure;
import com.kenai.jffi.ClosureManager;
import java.util.ArrayList;
import java.util.List;
import java.util.function.ToLongFunction;

/** Owns the callbacks and the native scratch memory of a Lua state. */
final class NativeScope {
    private final List<Closure.Handle> callbacks = new ArrayList<>();
    private long scratch;
    private int scratchBytes;

    /** Returns a C function pointer that calls {@code function}, which must not throw. */
    long callback(ToLongFunction<Closure.Buffer> function) {
        var handle = ClosureManager.getInstance()
                .newClosure(call -> call.setLongReturn(function.applyAsLong(call)), LuaApi.INTEGERS);
        callbacks.add(handle);
        return handle.getAddress();
    }

    /**
     * Returns the address of at least {@code bytes} of native memory, which is valid until the next call of this
     * method.
     */
    long scratch(int bytes) {
        if (bytes >= scratchBytes) {
            long larger = LuaApi.MEMORY.allocateMemory(bytes + 1024, false);
            if (larger == 0) {
                throw new IllegalStateException("out of native memory");
            }
            LuaApi.MEMORY.freeMemory(scratch);
            scratch = larger;
            scratchBytes = bytes + 1024;
        }
        return scratch;
    }

    int scratchBytes() {
        return scratchBytes;
    }

    void close() {
        callbacks.forEach(Closure.Handle::dispose);
        LuaApi.MEMORY.freeMemory(scratch);
    }
}
