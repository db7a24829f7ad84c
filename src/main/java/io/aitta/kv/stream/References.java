package io.aitta.kv.stream;

/** What deleting an entry does about the consumer groups that refer to it. The names are the options of Redis. */
public enum References {
    /** The entry stays pending. */
    KEEPREF,
    /** All groups forget the entry. */
    DELREF,
    /** The entry is deleted only if all groups have read and acknowledged it. */
    ACKED
}
