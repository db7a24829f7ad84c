package io.aitta.redis.lua;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.LongConsumer;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Enforces the limits of one Lua state, and aborts its script.
 *
 * <p><b>Memory.</b> Lua code allocates through {@link #reallocate}, which fails beyond the limit. Lua handles a failed
 * allocation with {@code longjmp}, which must never cross a Java frame. So while Java code runs, Lua has its default
 * allocator, and {@link LuaStack} calls {@link #checkMemory}. Lua exits the process if an allocation fails outside a
 * protected call; {@code sandbox.lua} makes those allocations in advance. A script that grows large also needs
 * {@link SharedMemory}.
 *
 * <p><b>Time.</b> Counting instructions is not enough, since a single instruction can compare megabytes. A watchdog
 * thread installs a debug hook, which Lua permits at any time. Every further instruction then raises an error, so
 * {@code pcall} cannot resume the script. The watchdog counts its own ticks instead of reading a clock, so that a pause
 * of the whole process aborts nothing.
 */
public final class Limits {
    /**
     * The minimum memory limit of a Lua state; {@link #allowRequestsOf} may raise the limit. Garbage that is not
     * collected yet counts towards it.
     */
    static final long MEMORY_BYTES = 64 << 20;

    /** The maximum nesting of JSON and MessagePack. Redis's 1,000 levels can overflow the thread's stack. */
    static final int DEPTH = 250;

    /**
     * The minimum limit for the size of a string that a library function holds on the Java heap;
     * {@link #allowRequestsOf} may raise the limit.
     */
    private static final int BUFFER_BYTES = 8 << 20;

    /**
     * How many bytes of heap are counted for each byte of a {@link Buffer}, which grows by doubling and is copied twice
     * on its way to Lua.
     */
    private static final int BUFFER_COPIES = 4;

    /**
     * {@link SharedMemory} is claimed in increments of this size. The first increment needs no claim, so that a small
     * script always runs.
     */
    private static final long INCREMENT_BYTES = 1 << 20;

    private static final SharedMemory SHARED = new SharedMemory();

    private static final long TICK_NANOS = 50_000_000;
    private static final int HOOK_RETURN = 2;
    private static final int HOOK_EVERYTHING = 15;
    private static final int GC_COLLECT = 2;
    private static final int GC_COUNT = 3;

    private static final ScheduledExecutorService WATCHDOG = newWatchdog();

    /** For tests: called before each allocation, which fails if the predicate returns true. */
    static volatile Predicate<Limits> injectedFailure = limits -> false;

    /** Aborts a script that has exceeded a limit. The script cannot catch it. */
    public static class Exceeded extends RuntimeException {
        private static final long serialVersionUID = 1L;

        /** @param limit names the limit in the error message, such as "the memory limit" */
        public Exceeded(String limit) {
            super("the script exceeded " + limit + ", and had no effect", null, false, false);
        }
    }

    /** Aborts a script that has run out of time. */
    public static final class TimedOut extends Exceeded {
        private static final long serialVersionUID = 1L;

        TimedOut() {
            super("the time limit");
        }
    }

    private final long state;
    private final MemorySegment defaultAllocator;
    private final long limitedAllocator;
    private final NativeScope scope;

    /** The {@code lua_State} pointers of the running script's main thread and coroutines; empty between scripts. */
    @GuardedBy("this")
    private final List<Long> threads = new ArrayList<>();

    private long memoryBytes = MEMORY_BYTES;
    private int bufferBytes = BUFFER_BYTES;

    @GuardedBy("this")
    private LongSupplier limitNanos = () -> 0;

    /** The time that the running script has used, less its extensions. */
    @GuardedBy("this")
    private long usedNanos;

    @GuardedBy("this")
    private boolean isTicking;

    private long usedBytes;

    /** See {@link Sandbox#chargeHeapTo}. */
    private LongConsumer heap = bytes -> {};

    /** What the running script has charged to {@link #heap}. */
    private long chargedHeapBytes;

    /** The total bytes that the script may hold before it must claim more {@link SharedMemory}. */
    private long grantedBytes = INCREMENT_BYTES;

    /** What the state held after the last {@link #collectIfDue} that collected. */
    private long liveBytes;

    private boolean isExpendable;
    private boolean hasClaim;
    private volatile @Nullable RuntimeException abortCause;

    Limits(long state, NativeScope scope) {
        this.state = state;
        defaultAllocator = MemorySegment.ofAddress(LuaApi.lua_getallocf.call(state));
        limitedAllocator = scope.register(this::reallocate, this);
        this.scope = scope;
    }

    /**
     * Creates the watchdog's executor. Its thread exits when no scripts run, so it does not outlive an embedded node.
     */
    private static ScheduledExecutorService newWatchdog() {
        var watchdog = new ScheduledThreadPoolExecutor(1, work -> {
            var thread = new Thread(work, "aitta-script-watchdog");
            thread.setDaemon(true);
            return thread;
        });
        watchdog.setKeepAliveTime(10 * TICK_NANOS, TimeUnit.NANOSECONDS);
        watchdog.allowCoreThreadTimeOut(true);
        return watchdog;
    }

    void allowRequestsOf(int bytes) {
        memoryBytes = Math.max(MEMORY_BYTES, 2L * bytes);
        bufferBytes = Math.max(BUFFER_BYTES, bytes / 2);
    }

    void chargeHeapTo(LongConsumer memory) {
        heap = memory;
        chargedHeapBytes = 0;
    }

    void setExpendable(boolean expendable) {
        isExpendable = expendable;
    }

    boolean isExpendable() {
        return isExpendable;
    }

    synchronized void start(LongSupplier limit) {
        limitNanos = limit;
        usedNanos = 0;
        grantedBytes = usedBytes() + INCREMENT_BYTES;
        if (!isTicking) {
            scheduleTick();
        }
        watch(state);
    }

    synchronized void extendTime(long nanos) {
        usedNanos -= nanos;
    }

    /**
     * Registers a Lua thread (the main thread or a coroutine), so that aborting the script interrupts it.
     *
     * @param thread a {@code lua_State} pointer, which must not be garbage collected before {@link #stop}
     */
    synchronized void watch(long thread) {
        threads.add(thread);
    }

    synchronized void stop() {
        // An idle sandbox must not keep the node of its last script reachable.
        limitNanos = () -> 0;
        chargeHeapTo(bytes -> {});
        threads.clear();
    }

    synchronized boolean isRunning() {
        return !threads.isEmpty();
    }

    /**
     * Releases this state's claim on {@link SharedMemory}. Call it when the state is small again, or closed. Until
     * then, the claim of another script can abort this state.
     */
    void releaseSharedMemory() {
        if (hasClaim) {
            hasClaim = false;
            SHARED.release(this);
        }
    }

    @GuardedBy("this")
    private void scheduleTick() {
        WATCHDOG.schedule(this::tick, TICK_NANOS, TimeUnit.NANOSECONDS);
        isTicking = true;
    }

    private synchronized void tick() {
        isTicking = false;
        if (!isRunning()) {
            return;
        } else if (usedNanos >= limitNanos.getAsLong()) {
            abort(new TimedOut());
        }
        usedNanos += TICK_NANOS;
        scheduleTick();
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

    /**
     * Sets the debug hook of a Lua thread. A hook must be C code, since it ends with {@code longjmp}. For an aborted
     * script the hook is {@code lua_newthread}, whose allocation fails and so raises an error. It cannot be
     * {@code lua_error} then, which overwrites the frame's function if there is no value on the stack.
     */
    private synchronized void hook(long thread, int events) {
        if (isAborted()) {
            LuaApi.lua_sethook.call(thread, LuaApi.lua_newthread.address, HOOK_EVERYTHING, 1);
        } else {
            LuaApi.lua_sethook.call(thread, LuaApi.lua_error.address, events, 1);
        }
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
        LuaApi.lua_setallocf.call(state, Callbacks.ALLOCATOR, limitedAllocator);
        usedBytes = usedBytes();
        // Java code may have grown a table or a stack since the last memory check.
        mayHold(usedBytes, 0);
    }

    void enterJava() {
        LuaApi.lua_setallocf.call(state, defaultAllocator.address());
    }

    long usedBytes() {
        return 1024L * (int) LuaApi.lua_gc.call(state, GC_COUNT) + scope.scratchBytes();
    }

    /**
     * Collects the garbage of earlier scripts shortly before Lua would, which is when the state has doubled. While a
     * script runs, Lua frees each object with a call of {@link #reallocate}, and such a call from C into Java costs several
     * times as much as the work itself. Only between scripts.
     */
    void collectIfDue() {
        if (usedBytes() > liveBytes + liveBytes * 3 / 4) {
            LuaApi.lua_gc.call(state, GC_COLLECT);
            liveBytes = usedBytes();
        }
    }

    void checkMemory() {
        if (injectedFailure.test(this)) {
            abort(outOfMemory());
        }
        mayHold(usedBytes(), 0);
        check();
    }

    /** Called before a {@link Buffer} grows to this size. */
    void reserveBuffer(int bytes) {
        checkBuffer(bytes);
        reserveHeap((long) BUFFER_COPIES * bytes);
        mayHold(usedBytes(), (long) BUFFER_COPIES * bytes);
        check();
    }

    /**
     * Checks that the script may hold this much memory, and claims {@link SharedMemory} if necessary. Aborts the script
     * if it may not. Returns false if the script is aborted, now or earlier.
     */
    private boolean mayHold(long luaBytes, long heapBytes) {
        if (luaBytes > memoryBytes) {
            abort(outOfMemory());
        } else if (luaBytes + heapBytes > grantedBytes) {
            grantedBytes = luaBytes + heapBytes + INCREMENT_BYTES;
            hasClaim = true;
            SHARED.claim(this, grantedBytes, 2 * memoryBytes);
        }
        return !isAborted();
    }

    /** See {@link LuaStack#reserveHeap}. */
    void reserveHeap(long bytes) {
        if (bytes > chargedHeapBytes) {
            heap.accept(bytes - chargedHeapBytes);
            chargedHeapBytes = bytes;
        }
    }

    /** Called before a Lua string of this size is copied to the heap, where most callers copy it once more. */
    void reserveCopy(int bytes) {
        checkBuffer(bytes);
        reserveHeap(2L * bytes);
    }

    private void checkBuffer(int bytes) {
        if (bytes > bufferBytes) {
            throw new Exceeded("the limit of " + (bufferBytes >> 20)
                    + " MiB for a string in a library function (half of aitta.limits.request-bytes)");
        }
    }

    private long reallocate(long block, long oldSize, long newSize) {
        if (newSize > oldSize && (!mayHold(usedBytes + newSize - oldSize, 0) || injectedFailure.test(this))) {
            abort(outOfMemory());
            return 0;
        }
        usedBytes += newSize - oldSize;
        return Native.call(defaultAllocator, 0, block, oldSize, newSize);
    }

    private Exceeded outOfMemory() {
        return new Exceeded("the memory limit of " + (memoryBytes >> 20) + " MiB (twice aitta.limits.request-bytes)");
    }
}
