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
 * # NAME    HASH            ROLE[:TABLE[,TABLE..]] .. [no-scripts]
 * alice     sha256:9f86..   admin
 * orders    sha256:60303..  read-write:orders,orders.* read-only:catalog no-scripts
 * </pre>
 *
 * The file holds only the hashes of tokens. A name may be on several lines, so that a new token can be added before the
 * old one is removed. Immutable.
 */
public final class TokenFile {
    static final int MAX_TOKENS = 1_000;

    static final String NO_SCRIPTS = "no-scripts";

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
        UserSyntax.checkName(words[0]);
        UserSyntax.checkHash(words[1]);
        return new TokenEntry(words[0], grants, mayUseScripts, TokenEntry.NEVER);
    }

    /**
     * Reads {@code ROLE} or {@code ROLE:TABLE,TABLE}.
     *
     * @throws IllegalArgumentException if it is anything else
     */
    public static List<Grant> grants(String text) {
        UserSyntax.checkGrant(text);
        int colon = text.indexOf(':');
        Role role = Role.of(colon < 0 ? text : text.substring(0, colon)).orElseThrow();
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

    /** Like {@link #line(String, String, List)}, but adds {@code no-scripts} if the user may not use scripts. */
    public static String line(String name, String token, List<Grant> grants, boolean mayUseScripts) {
        UserSyntax.checkName(name);
        return name + " " + Tokens.hashed(token) + " "
                + grants.stream().map(Grant::toString).collect(Collectors.joining(" "))
                + (mayUseScripts ? "" : " " + NO_SCRIPTS);
    }

    Optional<TokenEntry> holderOf(String hash) {
        return Optional.ofNullable(holders.get(hash));
    }

    /** The users in the file, one for each line, without their token hashes. */
    List<User> users() {
        return holders.values().stream().map(TokenEntry::toUser).toList();
    }
}
