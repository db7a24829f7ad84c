/**
 * The query language of FT.SEARCH and FT.AGGREGATE. {@code QueryParser} turns a query into a tree of {@code Node}s, in
 * which fields and parameters are resolved. This package knows nothing of Lucene.
 */
package io.aitta.redis.search.query.syntax;
