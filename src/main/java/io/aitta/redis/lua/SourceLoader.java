package io.aitta.redis.lua;

import io.aitta.common.Exceptions;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;

/** Compiles untrusted source code. */
final class SourceLoader {
    private static final int MAX_SOURCE_BYTES = 1 << 20;

    /**
     * Parsing can take quadratic time, so the source is fed to the parser in chunks of this size. Feeding stops if the
     * script is aborted.
     */
    private static final int CHUNK_BYTES = 512;

    /**
     * Lua 5.1 does not reserve stack slots for the missing arguments of a vararg function (CVE-2014-5461). This many
     * parameters fit into the stack's spare slots, so functions with more are rejected.
     */
    private static final int MAX_PARAMETERS_BEFORE_VARARGS = 3;

    private static final char BYTECODE_SIGNATURE = 27;
    private static final int BYTECODE_HEADER_BYTES = 12;
    private static final int GC_STOP = 0;
    private static final int GC_RESTART = 1;

    private final long reader;

    @SuppressWarnings("NullAway.Init") // Set by compile(), before Lua calls the reader.
    private NativeString source;

    private int position;

    SourceLoader(Limits limits, NativeScope scope) {
        reader = scope.register((sizeAddress, _, _) -> nextChunk(sizeAddress, limits), limits);
    }

    private long nextChunk(long sizeAddress, Limits limits) {
        int size = limits.isAborted() ? 0 : Math.min(CHUNK_BYTES, source.length() - position);
        Native.putLong(sizeAddress, size);
        position += size;
        return source.address() + position - size;
    }

    /**
     * A {@link LuaFunction} whose arguments are the source and its name. Its results are the compiled function, or nil
     * and an error message.
     */
    int compile(LuaStack stack) {
        source = stack.view(1);
        position = 0;
        if (source.at(0) == BYTECODE_SIGNATURE || source.length() > MAX_SOURCE_BYTES) {
            return stack.pushNil()
                    + stack.push("only source code of at most " + MAX_SOURCE_BYTES + " bytes can be loaded");
        }
        long name = stack.view(2).address();
        // Stop the garbage collector, which could free strings that the parser still uses (CVE-2025-49844).
        LuaApi.lua_gc.call(stack.thread, GC_STOP);
        stack.limits.enterLua();
        int status = (int) LuaApi.lua_load.call(stack.thread, Callbacks.READER, reader, name);
        stack.limits.enterJava();
        LuaApi.lua_gc.call(stack.thread, GC_RESTART);
        return status == 0 ? 1 : stack.pushNil() + stack.pushCopy(-2);
    }

    /**
     * A {@link LuaFunction} whose argument is the bytecode of a function. Its result is an error message if the
     * function is not safe to run, and otherwise it has no result.
     */
    static int verify(LuaStack stack) {
        var bytecode =
                ByteBuffer.wrap(stack.bytes(1)).order(ByteOrder.nativeOrder()).position(BYTECODE_HEADER_BYTES);
        try {
            verifyFunction(bytecode);
            return 0;
        } catch (LuaError unsafe) {
            return stack.push(Exceptions.messageOf(unsafe));
        }
    }

    /** Follows the format that Lua's ldump.c writes. */
    private static void verifyFunction(ByteBuffer in) {
        skip(in, in.getLong()); // source name
        int line = in.getInt();
        skip(in, 5); // last line, number of upvalues
        int parameters = Byte.toUnsignedInt(in.get());
        if (in.get() != 0 && parameters > MAX_PARAMETERS_BEFORE_VARARGS) {
            throw new LuaError("function at line " + line + " has more than " + MAX_PARAMETERS_BEFORE_VARARGS
                    + " parameters before '...'");
        }
        skip(in, 1); // stack size
        skip(in, 4L * in.getInt()); // instructions
        for (int constants = in.getInt(); constants > 0; constants--) {
            long size = switch (LuaStack.Type.values()[in.get()]) {
                case BOOLEAN -> 1;
                case NUMBER -> Double.BYTES;
                case STRING -> in.getLong();
                default -> 0;
            };
            skip(in, size);
        }
        for (int functions = in.getInt(); functions > 0; functions--) {
            verifyFunction(in);
        }
        skip(in, 4L * in.getInt()); // line numbers
        for (int locals = in.getInt(); locals > 0; locals--) {
            skip(in, in.getLong() + 2 * Integer.BYTES);
        }
        for (int upvalues = in.getInt(); upvalues > 0; upvalues--) {
            skip(in, in.getLong());
        }
    }

    private static void skip(ByteBuffer in, long bytes) {
        in.position(in.position() + (int) bytes);
    }
}
