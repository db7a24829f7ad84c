package io.aitta.api.keys;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.common.hash.Hashing;
import io.aitta.api.ApiException;
import io.aitta.kv.rows.LeaseIds;
import io.aitta.proto.v1.ErrorReason;
import java.util.HexFormat;

/**
 * The id of a lease in a request: see {@link LeaseIds}. One from before cluster version 8 has, in hexadecimal, 8 random bytes, 4 with the
 * duration, and 4 of a hash of those and of the user's name, because its row does not say whose it is.
 */
public record LeaseId(String text) {
    private static final HexFormat HEX = HexFormat.of();
    private static final int USER_AT = 24;

    /** An id in the form before cluster version 8. */
    public static LeaseId of(long random, int millis, String user) {
        String start = HEX.toHexDigits(random) + HEX.toHexDigits(millis);
        return new LeaseId(start + hashOf(start, user));
    }

    /** @throws ApiException if the text is not an id */
    public static LeaseId parse(String text, String field) {
        if (!LeaseIds.isValid(text)) {
            throw ApiException.inField(
                    ErrorReason.BAD_LEASE, field, "a lease has the hexadecimal digits that GrantLease has returned");
        }
        return new LeaseId(text);
    }

    private static String hashOf(String start, String user) {
        return HEX.toHexDigits(Hashing.sha256().hashString(start + user, UTF_8).asInt());
    }

    /** False if the id itself shows that the lease is another user's. Otherwise its partition decides. */
    public boolean mayBeOf(String user) {
        return !LeaseIds.isOld(text) || text.endsWith(hashOf(text.substring(0, USER_AT), user));
    }

    /**
     * Returns the text.
     *
     * @throws ApiException unless the lease {@link #mayBeOf} the user
     */
    public String requireOf(String user) {
        if (!mayBeOf(user)) {
            throw ofAnotherUser();
        }
        return text;
    }

    public static ApiException ofAnotherUser() {
        return ApiException.of(
                ErrorReason.PERMISSION_DENIED,
                "the lease is another user's. An administrator of the table can end it, with 'aitta lease revoke' or EndLease");
    }
}
