package io.aitta.client;

import org.jspecify.annotations.Nullable;

/**
 * The function that {@link AittaTable#transact} runs, possibly several times.
 *
 * @param <C> the context through which it reads and writes
 * @param <T> its result, which may be null
 * @param <E> the checked exception that it throws, if any
 */
@FunctionalInterface
public interface TransactionFunction<C, T extends @Nullable Object, E extends Exception> {
    T apply(C context) throws E;
}
