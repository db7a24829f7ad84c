package io.aitta.security;

import io.aitta.proto.v1.ErrorReason;
import java.util.Optional;

/**
 * Accepts the tokens in a token file. The file can be replaced at any time, and the new one also applies to open
 * connections.
 */
public final class TokenAuthorizer implements Authorizer {
    private static final String BEARER = "Bearer ";

    private volatile TokenFile tokens;

    public TokenAuthorizer(TokenFile tokens) {
        this.tokens = tokens;
    }

    /** Replaces all tokens. */
    public void replace(TokenFile tokens) {
        this.tokens = tokens;
    }

    @Override
    public Principal caller(String authorization) {
        if (authorization == null || authorization.isBlank()) {
            throw new AccessDenied(
                    ErrorReason.NO_TOKEN, "this node requires a token: send the header 'authorization: Bearer TOKEN'");
        }
        if (!authorization.regionMatches(true, 0, BEARER, 0, BEARER.length())) {
            throw new AccessDenied(
                    ErrorReason.NO_TOKEN, "the header 'authorization' must be the word Bearer, a space and a token");
        }
        String token = authorization.substring(BEARER.length()).strip();
        if (token.length() > Tokens.MAX_CHARACTERS) {
            throw unknown();
        }
        return new Known(Tokens.digest(token));
    }

    private static AccessDenied unknown() {
        return new AccessDenied(
                ErrorReason.UNKNOWN_TOKEN,
                "this node does not know the token; it may have been revoked, or belong to another cluster");
    }

    private record Found(TokenFile in, Optional<TokenEntry> holder) {}

    private final class Known implements Principal {
        private final byte[] digest;
        private final String name;
        private volatile Found found;

        Known(byte[] digest) {
            this.digest = digest;
            this.found = find(tokens);
            this.name = holder().name();
        }

        private Found find(TokenFile file) {
            return new Found(file, file.holderOf(digest));
        }

        private TokenEntry holder() {
            TokenFile now = tokens;
            Found last = found;
            if (last.in() != now) {
                last = find(now);
                found = last;
            }
            return last.holder().orElseThrow(TokenAuthorizer::unknown);
        }

        @Override
        public String name() {
            return name;
        }

        @Override
        public void requireKnown() {
            holder();
        }

        @Override
        public void require(Role role, String table) {
            var holder = holder();
            if (!holder.may(role, table)) {
                String where = table.equals(Grant.ALL) ? "all tables" : "the table '" + shortened(table) + "'";
                throw new AccessDenied(
                        ErrorReason.PERMISSION_DENIED,
                        "the token of '" + holder.name() + "' lacks the role '" + role.word() + "' for " + where);
            }
        }

        @Override
        public void requireEverywhere(Role role) {
            require(role, Grant.ALL);
        }

        @Override
        public void requireScripts() {
            var holder = holder();
            if (!holder.mayUseScripts()) {
                throw new AccessDenied(
                        ErrorReason.PERMISSION_DENIED,
                        "the token of '" + holder.name() + "' may not use scripts: its line in the token file has '"
                                + TokenFile.NO_SCRIPTS + "'");
            }
        }

        private static String shortened(String table) {
            return table.length() <= 64 ? table : table.substring(0, 64) + "...";
        }
    }
}
