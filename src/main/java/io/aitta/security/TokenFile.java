package io.aitta.security;

import io.aitta.config.ConfigException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;

/**
 * The tokens that a node accepts, as read from a file:
 *
 * <pre>
 * # NAME    HASH            ROLE[:TABLE[,TABLE..]] .. [no-scripts]
 * alice     sha256:9f86..   admin
 * orders    sha256:60303..  read-write:orders,orders.* read-only:catalog no-scripts
 * </pre>
 *
 * The file holds only the hashes of tokens. A name may be on several lines, so that a new token can be added before the
 * old one is removed. Immutable.
 */
public final class TokenFile {
    /** The limit is needed because the token of every request is compared with all tokens. */
    static final int MAX_TOKENS = 1_000;

    static final String NO_SCRIPTS = "no-scripts";

    private static final Pattern NAME = Pattern.compile("[A-Za-z0-9][A-Za-z0-9@._-]{0,63}");

    private final List<TokenEntry> holders;

    private TokenFile(List<TokenEntry> holders) {
        this.holders = List.copyOf(holders);
    }

    /**
     * @throws ConfigException if the file cannot be read or is invalid. It names the wrong line, but never contains a
     *     hash
     */
    public static TokenFile read(Path file) {
        return parse(SecurityFile.lines(file, "token file"), file.toString());
    }

    static TokenFile parse(List<String> lines, String file) {
        var holders = new ArrayList<TokenEntry>();
        SecurityFile.forEachEntry(lines, file, line -> {
            var holder = holder(line);
            if (holders.stream().anyMatch(holder::hasDigestOf)) {
                throw new IllegalArgumentException("the token of '" + holder.name() + "' is listed twice");
            }
            if (holders.size() == MAX_TOKENS) {
                throw new IllegalArgumentException("more than " + MAX_TOKENS + " tokens");
            }
            holders.add(holder);
        });
        if (holders.isEmpty()) {
            throw new ConfigException(
                    file + " has no tokens, so every request would be rejected; create one with 'aitta token create'");
        }
        return new TokenFile(holders);
    }

    private static TokenEntry holder(String line) {
        String[] words = line.split("\\s+");
        var grants = new ArrayList<Grant>();
        boolean mayUseScripts = true;
        for (int i = 2; i < words.length; i++) {
            if (words[i].equals(NO_SCRIPTS)) {
                mayUseScripts = false;
            } else {
                grants.addAll(grants(words[i]));
            }
        }
        if (grants.isEmpty()) {
            throw new IllegalArgumentException("expected NAME HASH ROLE[:TABLE,..], as 'aitta token create' prints it");
        }
        return new TokenEntry(named(words[0]), Tokens.digestOf(words[1]), grants, mayUseScripts);
    }

    private static String named(String name) {
        if (!NAME.matcher(name).matches()) {
            throw new IllegalArgumentException(
                    "a holder's name has 1 to 64 letters, digits, '@', '.', '_' and '-', beginning with a letter or digit");
        }
        return name;
    }

    /**
     * Reads {@code ROLE} or {@code ROLE:TABLE,TABLE}.
     *
     * @throws IllegalArgumentException if it is anything else
     */
    public static List<Grant> grants(String text) {
        int colon = text.indexOf(':');
        String word = colon < 0 ? text : text.substring(0, colon);
        Role role = Role.of(word)
                .orElseThrow(() -> new IllegalArgumentException(
                        "'" + word + "' is not a role; the roles are admin, read-write and read-only"));
        if (colon < 0) {
            return List.of(new Grant(role, Grant.ALL));
        }
        var grants = new ArrayList<Grant>();
        for (String tables : text.substring(colon + 1).split(",", -1)) {
            grants.add(new Grant(role, tables));
        }
        return grants;
    }

    /**
     * Returns a line for a token file.
     *
     * @throws IllegalArgumentException if the name is invalid
     */
    public static String line(String name, String token, List<Grant> grants) {
        return line(name, token, grants, true);
    }

    /** As {@link #line(String, String, List)}, but can withhold scripts. */
    public static String line(String name, String token, List<Grant> grants, boolean mayUseScripts) {
        return new TokenEntry(named(name), Tokens.digest(token), grants, mayUseScripts).line(Tokens.hashed(token));
    }

    /** Always compares against every token, to prevent timing attacks. */
    Optional<TokenEntry> holderOf(byte[] digest) {
        TokenEntry found = null;
        for (TokenEntry holder : holders) {
            if (holder.has(digest)) {
                found = holder;
            }
        }
        return Optional.ofNullable(found);
    }
}
