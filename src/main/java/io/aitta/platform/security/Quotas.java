package io.aitta.platform.security;

import io.aitta.common.OutsideText;
import io.aitta.platform.config.QuotaSettings;
import io.aitta.platform.config.QuotaSettings.Limit;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * This node's rate limits for tables and for users: {@link QuotaSettings}. All tables that an entry matches share its limits.
 * Thread-safe.
 */
public final class Quotas {
    /** The longest delay of {@link #reserveForUser}, so that a quota that is raised or removed takes effect soon. */
    public static final long MAX_DELAY_MILLIS = 1_000;

    /** The result of {@link #reserveForUser} if the request was not counted. */
    public static final long NOT_RESERVED = -1;

    private record Usage(Limit limit, Optional<Quota> keys, Optional<Quota> bytes) {
        long waitMillis() {
            return Math.max(
                    keys.map(Quota::waitMillis).orElse(0L),
                    bytes.map(Quota::waitMillis).orElse(0L));
        }

        void take(int keyCount, int byteCount) {
            keys.ifPresent(quota -> quota.take(keyCount));
            bytes.ifPresent(quota -> quota.take(byteCount));
        }
    }

    /** @param prefixes the keys of {@code tables} that end with {@code *}, the longest first */
    private record State(Map<String, Usage> tables, List<String> prefixes, Map<String, Usage> users) {}

    /**
     * Why a request was rejected.
     *
     * @param subject such as "requests of the user 'batch'"
     * @param waitMillis the time until a retry; positive
     */
    public record Exceeded(String subject, long waitMillis) {}

    private final LongSupplier nanoTime;
    private volatile State state = new State(Map.of(), List.of(), Map.of());

    Quotas(LongSupplier nanoTime) {
        this.nanoTime = nanoTime;
    }

    /** No limits, until {@link #replace} is called. */
    public static Quotas none() {
        return new Quotas(System::nanoTime);
    }

    /** Replaces the limits. A limit that stays the same keeps its usage. */
    public synchronized void replace(QuotaSettings settings) {
        var prefixes = settings.tables().keySet().stream()
                .filter(pattern -> pattern.endsWith(Grant.ALL))
                .sorted(Comparator.comparingInt(String::length).reversed())
                .toList();
        state = new State(usages(settings.tables(), state.tables), prefixes, usages(settings.users(), state.users));
    }

    private Map<String, Usage> usages(Map<String, Limit> limits, Map<String, Usage> before) {
        var usages = new HashMap<String, Usage>();
        limits.forEach((name, limit) -> usages.put(
                name,
                Optional.ofNullable(before.get(name))
                        .filter(usage -> usage.limit.equals(limit))
                        .orElseGet(() -> new Usage(limit, quota(limit.keys()), quota(limit.bytes())))));
        return usages;
    }

    private Optional<Quota> quota(long perSecond) {
        return perSecond == 0 ? Optional.empty() : Optional.of(new Quota(perSecond, nanoTime));
    }

    /** Whether no table and no user has a limit, so that requests need not be counted. */
    public boolean isEmpty() {
        var now = state;
        return now.tables.isEmpty() && now.users.isEmpty();
    }

    public boolean limitsUser(String user) {
        var users = state.users;
        return !users.isEmpty() && users.containsKey(user);
    }

    /**
     * Counts a request against the limits of its user and of its table, either against both or against neither. So a user
     * whose requests are rejected takes nothing from the other users of the table.
     *
     * @param user empty if {@link #reserveForUser} counts the request
     * @param keys at least 1
     * @param bytes the size of the request
     * @return empty if the request is permitted
     */
    public Optional<Exceeded> take(String user, String table, int keys, int bytes) {
        var now = state;
        Usage ofUser = now.users.get(user);
        Usage ofTable = usageOfTable(now, table);
        long wait;
        if (ofUser != null && (wait = ofUser.waitMillis()) > 0) {
            return Optional.of(new Exceeded("requests of the user '" + user + "'", wait));
        } else if (ofTable != null && (wait = ofTable.waitMillis()) > 0) {
            return Optional.of(new Exceeded("requests to the table '" + OutsideText.name(table) + "'", wait));
        }
        if (ofUser != null) {
            ofUser.take(keys, bytes);
        }
        if (ofTable != null) {
            ofTable.take(keys, bytes);
        }
        return Optional.empty();
    }

    private static @Nullable Usage usageOfTable(State state, String table) {
        Usage own = state.tables.get(table);
        for (int i = 0; own == null && i < state.prefixes.size(); i++) {
            if (Grant.matches(state.prefixes.get(i), table)) {
                return state.tables.get(state.prefixes.get(i));
            }
        }
        return own;
    }

    /**
     * Counts a request against the limits of its user in advance, for a port that delays requests instead of rejecting them.
     *
     * @return how many milliseconds the request must wait; or {@link #NOT_RESERVED} if that would be more than
     *     {@link #MAX_DELAY_MILLIS}, after which the caller asks again
     */
    public long reserveForUser(String user, int keys, int bytes) {
        Usage usage = state.users.get(user);
        long wait = usage == null ? 0 : usage.waitMillis();
        if (wait > MAX_DELAY_MILLIS) {
            return NOT_RESERVED;
        } else if (usage != null) {
            usage.take(keys, bytes);
        }
        return wait;
    }
}
