package io.aitta.kv;

/**
 * Runs a request only to learn which rows it reads, and drops its effects: Calvin's reconnaissance query (Thomson et al.,
 * SIGMOD 2012, section 3.2.1). So the rows that a trial gets may be inconsistent, or even invented. {@link Trials} makes
 * them.
 */
@FunctionalInterface
public interface Trial {
    /**
     * Never fails, and may be run any number of times, by any thread.
     *
     * @return whether it could read further rows if these had other contents
     */
    boolean run(RowReader rows);
}
