/**
 * The definitions of search indexes. {@code SchemaParser} turns the arguments of FT.CREATE into a {@code Schema}. {@code IndexCommands}
 * stores them, and {@code DocumentReader} selects the values of a key. The indexes themselves are derived data, which the package {@code search} builds on each replica.
 */
package io.aitta.redis.search.schema;
