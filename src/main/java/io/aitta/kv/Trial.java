package io.aitta.kv;

import io.aitta.kv.rows.RowReader;

/**
 * Runs a request only to learn which rows it reads, and drops its effects: Calvin's reconnaissance query (Thomson et
 * al., SIGMOD 2012, section 3.2.1). So the rows that a trial gets may be inconsistent, or even invented. {@link Trials}
 * creates trials.
 */
@FunctionalInterface
public interface Trial {
    /** The effort at which a trial gets the request's whole time limit. */
    int FULL_EFFORT = 64;

    /** How a run has ended. */
    enum End {
        /** The choice of rows does not depend on their contents. */
        INDEPENDENT,

        /** Another run with other contents of the rows could read further rows. */
        DEPENDENT,

        /** As {@link #DEPENDENT}, and a run with more time or with faster reads could read further rows too. */
        OUT_OF_TIME
    }

    /**
     * Runs the request against {@code rows}. This never fails, and may be called any number of times, by any thread.
     *
     * @param effort from 1 to {@link #FULL_EFFORT}: a factor for the time that the run may take
     */
    End run(RowReader rows, int effort);

    /**
     * Reports that no further run is needed, possibly long before the other trials of the same prefetch have finished.
     */
    default void onFinished() {}
}
