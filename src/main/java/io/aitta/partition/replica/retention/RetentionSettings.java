package io.aitta.partition.replica.retention;

import io.aitta.platform.config.ConfigSection;
import java.time.Duration;
import java.util.regex.Pattern;

/**
 * How much binlog a node retains: {@code retention-size} and {@code keep-age} in {@code aitta.replication}.
 *
 * @param percent the budget as a percentage of the journal's disk; 0 if the setting is a size
 * @param bytes the budget in bytes; ignored unless {@code percent} is 0
 */
public record RetentionSettings(double percent, long bytes, Duration keepAge) {
    /**
     * The bytes of binlog that are retained even on a nearly full disk, so that watches and replicas that keep up are
     * not affected.
     */
    public static final long MIN_BYTES = 16 << 20;

    /**
     * The cap on a budget that is given as a percentage, if the journal is in a SQL database. H2 gets slow when it is
     * large, and the size of PostgreSQL's disk is not known.
     */
    private static final long MAX_SQL_BYTES = 256 << 20;

    /** {@code aitta check} reports a disk with less than this share free. */
    private static final double LOW_DISK = 0.05;

    private static final String SIZE = "retention-size";
    private static final Pattern PERCENTAGE = Pattern.compile("([0-9]+(?:\\.[0-9]+)?) *%");

    /** @throws io.aitta.platform.config.ConfigException if a setting is invalid */
    public static RetentionSettings read(ConfigSection replication) {
        var keepAge = replication.duration("keep-age", Duration.ofSeconds(1), Duration.ofDays(36_500));
        String size = replication.string(SIZE);
        String expected = "a percentage from 0% to 50%, or a size such as \"20 GiB\"";
        if (!size.contains("%")) {
            replication.requireUnit(SIZE, expected);
            return new RetentionSettings(0, replication.longBytes(SIZE, 0, 1L << 50), keepAge);
        }
        var matcher = PERCENTAGE.matcher(size);
        double percent = matcher.matches() ? Double.parseDouble(matcher.group(1)) : -1;
        replication.require(percent >= 0 && percent <= 50, SIZE, expected);
        return new RetentionSettings(percent, 0, keepAge);
    }

    /** The bytes that the setting allows on a disk of this size. */
    public long configuredBytes(long diskBytes, boolean isSql) {
        long share = (long) (diskBytes * percent / 100);
        return percent == 0 ? bytes : isSql ? Math.min(share, MAX_SQL_BYTES) : share;
    }

    /**
     * The binlog budget that the disk can afford, in bytes: half of what would be spare without the journal. The other
     * half is for compactions, for new data until the binlogs have shrunk, and for garbage in the journal. Nodes that
     * share a disk thus end up with equal budgets. Spare space is the free space above the level at which
     * {@code aitta check} reports a low disk.
     *
     * @param journalBytes the size of the journal's files, which {@code freeBytes} does not include
     */
    public static long affordableBytes(long diskBytes, long freeBytes, long journalBytes, long reserveBytes) {
        long margin = Math.min(reserveBytes, (diskBytes - reserveBytes) / 4);
        long low = Math.max(reserveBytes + margin, (long) (LOW_DISK * diskBytes));
        return Math.max(MIN_BYTES, (freeBytes + journalBytes - low) / 2);
    }
}
