package io.aitta.platform.security;

import io.aitta.common.UserSyntax;
import io.aitta.proto.v1.User;
import java.time.DateTimeException;
import java.time.Instant;
import java.util.Collection;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;

/** Finds when users will be left without a valid token, for {@code aitta check} and the metrics. Times are Unix milliseconds. */
public final class TokenExpiries {
    private TokenExpiries() {}

    /**
     * Returns the expiry by name, without the users that have a token that never expires. A name that is on several lines
     * of a token file gets the last expiry, because the other tokens have been replaced.
     */
    public static Map<String, Long> of(Collection<User> users) {
        var expiries = new TreeMap<String, Long>();
        users.forEach(user -> expiries.merge(user.getName(), TokenEntry.expiryOf(user), Math::max));
        expiries.values().removeIf(millis -> millis == TokenEntry.NEVER);
        return expiries;
    }

    /** The earliest expiry among the users of a node, which may be in the past; 0 if no token expires. */
    public static long earliest(Authorizer access) {
        return Stream.of(access.tokenFileUsers(), access.clusterUsers())
                .flatMap(users -> of(users).values().stream())
                .min(Long::compare)
                .orElse(0L);
    }

    /**
     * Parses a time such as {@code 2030-01-31T12:00:00Z}.
     *
     * @throws IllegalArgumentException if it is malformed
     */
    public static long parse(String text) {
        long millis;
        try {
            millis = Instant.parse(text).toEpochMilli();
        } catch (DateTimeException | ArithmeticException malformed) {
            millis = 0;
        }
        if (millis <= 0 || millis > UserSyntax.MAX_EXPIRY_MILLIS) {
            throw new IllegalArgumentException("an expiry is a time such as 2030-01-31T12:00:00Z");
        }
        return millis;
    }
}
