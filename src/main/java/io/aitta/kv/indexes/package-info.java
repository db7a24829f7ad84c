/**
 * The definitions of search indexes. {@code SchemaParser} turns the arguments of FT.CREATE into a {@code Schema}. The
 * indexes themselves are derived data, which the package {@code search} builds on each replica.
 */
package io.aitta.kv.indexes;
