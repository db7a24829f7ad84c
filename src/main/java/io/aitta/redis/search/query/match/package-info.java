/**
 * Finds the documents that match a parsed query. Start at {@code Matches}. {@code Translator} builds the Lucene query,
 * which selects the documents. Scores and the distances between words follow Redis's rules and not Lucene's, so a tree
 * of {@code Matcher}s computes them for each selected document.
 */
package io.aitta.redis.search.query.match;
