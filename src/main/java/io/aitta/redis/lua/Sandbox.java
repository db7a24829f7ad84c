package io.aitta.redis.lua;

import static java.util.Objects.requireNonNull;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.function.LongConsumer;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/**
 * A Lua state that runs untrusted scripts, one after the other, and keeps them compiled. {@code sandbox.lua} defines
 * what they can reach, and {@link Limits} what they can use. Not thread-safe.
 */
public final class Sandbox implements AutoCloseable {
    /**
     * A Lua state that holds this much memory after a script is not reused. This also bounds its cache of compiled
     * scripts.
     */
    private static final long MAX_IDLE_BYTES = 4 << 20;

    /** How deeply Lua and Java may call each other. Each level takes a few KiB of the thread's stack. */
    private static final int MAX_NESTING = 64;

    private static final long CLOCK_ORIGIN_NANOS = System.nanoTime();

    // The stack indexes of the values that sandbox.lua returns, which stay at the bottom of the stack.
    private static final int GLOBALS = 1;
    private static final int COMPILED = 2;
    private static final int LOADSTRING = 3;
    private static final int MESSAGE_HANDLER = 4;

    private final NativeScope scope = new NativeScope();
    private final JsonLibrary json = new JsonLibrary();
    private final NumberLibrary numbers = new NumberLibrary();
    private final Limits limits;
    private final LuaStack main;

    private int nesting;
    private int errorLine;
    private boolean hasCoroutines;
    private long elapsedNanos;

    /** @param extensions further functions that scripts can call, by their Lua names, such as {@code redis.call} */
    public Sandbox(Map<String, LuaFunction> extensions) {
        // Load the library explicitly: this fails with a better message than LuaApi's static initializer, and can be
        // retried.
        LuaLibrary.get();
        long state = LuaApi.luaL_newstate.call(0);
        limits = new Limits(state, scope);
        main = new LuaStack(state, limits, scope, "?");
        for (var open : List.of(
                LuaApi.luaopen_base,
                LuaApi.luaopen_debug,
                LuaApi.luaopen_math,
                LuaApi.luaopen_string,
                LuaApi.luaopen_table)) {
            LuaApi.lua_pushcclosure.call(state, open.address);
            main.call(0, 0, 0);
        }
        var functions = functions();
        functions.putAll(extensions);
        pushFunction("compile", requireNonNull(functions.get("host.compile")));
        main.push(LuaLibrary.resource("/aitta/lua/sandbox.lua"));
        main.push("=sandbox");
        main.call(2, 1, 0);
        main.pushTable();
        functions.forEach((name, function) -> {
            main.push(name);
            pushFunction(name.substring(name.indexOf('.') + 1), function);
            main.set();
        });
        if (!main.call(1, MESSAGE_HANDLER, 0)) {
            throw new IllegalStateException(main.string(-1));
        }
    }

    private Map<String, LuaFunction> functions() {
        var functions = new HashMap<String, LuaFunction>();
        functions.put("host.compile", new SourceLoader(limits, scope)::compile);
        functions.put("host.verify", SourceLoader::verify);
        functions.put("host.pcall", Sandbox::protectedCall);
        functions.put("host.watch", stack -> {
            hasCoroutines = true;
            limits.watch(LuaApi.lua_tothread.call(stack.thread, 1));
            return 0;
        });
        functions.put("host.reserve", stack -> {
            LuaApi.lua_checkstack.call(LuaApi.lua_tothread.call(stack.thread, 1), stack.integer(2, 0));
            return 0;
        });
        functions.put("host.failed_at", stack -> {
            errorLine = stack.integer(1, 1);
            return 0;
        });
        // As in Redis, only differences are meaningful. They are elapsed time here, and the server's CPU time in Redis.
        functions.put("os.clock", stack -> stack.push((System.nanoTime() - CLOCK_ORIGIN_NANOS) / 1e9));
        json.register(functions);
        numbers.register(functions);
        StringLibrary.register(functions);
        MessagePackLibrary.register(functions);
        StructLibrary.register(functions);
        return functions;
    }

    /** Runs one script with a time limit that does not change. */
    public <T> T run(long limitNanos, Function<LuaStack, T> work) {
        return run(() -> limitNanos, work);
    }

    /**
     * Runs one script within the limits. The caller's {@code work} loads and calls the script, and reads its result.
     *
     * @param limitNanos how long the script may run in all; another thread reads it repeatedly while the script runs
     * @throws RuntimeException {@link Limits.Exceeded}, or whatever else has aborted the script
     */
    public <T> T run(LongSupplier limitNanos, Function<LuaStack, T> work) {
        long started = System.nanoTime();
        json.reset();
        long locale = CLocale.enter();
        try {
            limits.start(limitNanos);
            return work.apply(main);
        } finally {
            limits.stop();
            CLocale.restore(locale);
            main.resize(MESSAGE_HANDLER);
            if (isReusable()) {
                limits.collectIfDue();
                limits.releaseSharedMemory();
            }
            elapsedNanos = System.nanoTime() - started;
        }
    }

