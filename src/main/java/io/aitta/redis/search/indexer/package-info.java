/**
 * Keeps the search indexes of one replica up to date, as a pure state machine. Start with {@code Indexer}. It follows the
 * binlog, notes which keys have changed in which {@code Index}, and reads those keys from a snapshot of the store. It
 * reaches the log, the rows and the files only through interfaces, so {@code IndexerSimulationTest} can crash it anywhere.
 *
 * <p>The log only says <em>which</em> keys have changed; their contents always come from the snapshot. So indexing a key
 * twice is harmless, and the rules are few:
 *
 * <ol>
 *   <li>A search runs on snapshot n only when the log has been followed to n, its index is built and has no pending
 *       key, and the index has been refreshed since its last change.
 *   <li>The {@code Checkpoint} never passes an entry whose keys are not in a commit of every index that covers them. A
 *       restart follows the log again from there.
 *   <li>There is one recovery: build from the store. It serves a new or altered index, a corrupt file, another format,
 *       entries that are no longer retained, and a log that a forced recovery has shortened.
 * </ol>
 */
package io.aitta.redis.search.indexer;
