package io.aitta.redis.lua;

/** A function that scripts can call. Any exception other than {@link LuaError} aborts the script. */
@FunctionalInterface
public interface LuaFunction {
    /** The return value of {@link #call} that raises the value on top of the stack as a Lua error. */
    int RAISE = -1;

    /**
     * @param stack holds the arguments
     * @return the number of results on top of the stack, or {@link #RAISE}
     */
    int call(LuaStack stack);
}
