/**
 * Stores the cluster's Lua scripts in the table {@code _meta}, and caches them on each node: see
 * {@link io.aitta.redis.scripts.ScriptRegistry}. {@code redis.commands.scripts} runs them.
 */
package io.aitta.redis.scripts;
