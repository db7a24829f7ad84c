/**
 * Turns hits into the rows of a result. A {@code Row} passes through a pipeline of {@code Stage}s, which filter, group
 * and sort. {@code Columns} says which properties rows have at a point of the pipeline; a property of a document is
 * read only when it is needed. {@code ExpressionParser} has the language of APPLY and FILTER.
 */
package io.aitta.redis.search.query.rows;
