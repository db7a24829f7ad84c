/**
 * What an operation is written against. Start with {@link io.aitta.kv.space.KeySpace}, the keys of a partition. The
 * other classes limit an operation ({@code MeteredRows}, {@code TimeLimit}, {@code WorkMemory}), or end it
 * ({@code Rejected}, {@code WrongPartition}). This package knows neither the data types nor the commands, so the
 * implementations of {@code KeySpace}, which do, are in {@code kv}.
 */
package io.aitta.kv.space;
