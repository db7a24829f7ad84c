package io.aitta.platform.security;

import io.aitta.common.UserSyntax;
import io.aitta.platform.config.ConfigException;
import io.aitta.proto.v1.User;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;

/**
 * The tokens that a node accepts whatever the state of its cluster, as read from a file:
 *
 * <pre>
 * # NAME    HASH            ROLE[:TABLE[/KEY_PREFIX],..] .. [no-scripts] [no-flush] [expires=TIME]
 * alice     sha256:9f86..   admin
 * orders    sha256:60303..  read-write:orders,orders.* read-only:catalog no-scripts
 * </pre>
 *
 * The file holds only the hashes of tokens. A name may be on several lines, so that a new token can be added before the
 * old one is removed. Immutable.
 */
public final class TokenFile {
    static final int MAX_TOKENS = 1_000;

    static final TokenFile NONE = new TokenFile(Map.of());

    static final String NO_SCRIPTS = "no-scripts";

    /** The option is negative, so that the lines from before release 0.6.0 keep their right. */
    private static final String NO_FLUSH = "no-flush";

    /** Followed by a time such as 2030-01-31T12:00:00Z. */
    public static final String EXPIRES = "expires=";

    /** The entries by token hash, in the order of the file. */
    private final Map<String, TokenEntry> holders;

    private TokenFile(Map<String, TokenEntry> holders) {
        this.holders = holders;
    }

    /**
     * @throws ConfigException if the file cannot be read or is invalid. The message names the invalid line, but never
     *     contains a hash
     */
    public static TokenFile read(Path file) {
        return parse(SecurityFile.lines(file, "token file"), file.toString());
    }

    static TokenFile parse(List<String> lines, String file) {
        var holders = new LinkedHashMap<String, TokenEntry>();
        SecurityFile.forEachEntry(lines, file, line -> {
            String[] words = line.split("\\s+");
            var holder = holder(words);
            if (holders.containsKey(words[1])) {
                throw new IllegalArgumentException("the token of '" + holder.name() + "' is listed twice");
            }
            if (holders.size() == MAX_TOKENS) {
                throw new IllegalArgumentException("more than " + MAX_TOKENS + " tokens");
            }
            holders.put(words[1], holder);
        });
        if (holders.isEmpty()) {
            throw new ConfigException(
                    file + " has no tokens, so every request would be rejected; create one with 'aitta token create'");
        }
        return new TokenFile(holders);
    }

    private static TokenEntry holder(String[] words) {
        var grants = new ArrayList<Grant>();
        var afterHash = List.of(words).subList(Math.min(2, words.length), words.length);
        long expiresMillis = TokenEntry.NEVER;
        for (String word : afterHash) {
            if (word.startsWith(EXPIRES)) {
                expiresMillis = Math.min(expiresMillis, TokenExpiries.parse(word.substring(EXPIRES.length())));
            } else if (!word.equals(NO_SCRIPTS) && !word.equals(NO_FLUSH)) {
                grants.addAll(Grant.parse(word));
            }
        }
        if (grants.isEmpty()) {
            throw new IllegalArgumentException("expected NAME HASH ROLE[:TABLE,..], as 'aitta token create' prints it");
        }
        UserSyntax.checkName(words[0]);
        UserSyntax.checkHash(words[1]);
        return new TokenEntry(
                words[0], grants, !afterHash.contains(NO_SCRIPTS), !afterHash.contains(NO_FLUSH), expiresMillis);
    }

    /**
     * Returns a line for a token file.
     *
     * @throws IllegalArgumentException if the name is invalid
     */
    public static String line(String name, String token, List<Grant> grants) {
        return line(name, token, grants, true, true);
    }

    /** Like {@link #line(String, String, List)}, but adds {@code no-scripts} and {@code no-flush} where they are needed. */
    public static String line(String name, String token, List<Grant> grants, boolean mayUseScripts, boolean mayFlush) {
        UserSyntax.checkName(name);
        boolean isWriter = grants.stream().anyMatch(grant -> grant.role() == Role.READ_WRITE);
        return name + " " + Tokens.hashed(token) + " "
                + grants.stream().map(Grant::toString).collect(Collectors.joining(" "))
                + (mayUseScripts ? "" : " " + NO_SCRIPTS)
                + (mayFlush || !isWriter ? "" : " " + NO_FLUSH);
    }

    Optional<TokenEntry> holderOf(String hash) {
        return Optional.ofNullable(holders.get(hash));
    }

    /** The users in the file, one for each line, without their token hashes. */
    List<User> users() {
        return holders.values().stream().map(TokenEntry::describe).toList();
    }
}
