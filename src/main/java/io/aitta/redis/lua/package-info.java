/**
 * Lua 5.1 in a {@link io.aitta.redis.lua.Sandbox}, with the libraries that Redis adds. The interpreter is the reference
 * implementation in C, as built by LuaJava. Its C API is called through Java's foreign function API, because LuaJava's own binding has no
 * allocator or hooks, cannot push binary strings, and gives scripts a bridge to Java.
 *
 * <h2>Where things are decided</h2>
 *
 * <ul>
 *   <li>What a script can reach, and how it is aborted: {@code sandbox.lua}, {@code lua.Limits}; among several,
 *       {@code SharedMemory}.
 * </ul>
 */
package io.aitta.redis.lua;
