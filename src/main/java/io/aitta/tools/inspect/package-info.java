/**
 * Checks the binlogs and the store of a stopped node for corruption. The inspection writes nothing, and rejects a
 * directory that a running node uses. Start with {@link io.aitta.tools.inspect.Inspection}.
 */
package io.aitta.tools.inspect;
