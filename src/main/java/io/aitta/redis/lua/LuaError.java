package io.aitta.redis.lua;

/** An error that a script can catch. */
public final class LuaError extends RuntimeException {
    private static final long serialVersionUID = 1L;

    public LuaError(String message) {
        super(message, null, false, false);
    }
}
