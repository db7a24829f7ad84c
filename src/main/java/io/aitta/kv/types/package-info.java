/**
 * The data types, for gRPC and Redis alike. Start with {@link io.aitta.kv.types.Elements}, a collection as a sorted map
 * of rows, and then {@link io.aitta.redis.types.SetValue}, the smallest type built on it. {@code Strings} and
 * {@code StringValue} are the string type, and streams are in {@code kv.stream}. The description of the
 * package {@code kv} explains the encodings.
 */
package io.aitta.kv.types;
