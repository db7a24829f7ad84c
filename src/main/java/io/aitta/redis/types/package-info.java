/**
 * Lists, sets, sorted sets and arrays, each as an encoding over {@link io.aitta.kv.types.Elements}. Start with
 * {@link io.aitta.redis.types.SetValue}, the smallest. Streams are in {@code stream}. Strings and hashes are in {@code kv.types},
 * because the gRPC API has them too.
 *
 * <p>A large sorted set also counts the members of its ranges, so that ranks take logarithmic time ({@code RankTree}). A list that
 * was edited in the middle keeps the runs of its positions for the same purpose ({@code ListRuns}).
 */
package io.aitta.redis.types;
