package io.aitta.redis.lua;

import com.kenai.jffi.CallContext;
import com.kenai.jffi.CallingConvention;
import com.kenai.jffi.Invoker;
import com.kenai.jffi.MemoryIO;
import com.kenai.jffi.Type;

/**
 * The functions of Lua's C API that are used, under their C names (Lua 5.1 Reference Manual, 3.7). On 64-bit platforms
 * pointers and integers travel in the same registers, so all are {@code long}: cast a result that is a C {@code int}.
 */
enum LuaApi {
    luaL_newstate,
    luaL_where,
    lua_checkstack,
    lua_close,
    lua_createtable,
    lua_error,
    lua_gc,
    lua_getallocf,
    lua_gettop,
    lua_insert,
    lua_isnumber,
    lua_load,
    lua_newthread,
    lua_next,
    lua_pcall,
    lua_pushboolean,
    lua_pushcclosure,
    lua_pushlightuserdata,
    lua_pushlstring,
    lua_pushnil,
    lua_pushnumber,
    lua_pushvalue,
    lua_rawget,
    lua_rawgeti,
    lua_rawset,
    lua_rawseti,
    lua_setallocf,
    lua_sethook,
    lua_settop,
    lua_toboolean,
    lua_tolstring,
    lua_tonumber,
    lua_tothread,
    lua_type,
    luaopen_base,
    luaopen_debug,
    luaopen_math,
    luaopen_string,
    luaopen_table;

    static final MemoryIO MEMORY = MemoryIO.getInstance();

    private static final Invoker INVOKER = Invoker.getInstance();

    /**
     * A signature with four integer parameters. It fits all functions with up to four, since a C function ignores extra
     * arguments.
     */
    static final CallContext INTEGERS = signature(Type.SINT64, Type.SINT64, Type.SINT64, Type.SINT64, Type.SINT64);

    private static final CallContext TAKES_NUMBER = signature(Type.SINT64, Type.SINT64, Type.DOUBLE);
    private static final CallContext RETURNS_NUMBER = signature(Type.DOUBLE, Type.SINT64, Type.SINT64);

    final long address = LuaLibrary.get().getSymbolAddress(name());

    private static CallContext signature(Type result, Type... parameters) {
        return CallContext.getCallContext(result, parameters, CallingConvention.DEFAULT, false);
    }

    long call(long state) {
        return call(state, 0, 0, 0);
    }

    long call(long state, long a) {
        return call(state, a, 0, 0);
    }

    long call(long state, long a, long b) {
        return call(state, a, b, 0);
    }

    long call(long state, long a, long b, long c) {
        return invoke(address, state, a, b, c);
    }

    static long invoke(long function, long a, long b, long c, long d) {
        return INVOKER.invokeN4(INTEGERS, function, a, b, c, d);
    }

    static void pushNumber(long state, double number) {
        INVOKER.invokeN2(TAKES_NUMBER, lua_pushnumber.address, state, Double.doubleToRawLongBits(number));
    }

    static double toNumber(long state, int index) {
        return Double.longBitsToDouble(INVOKER.invokeN2(RETURNS_NUMBER, lua_tonumber.address, state, index));
    }
}
