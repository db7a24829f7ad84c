/**
 * How a hash or a JSON document becomes a Lucene document. The indexer and the queries share these conventions:
 * {@code Fields} has the names and terms, and {@code Vectors} the encoding of vectors.
 */
package io.aitta.redis.search.fields;
