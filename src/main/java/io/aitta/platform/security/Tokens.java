package io.aitta.platform.security;

import io.aitta.common.UserSyntax;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.security.SecureRandom;
import java.util.Base64;
import java.util.HexFormat;

/**
 * Creates and hashes tokens. A token has 256 random bits, so its SHA-256 hash cannot be brute-forced. A slow password
 * hash is not needed, and would delay every request.
 */
public final class Tokens {
    private static final int RANDOM_BYTES = 32;
    /** The maximum length of a token. Longer ones are rejected without hashing them. */
    static final int MAX_CHARACTERS = 512;

    private Tokens() {}

    /** Creates a random token. */
    public static String create() {
        byte[] random = new byte[RANDOM_BYTES];
        new SecureRandom().nextBytes(random);
        return UserSyntax.TOKEN_PREFIX + Base64.getUrlEncoder().withoutPadding().encodeToString(random);
    }

    /** Returns the hash of a token, in the form for a token file and for the admin API. */
    public static String hashed(String token) {
        return UserSyntax.HASH_PREFIX + HexFormat.of().formatHex(digest(token));
    }

    private static byte[] digest(String token) {
        try {
            return MessageDigest.getInstance("SHA-256").digest(token.getBytes(StandardCharsets.UTF_8));
        } catch (NoSuchAlgorithmException impossible) {
            throw new IllegalStateException("every Java has SHA-256", impossible);
        }
    }
}
