package io.aitta.redis.lua;

import static java.lang.foreign.ValueLayout.JAVA_LONG;
import static java.util.Objects.requireNonNull;

import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemoryLayout;
import java.lang.invoke.MethodHandles;
import java.util.Collections;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;

/**
 * The calls from Lua into Java. A C function pointer for a Java method takes compiled code, so all Lua states share one for each of
 * Lua's three kinds of callback. Lua passes each of them the id of a registered {@link Callback}. Thread-safe.
 */
final class Callbacks {
    /** A {@code lua_CFunction}, whose first upvalue is the id. The callback gets the Lua thread. */
    static final long FUNCTION = pointerTo("onFunction", 1);

    /** A {@code lua_Alloc}, whose user data is the id. The callback gets the block, its size and its new size. */
    static final long ALLOCATOR = pointerTo("call", 4);

    /** A {@code lua_Reader}, whose data is the id. The callback gets the address at which it must store a size. */
    static final long READER = pointerTo("onRead", 3);

    private static final int FIRST_UPVALUE = -10_003;

    private static final AtomicLong LAST_ID = new AtomicLong();
    private static final Map<Long, Registered> REGISTERED = new ConcurrentHashMap<>();

    @FunctionalInterface
    interface Callback {
        long call(long a, long b, long c);
    }

    private record Registered(Callback callback, Limits limits) {}

    private Callbacks() {}

    /** Returns the callback's id. If the callback throws, it aborts the script of {@code limits} and returns 0 to Lua. */
    static long register(Callback callback, Limits limits) {
        long id = LAST_ID.incrementAndGet();
        REGISTERED.put(id, new Registered(callback, limits));
        return id;
    }

    static void unregister(long id) {
        REGISTERED.remove(id);
    }

    static long onFunction(long thread) {
        return call(LuaApi.lua_touserdata.call(thread, FIRST_UPVALUE), thread, 0, 0);
    }

    static long onRead(long thread, long id, long sizeAddress) {
        return call(id, sizeAddress, 0, 0);
    }

    /** The JVM would exit if an exception reached the C code. */
    static long call(long id, long a, long b, long c) {
        var registered = requireNonNull(REGISTERED.get(id));
        try {
            return registered.callback.call(a, b, c);
        } catch (RuntimeException cause) {
            registered.limits.abort(cause);
        } catch (Error cause) {
            registered.limits.abort(new IllegalStateException(cause));
        }
        return 0;
    }

    private static long pointerTo(String method, int parameters) {
        var signature = FunctionDescriptor.of(
                JAVA_LONG, Collections.nCopies(parameters, JAVA_LONG).toArray(MemoryLayout[]::new));
        try {
            var target = MethodHandles.lookup().findStatic(Callbacks.class, method, signature.toMethodType());
            return Linker.nativeLinker()
                    .upcallStub(target, signature, Arena.global())
                    .address();
        } catch (ReflectiveOperationException missing) {
            throw new LinkageError(method, missing);
        }
    }
}
