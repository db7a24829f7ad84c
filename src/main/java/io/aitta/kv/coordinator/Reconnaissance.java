package io.aitta.kv.coordinator;

import io.aitta.kv.rows.RowReader;
import java.util.Optional;
import java.util.function.IntFunction;

/**
 * How a coordinator guesses the undeclared keys and the rows of its operations. A wrong guess costs only time.
 *
 * @param tries how many wrong guesses an operation gets, at least 0: see {@link Attempts}. A node passes {@link #TRIES}, and
 *     a simulator also fewer, to reach last attempts often
 * @param hints the rows of a partition's replica on this node, which may be unlocked, stale and inconsistent; empty if there
 *     is no such replica. The reader throws {@link RowReader.NotCached} instead of waiting for a disk
 */
public record Reconnaissance(int tries, IntFunction<Optional<RowReader>> hints) {
    public static final int TRIES = 3;
}
