/**
 * Runs Lua scripts over a {@code KeySpace}. Start with {@link io.aitta.redis.commands.scripts.ScriptCall}, which is one call
 * of a script. {@code ScriptEngine} adds the {@code redis} library to a {@code Sandbox}, and {@code LuaReplies}
 * converts between replies and Lua values.
 */
package io.aitta.redis.commands.scripts;
