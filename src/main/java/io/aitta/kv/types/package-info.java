/**
 * The data types of the gRPC API, on which those of Redis are built. Start with {@link io.aitta.kv.types.Elements}, a collection
 * as a sorted map of rows, and then {@code HashValue}. {@code Strings} and {@code StringValue} are the string type. The
 * description of the package {@code kv} explains the encodings.
 */
package io.aitta.kv.types;
