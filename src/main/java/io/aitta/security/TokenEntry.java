package io.aitta.security;

import java.security.MessageDigest;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Collectors;

/** One line of a token file: the holder of a token, and its permissions. Immutable. */
public final class TokenEntry {
    private final String name;
    private final byte[] digest;
    private final List<Grant> grants;
    private final boolean mayUseScripts;

    TokenEntry(String name, byte[] digest, List<Grant> grants, boolean mayUseScripts) {
        this.name = name;
        this.digest = digest.clone();
        this.grants = List.copyOf(grants);
        this.mayUseScripts = mayUseScripts;
    }

    public String name() {
        return name;
    }

    /** @param table {@link Grant#ALL}: whether a role for all tables includes {@code role} */
    boolean may(Role role, String table) {
        for (Grant grant : grants) {
            if (grant.role().includes(role) && grant.covers(table)) {
                return true;
            }
        }
        return false;
    }

    boolean mayUseScripts() {
        return mayUseScripts;
    }

    /** @param hashed the token's hash from {@link Tokens#hashed} */
    String line(String hashed) {
        return name + " " + hashed + " " + grants();
    }

    private String grants() {
        return grants.stream().map(Grant::toString).collect(Collectors.joining(" "))
                + (mayUseScripts ? "" : " " + TokenFile.NO_SCRIPTS);
    }

    /** Compares in constant time, to prevent timing attacks. */
    boolean has(byte[] presented) {
        return MessageDigest.isEqual(digest, presented);
    }

    boolean hasDigestOf(TokenEntry other) {
        return Arrays.equals(digest, other.digest);
    }

    /** Leaves out the digest, which should not appear in logs. */
    @Override
    public String toString() {
        return name + " (" + grants() + ")";
    }
}
