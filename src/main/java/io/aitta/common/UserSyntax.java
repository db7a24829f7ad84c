package io.aitta.common;

import java.util.List;
import java.util.regex.Pattern;

/**
 * The syntax of a user's name, grants and token hash, which is the same in a token file and in the topology. Each check
 * throws an {@link IllegalArgumentException} that says what would be right. No message repeats a token.
 */
public final class UserSyntax {
    /** The prefix of every token that Aitta creates. People and secret scanners recognize a token by it. */
    public static final String TOKEN_PREFIX = "aitta_";

    public static final String HASH_PREFIX = "sha256:";
    public static final String COMMON_NAME_PREFIX = "CN=";
    public static final String SPIFFE_PREFIX = "spiffe://";

    /** The end of the year 9999. A larger number is a mistake, such as a time in microseconds. */
    public static final long MAX_EXPIRY_MILLIS = 253_402_300_799_999L;

    private static final int MAX_IDENTITY_CHARACTERS = 512;
    private static final Pattern IDENTITY = Pattern.compile(
            COMMON_NAME_PREFIX + "[^\\p{C}=]++|" + SPIFFE_PREFIX + "[a-z0-9._-]++(?:/[A-Za-z0-9._-]++)++");

    private static final Pattern TOKEN = Pattern.compile(TOKEN_PREFIX + "[A-Za-z0-9_-]{43,}");
    private static final Pattern HASH = Pattern.compile(HASH_PREFIX + "[0-9a-f]{64}");
    private static final Pattern NAME = Pattern.compile("[A-Za-z0-9][A-Za-z0-9@._-]{0,63}");
    private static final Pattern TABLES = Pattern.compile("[A-Za-z0-9_.-]{1,64}\\*?|\\*");
    private static final Pattern PREFIX = Pattern.compile("(?:[!-~&&[^%,*]]|%\\p{XDigit}{2})++");
    private static final List<String> ROLES = List.of("admin", "read-write", "read-only", "monitor");

    private UserSyntax() {}

    public static void checkName(String name) {
        check(!TOKEN.matcher(name).find(), "this is a token, not the name of a user");
        check(
                NAME.matcher(name).matches(),
                "a user's name has 1 to 64 letters, digits, '@', '.', '_' and '-', beginning with a letter or digit");
    }

    /** Checks {@code ROLE} or {@code ROLE:TARGET,TARGET}. A target is {@code TABLE} or {@code TABLE/KEY_PREFIX}. */
    public static void checkGrant(String grant) {
        check(!TOKEN.matcher(grant).find(), "this is a token, not a role");
        String[] roleAndTables = grant.split(":", 2);
        check(
                ROLES.contains(roleAndTables[0]),
                "'" + OutsideText.name(roleAndTables[0])
                        + "' is not a role; the roles are admin, read-write, read-only and monitor");
        if (roleAndTables.length == 2) {
            for (String target : roleAndTables[1].split(",", -1)) {
                String[] tablesAndPrefix = target.split("/", 2);
                checkTables(tablesAndPrefix[0]);
                if (tablesAndPrefix.length == 2) {
                    check(
                            roleAndTables[0].startsWith("read-"),
                            "the role " + roleAndTables[0]
                                    + " is for whole tables; for a key prefix, use read-write or read-only");
                    checkPrefix(tablesAndPrefix[1]);
                }
            }
        }
    }

    /** Checks the key prefix of a grant, in which {@code %XX} stands for a byte. */
    public static void checkPrefix(String text) {
        check(
                !text.contains("*"),
                "a key prefix has no wildcard: write 'cart:' for all keys that begin with it, or %2A for the character '*'");
        check(
                PREFIX.matcher(text).matches(),
                "'" + OutsideText.name(text) + "' is not a key prefix; expected at least one printable ASCII character."
                        + " Write other bytes, a space, ',' and '%' as % and two hex digits, such as %20");
    }

    public static void checkTables(String pattern) {
        check(
                TABLES.matcher(pattern).matches(),
                "'" + OutsideText.name(pattern)
                        + "' is not a table pattern; expected a table name, a prefix followed by '*', or '*' alone");
    }

    public static void checkHash(String hash) {
        check(
                HASH.matcher(hash).matches(),
                "the hash of a token is '" + HASH_PREFIX + "' and 64 hex digits, as 'aitta token hash' prints it");
    }

    /** Checks the identity of a client certificate. Its prefixes differ from that of a token's hash. */
    public static void checkIdentity(String identity) {
        check(!TOKEN.matcher(identity).find(), "this is a token, not the identity of a certificate");
        check(
                identity.length() <= MAX_IDENTITY_CHARACTERS
                        && IDENTITY.matcher(identity).matches(),
                "the identity of a certificate is its SPIFFE id, such as 'spiffe://example.org/cart', or else its common"
                        + " name without the rest of the subject, such as 'CN=cart'; at most "
                        + MAX_IDENTITY_CHARACTERS + " characters");
    }

    /** Hides tokens that somebody has put where they do not belong, such as in the place of a name. */
    public static String withoutTokens(String text) {
        return TOKEN.matcher(text).replaceAll("(redacted)");
    }

    private static void check(boolean isRight, String message) {
        if (!isRight) {
            throw new IllegalArgumentException(message);
        }
    }
}
