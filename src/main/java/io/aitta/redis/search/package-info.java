/**
 * Search indexes and their queries. {@code service} runs them on a node: start there. {@code indexer} decides what to
 * index, {@code lucene} has the files, and {@code fields} and {@code text} say how a key becomes a document. {@code query}
 * runs FT.SEARCH and FT.AGGREGATE. The definitions of indexes are rows of their partition: see {@code redis.search.schema}.
 */
package io.aitta.redis.search;
