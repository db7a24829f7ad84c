package io.aitta.kv;

/**
 * What a table's events say about the value that a write replaces. With either option, every write must read that value.
 *
 * @param announcesExpired whether the table publishes the keyspace event {@code expired}
 * @param hasPreviousValues the table's option {@code previous_values}
 */
public record EventOptions(boolean announcesExpired, boolean hasPreviousValues) {
    public static final EventOptions NONE = new EventOptions(false, false);

    boolean needOldValue() {
        return announcesExpired || hasPreviousValues;
    }
}
