package io.aitta.lua;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.TimeUnit;

/**
 * Enforces the limits of one Lua state, and aborts its script.
 *
 * <p><b>Memory.</b> Lua code allocates through {@link #reallocate}, which fails beyond the limit. Lua handles that with
 * {@code longjmp}, which must never cross a Java frame. So while Java code runs, Lua has its default allocator, and
 * {@link LuaStack} calls {@link #checkMemory}.
 *
 * <p><b>Time.</b> Counting instructions is not enough, since one of them can compare megabytes. A watchdog thread
 * installs {@code lua_error} as the debug hook, which Lua permits at any time. Every further instruction then raises an
 * error, so {@code pcall} cannot resume the script. The watchdog counts its own ticks, so that a pause of the whole
 * process aborts nothing.
 */
public final class Limits {
    /** Includes garbage that is not collected yet. */
    static final long MEMORY_BYTES = 64 << 20;

    /** The maximum nesting of JSON and MessagePack. Redis's 1,000 levels can overflow the thread's stack. */
    static final int DEPTH = 250;

    /** The maximum size of a string on the Java heap. */
    private static final int BUFFER_BYTES = 8 << 20;

    private static final long TICK_NANOS = 50_000_000;
    private static final int HOOK_RETURN = 2;
    private static final int HOOK_EVERYTHING = 15;
    private static final int GC_COUNT = 3;

    private static final ScheduledExecutorService WATCHDOG = Executors.newSingleThreadScheduledExecutor(work -> {
        var thread = new Thread(work, "aitta-script-watchdog");
        thread.setDaemon(true);
        return thread;
    });

    /** Aborts a script, which cannot catch it. */
    public static final class Exceeded extends RuntimeException {
        private static final long serialVersionUID = 1L;

        /** @param limit such as "the time limit" */
        public Exceeded(String limit) {
            super("the script exceeded " + limit + ", and had no effect", null, false, false);
        }
    }

    private final long state;
    private final long defaultAllocator;
    private final long limitedAllocator;
    private final ScheduledFuture<?> ticks;

    /** The main thread and the coroutines of the running script; empty between scripts. */
    private final List<Long> threads = new ArrayList<>();

    private long nanosLeft;
    private long usedBytes;
    private volatile RuntimeException abortCause;

    Limits(long state, NativeScope scope) {
        this.state = state;
        defaultAllocator = LuaApi.lua_getallocf.call(state);
        limitedAllocator = scope.callback(call -> reallocate(call.getLong(1), call.getLong(2), call.getLong(3)));
        ticks = WATCHDOG.scheduleWithFixedDelay(this::tick, TICK_NANOS, TICK_NANOS, TimeUnit.NANOSECONDS);
    }

    synchronized void start(long nanos) {
        nanosLeft = nanos;
        watch(state);
    }

    /** @param thread must not be garbage collected before {@link #stop} */
    synchronized void watch(long thread) {
        threads.add(thread);
    }

    synchronized void stop() {
        threads.clear();
    }

    void close() {
        ticks.cancel(false);
    }

    private synchronized void tick() {
        if (!threads.isEmpty() && nanosLeft <= 0) {
            abort(new Exceeded("the time limit"));
        }
        nanosLeft -= TICK_NANOS;
    }

    synchronized void abort(RuntimeException cause) {
        if (!isAborted()) {
            abortCause = cause;
            threads.forEach(thread -> hook(thread, HOOK_EVERYTHING));
        }
    }

    /** Makes Lua raise the value on top of the stack, once the current Java function has returned. */
    void raiseOnReturn(long thread) {
        hook(thread, HOOK_RETURN);
    }

    void errorCaught(long thread) {
        hook(thread, 0);
    }

    private synchronized void hook(long thread, int events) {
        LuaApi.lua_sethook.call(thread, LuaApi.lua_error.address, isAborted() ? HOOK_EVERYTHING : events, 1);
    }

    boolean isAborted() {
        return abortCause != null;
    }

    /** Throws the cause if the script is aborted. */
    void check() {
        if (isAborted()) {
            throw abortCause;
        }
    }

    void enterLua() {
        usedBytes = usedBytes();
        LuaApi.lua_setallocf.call(state, limitedAllocator);
    }

    void enterJava() {
        LuaApi.lua_setallocf.call(state, defaultAllocator);
    }

    long usedBytes() {
        return 1024L * (int) LuaApi.lua_gc.call(state, GC_COUNT);
    }

    void checkMemory() {
        check();
        if (usedBytes() > MEMORY_BYTES) {
            throw outOfMemory();
        }
    }

    static void checkBuffer(int bytes) {
        if (bytes > BUFFER_BYTES) {
            throw new Exceeded("the limit of " + (BUFFER_BYTES >> 20) + " MiB for a string in a library function");
        }
    }

    private long reallocate(long block, long oldSize, long newSize) {
        if (newSize > oldSize && (isAborted() || newSize - oldSize > MEMORY_BYTES - usedBytes)) {
            abort(outOfMemory());
            return 0;
        }
        usedBytes += newSize - oldSize;
        return LuaApi.invoke(defaultAllocator, 0, block, oldSize, newSize);
    }

    private static Exceeded outOfMemory() {
        return new Exceeded("the memory limit of " + (MEMORY_BYTES >> 20) + " MiB");
    }
}
