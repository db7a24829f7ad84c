package io.aitta.redis.types.stream;

/** What deleting an entry does about the consumer groups that refer to it. The names are the options of Redis. */
public enum References {
    /** The deleted entry stays pending in the groups that have not acknowledged it. */
    KEEPREF,
    /** The entry is also removed from the pending entries of all groups. */
    DELREF,
    /** The entry is deleted only if all groups have read and acknowledged it. */
    ACKED
}
