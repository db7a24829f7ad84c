package io.aitta.kv;

import io.aitta.kv.rows.RowReader;

/**
 * Runs a request only to learn which rows it reads, and drops its effects: Calvin's reconnaissance query (Thomson et
 * al., SIGMOD 2012, section 3.2.1). So the rows that a trial gets may be inconsistent, or even invented. {@link Trials}
 * creates trials.
 */
@FunctionalInterface
public interface Trial {
    /**
     * Runs the request against {@code rows}. This never fails, and may be called any number of times, by any thread.
     *
     * @return whether the choice of rows may depend on their contents, so that another run with the real contents could
     *     read further rows
     */
    boolean run(RowReader rows);
}
