package io.aitta.security;

import com.typesafe.config.ConfigFactory;
import com.typesafe.config.ConfigValueFactory;
import io.aitta.config.ConfigException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.LongSupplier;

/**
 * This node's per-table rate limits. They are read from a file:
 *
 * <pre>
 * # TABLES   KEYS/S   BYTES/S
 * orders     5000     10MiB
 * logs.*     20000    -
 * </pre>
 *
 * The first line that matches a table applies. All tables that match a line share its limits. A table without a line
 * has no limit. The file can be replaced at any time. Thread-safe.
 */
public final class Quotas {
    private static final int MAX_LINES = 1_000;

    private record Rule(Grant tables, Optional<Quota> keys, Optional<Quota> bytes) {}

    private volatile List<Rule> lines;

    private Quotas(List<Rule> lines) {
        this.lines = lines;
    }

    /** No limit for any table. */
    public static Quotas none() {
        return new Quotas(List.of());
    }

    /**
     * @throws ConfigException if the file cannot be read or has an invalid line; the message includes the line number
     */
    public static Quotas read(Path file) {
        return new Quotas(parse(SecurityFile.lines(file, "quota file"), file.toString(), System::nanoTime));
    }

    /** Parses the lines of a quota file with the given clock. For tests. */
    static Quotas of(List<String> lines, LongSupplier nanoTime) {
        return new Quotas(parse(lines, "quotas", nanoTime));
    }

    /** Replaces the limits and resets their usage. */
    void replace(Quotas other) {
        lines = other.lines;
    }

    private static List<Rule> parse(List<String> text, String file, LongSupplier nanoTime) {
        var lines = new ArrayList<Rule>();
        SecurityFile.forEachEntry(text, file, line -> {
            if (lines.size() == MAX_LINES) {
                throw new IllegalArgumentException("more than " + MAX_LINES + " lines");
            }
            lines.add(line(line.split("\\s+"), nanoTime));
        });
        return List.copyOf(lines);
    }

    private static Rule line(String[] words, LongSupplier nanoTime) {
        if (words.length != 3) {
            throw new IllegalArgumentException("expected TABLES KEYS/S BYTES/S, such as 'orders 5000 10MiB'");
        }
        return new Rule(new Grant(Role.READ_ONLY, words[0]), quota(words[1], nanoTime), quota(words[2], nanoTime));
    }

    /** Parses one limit of a line; empty for {@code -}, which means no limit. */
    private static Optional<Quota> quota(String word, LongSupplier nanoTime) {
        if (word.equals("-")) {
            return Optional.empty();
        }
        long perSecond = ConfigFactory.empty()
                .withValue("quota", ConfigValueFactory.fromAnyRef(word))
                .getBytes("quota");
        if (perSecond <= 0) {
            throw new IllegalArgumentException("a quota must be greater than 0, or '-' for no limit, not " + word);
        }
        return Optional.of(new Quota(perSecond, nanoTime));
    }

    /** Whether no table has a limit, so that requests need not be counted. */
    public boolean isEmpty() {
        return lines.isEmpty();
    }

    /**
     * Counts a request against the limits of its table.
     *
     * @param keys at least 1
     * @param bytes the size of the request
     * @return 0 if the request is permitted. Otherwise it was not counted, and this is the time until a retry in
     *     milliseconds
     */
    public long take(String table, int keys, int bytes) {
        for (Rule line : lines) {
            if (line.tables.covers(table)) {
                long wait = Math.max(
                        line.keys.map(Quota::waitMillis).orElse(0L),
                        line.bytes.map(Quota::waitMillis).orElse(0L));
                if (wait == 0) {
                    line.keys.ifPresent(quota -> quota.take(keys));
                    line.bytes.ifPresent(quota -> quota.take(bytes));
                }
                return wait;
            }
        }
        return 0;
    }
}