    /** Restarts the numbers of {@code math.random}. */
    public void seedRandom(long seed) {
        numbers.seed(seed);
    }

    /** Lets the running script take this many nanoseconds longer. */
    public void extendTime(long nanos) {
        if (nanos > 0) {
            limits.extendTime(nanos);
        }
    }

    /** Scales the memory limits of the following scripts to the maximum size of a request, in bytes. */
    public void allowRequestsOf(int bytes) {
        limits.allowRequestsOf(bytes);
    }

    /**
     * Sets whether the following scripts are aborted before all others when {@link SharedMemory} runs out, so that
     * their memory use does not abort other scripts.
     */
    public void setExpendable(boolean isExpendable) {
        limits.setExpendable(isExpendable);
    }

    /**
     * Sets who pays for the strings that the next script copies to the Java heap.
     *
     * @param memory is called with the bytes that are about to be allocated. An exception from it aborts the script
     */
    public void chargeHeapTo(LongConsumer memory) {
        limits.chargeHeapTo(memory);
    }

    /** The duration of the last {@link #run}. */
    public long elapsedNanos() {
        return elapsedNanos;
    }

    /** Pops a value, and makes it a global variable. */
    public void setGlobal(String name) {
        store(GLOBALS, name);
        main.pop();
    }

    private void store(int table, String name) {
        main.pushCopy(table);
        main.push(name);
        main.pushCopy(-3);
        main.set();
        main.pop();
    }

    /**
     * Pushes a script as a function. If it does not compile, pushes the message and returns false.
     *
     * @param id identifies the script in the cache of compiled scripts. The source is requested only if the script is
     *     not cached
     */
    public boolean load(String id, Supplier<byte[]> source) {
        main.pushCopy(COMPILED);
        if (main.get(id) == LuaStack.Type.NIL) {
            main.pushCopy(LOADSTRING);
            main.push(source.get());
            main.push("@user_script");
            if (!main.call(2, 2, 0) || !main.isTrue(-2)) {
                return false;
            }
            main.pop();
            store(COMPILED, id);
        }
        return true;
    }

    /**
     * Calls the function on top of the stack and replaces it by its result or by its error. Returns whether the call
     * succeeded.
     */
    public boolean call() {
        errorLine = 1;
        return main.call(0, 1, MESSAGE_HANDLER);
    }

    /** The line in which the last {@link #call} failed. */
    public int errorLine() {
        return errorLine;
    }

    /**
     * Whether another script may run in this state. A state that has had coroutines is not reused: they are rare, and
     * are freed only together with their state.
     */
    public boolean isReusable() {
        return !limits.isAborted() && !hasCoroutines && limits.usedBytes() < MAX_IDLE_BYTES;
    }

    @Override
    public void close() {
        LuaApi.lua_close.call(main.thread);
        scope.close();
        limits.releaseSharedMemory();
    }

    private void pushFunction(String name, LuaFunction function) {
        long id = scope.register((thread, _, _) -> enter(function, new LuaStack(thread, limits, scope, name)), limits);
        LuaApi.lua_pushlightuserdata.call(main.thread, id);
        LuaApi.lua_pushcclosure.call(main.thread, Callbacks.FUNCTION, 1);
    }

    /** The only way from a script into Java. An exception aborts the script. */
    private int enter(LuaFunction function, LuaStack stack) {
        limits.enterJava();
        nesting++;
        try {
            int results = callOrRaise(function, stack);
            if (results != LuaFunction.RAISE) {
                return results;
            }
            limits.raiseOnReturn(stack.thread);
        } finally {
            nesting--;
            limits.enterLua();
        }
        return 0;
    }

    private int callOrRaise(LuaFunction function, LuaStack stack) {
        try {
            if (nesting > MAX_NESTING) {
                throw new LuaError("C stack overflow");
            }
            return function.call(stack);
        } catch (LuaError error) {
            stack.resize(0);
            LuaApi.luaL_where.call(stack.thread, 1);
            stack.push(stack.string(-1) + error.getMessage());
            return LuaFunction.RAISE;
        }
    }

    /** Replaces Lua's pcall, which would leave the hook of {@link Limits#raiseOnReturn} in place. */
    private static int protectedCall(LuaStack stack) {
        if (stack.size() == 0) {
            throw stack.badArgument(1, "value expected");
        }
        stack.push(true);
        stack.moveTo(1);
        return stack.call(stack.size() - 2, -1, 0) ? stack.size() : stack.push(false) + stack.pushCopy(-2);
    }
}
