package io.aitta.redis.search.query.rows;

/** A step of a pipeline. */
public interface Stage {
    /** Returns the output of this step. Is called once. */
    Rows over(Rows input);
}
