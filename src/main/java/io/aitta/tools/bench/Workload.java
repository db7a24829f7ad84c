package io.aitta.tools.bench;

/**
 * The mix of operations: the core workloads of YCSB, and two with only one kind of operation. The numbers are the
 * percentages of the {@link Kind}s, in order. Each constant's comment gives YCSB's example application.
 */
public enum Workload {
    /** Session store. */
    A("half reads, half updates", Distribution.ZIPFIAN, 50, 50, 0, 0, 0),
    /** Photo tagging. */
    B("95 % reads, 5 % updates", Distribution.ZIPFIAN, 95, 5, 0, 0, 0),
    /** Profile cache. */
    C("only reads", Distribution.ZIPFIAN, 100, 0, 0, 0, 0),
    /** Status updates. */
    D("95 % reads of the latest, 5 % inserts", Distribution.LATEST, 95, 0, 5, 0, 0),
    /** Threaded conversations. */
    E("95 % short scans, 5 % inserts", Distribution.ZIPFIAN, 0, 0, 5, 95, 0),
    /** User records. */
    F("half reads, half read-modify-writes", Distribution.ZIPFIAN, 50, 0, 0, 0, 50),
    WRITE("only updates, keys at random", Distribution.UNIFORM, 0, 100, 0, 0, 0),
    READ("only reads, keys at random", Distribution.UNIFORM, 100, 0, 0, 0, 0);

    private final String description;
    private final Distribution distribution;
    /** The cumulative percentages, by {@link Kind}. */
    @SuppressWarnings("ImmutableEnumChecker") // Only the constructor writes to the array.
    private final int[] below = new int[Kind.values().length];

    private final boolean reading;

    Workload(String description, Distribution distribution, int... parts) {
        this.description = description;
        this.distribution = distribution;
        int sum = 0;
        for (int i = 0; i < below.length; i++) {
            sum += parts[i];
            below[i] = sum;
        }
        if (sum != 100) {
            throw new IllegalStateException("the percentages of workload " + name() + " add up to " + sum);
        }
        this.reading = parts[Kind.UPDATE.ordinal()] + parts[Kind.INSERT.ordinal()] < 100;
    }

    public enum Kind {
        READ,
        UPDATE,
        /** Writes a key that did not exist. */
        INSERT,
        /** Reads some entries, starting at a key. */
        SCAN,
        /** Read-modify-write with compare-and-set, retried on a conflict. */
        READ_MODIFY_WRITE;

        /** The name in reports. */
        public String word() {
            return name().toLowerCase(java.util.Locale.ROOT);
        }
    }

    public String word() {
        return name().toLowerCase(java.util.Locale.ROOT);
    }

    public String description() {
        return description;
    }

    /** Returns the default distribution of keys. */
    public Distribution distribution() {
        return distribution;
    }

    /** Returns whether the workload reads keys, so that they must be loaded first. */
    public boolean isReading() {
        return reading;
    }

    boolean has(Kind kind) {
        int i = kind.ordinal();
        return below[i] > (i == 0 ? 0 : below[i - 1]);
    }

    /**
     * Chooses the kind of an operation according to the workload's percentages.
     *
     * @param roll a uniformly random number from 0 to 99
     */
    Kind kind(int roll) {
        int i = 0;
        while (roll >= below[i]) {
            i++;
        }
        return Kind.values()[i];
    }
}
