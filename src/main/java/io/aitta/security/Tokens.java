package io.aitta.security;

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
    /** The prefix of every token, which makes it recognizable to people and to secret scanners. */
    public static final String PREFIX = "aitta_";

    private static final String SCHEME = "sha256:";
    private static final int RANDOM_BYTES = 32;
    /** The maximum length of a token. Longer ones are rejected without hashing them. */
    static final int MAX_CHARACTERS = 512;

    private Tokens() {}

    /** Creates a random token. */
    public static String create() {
        byte[] random = new byte[RANDOM_BYTES];
        new SecureRandom().nextBytes(random);
        return PREFIX + Base64.getUrlEncoder().withoutPadding().encodeToString(random);
    }

    /** Returns the hash of a token, in the form for a token file. */
    public static String hashed(String token) {
        return SCHEME + HexFormat.of().formatHex(digest(token));
    }

    static byte[] digest(String token) {
        try {
            return MessageDigest.getInstance("SHA-256").digest(token.getBytes(StandardCharsets.UTF_8));
        } catch (NoSuchAlgorithmException impossible) {
            throw new IllegalStateException("every Java has SHA-256", impossible);
        }
    }

    /**
     * Parses the output of {@link #hashed}.
     *
     * @throws IllegalArgumentException if the text is malformed. The message does not repeat it, because it may be a
     *     token
     */
    static byte[] digestOf(String hashed) {
        if (!hashed.matches(SCHEME + "[0-9a-f]{64}")) {
            throw new IllegalArgumentException(
                    "the hash of a token is '" + SCHEME + "' and 64 hex digits, as 'aitta token hash' prints it");
        }
        return HexFormat.of().parseHex(hashed.substring(SCHEME.length()));
    }
}
