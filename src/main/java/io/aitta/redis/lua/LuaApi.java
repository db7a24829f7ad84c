package io.aitta.redis.lua;

import java.lang.foreign.MemorySegment;

/**
 * The functions of Lua's C API that are used, under their C names (Lua 5.1 Reference Manual, 3.7). Cast a result that is a C
 * {@code int}: see {@link Native}.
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
    lua_touserdata,
    lua_type,
    luaopen_base,
    luaopen_debug,
    luaopen_math,
    luaopen_string,
    luaopen_table;

    @SuppressWarnings("ImmutableEnumChecker") // A symbol is only an address.
    private final MemorySegment function = LuaLibrary.get().findOrThrow(name());

    final long address = function.address();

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
        return Native.call(function, state, a, b, c);
    }

    static void pushNumber(long state, double number) {
        Native.callWithNumber(lua_pushnumber.function, state, number);
    }

    static double toNumber(long state, int index) {
        return Native.callForNumber(lua_tonumber.function, state, index);
    }
}
