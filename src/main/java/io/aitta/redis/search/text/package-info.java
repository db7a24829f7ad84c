/**
 * The analysis of TEXT fields, by the rules of Redis. {@code Tokenizer} divides a text into words, {@code Stemmer} finds
 * their stems, and {@code TextFields} puts both into a Lucene document.
 */
package io.aitta.redis.search.text;
