package io.aitta.common;

/** Where keys are in a table as it is created, computed independently of {@link SlotMap}. */
public final class NewTables {
    private NewTables() {}

    public static int partitionOf(byte[] key, int partitions) {
        return KeyHash.bucketOf(key) * partitions / KeyHash.BUCKETS;
    }
}
