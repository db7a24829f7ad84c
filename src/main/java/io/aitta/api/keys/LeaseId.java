package io.aitta.api.keys;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.common.hash.Hashing;
import io.aitta.api.ApiException;
import io.aitta.proto.v1.ErrorReason;
import java.util.HexFormat;
import java.util.regex.Pattern;

/**
 * The id of a lease: in hexadecimal, 8 random bytes, 4 with the duration, and 4 of a hash of those and of the user's name. So any node
 * can tell whose lease it is, and a user who has learned the id of another's lease can neither keep, fill nor revoke it.
 */
public record LeaseId(String text) {
    private static final Pattern TEXT = Pattern.compile("[0-9a-f]{32}");
    private static final HexFormat HEX = HexFormat.of();
    private static final int MILLIS_AT = 16;
    private static final int USER_AT = 24;

    public static LeaseId of(long random, int millis, String user) {
        String start = HEX.toHexDigits(random) + HEX.toHexDigits(millis);
        return new LeaseId(start + hashOf(start, user));
    }

    /** @throws ApiException if the text is not an id */
    public static LeaseId parse(String text, String field) {
        if (!isValid(text)) {
            throw ApiException.inField(
                    ErrorReason.BAD_LEASE, field, "a lease has the 32 hexadecimal digits that GrantLease has returned");
        }
        return new LeaseId(text);
    }

    public static boolean isValid(String text) {
        return TEXT.matcher(text).matches();
    }

    private static String hashOf(String start, String user) {
        return HEX.toHexDigits(Hashing.sha256().hashString(start + user, UTF_8).asInt());
    }

    public long millis() {
        return HexFormat.fromHexDigitsToLong(text, MILLIS_AT, USER_AT);
    }

    public boolean isOf(String user) {
        return text.endsWith(hashOf(text.substring(0, USER_AT), user));
    }
}
