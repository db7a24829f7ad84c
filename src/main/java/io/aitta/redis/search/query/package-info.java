/**
 * FT.SEARCH, FT.AGGREGATE, FT.CURSOR and FT.TAGVALS, as functions of an {@code IndexView} and a {@code QueryBudget}. Start at
 * {@code Searches}. A query is parsed in {@code syntax}, its hits are found in {@code match}, and they become the rows
 * of a result in {@code rows}. A reply is complete, or it is an error.
 */
package io.aitta.redis.search.query;
