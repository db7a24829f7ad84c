/**
 * The data model, as pure functions. Start with {@link io.aitta.kv.Evaluator}, which runs operations on the primary and
 * produces log entries. Each operation is a function over a {@code KeySpace}. {@link io.aitta.kv.RowLayout} turns an
 * entry into the rows that every replica writes, and {@link io.aitta.kv.SessionTable} deduplicates retries.
 */
package io.aitta.kv;
